package cluster

import (
	"context"
	"errors"
	"io/fs"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

func (c *Config) plainFolder() backup.Plain {
	return backup.Plain{Folder: c.Snapshots, Keep: c.KeepSnapshots}
}

// CheckStorage returns why the directory Snapshots would not accept a snapshot of a cluster. location is "" without one.
func (c *Config) CheckStorage(ctx context.Context, cluster string) (location string, _ error) {
	return c.plainFolder().CheckStorage(ctx, cluster)
}

// repository returns the cluster's repository, or nil if it has none.
func (o Options) repository(c *live.Cluster) (*backup.Repository, error) {
	return backup.ForCluster(o.Backup, o.Config.plainFolder(), c)
}

// snapshots takes the snapshot before a rollout.
type snapshots struct{ etcd backup.Etcd }

func (s snapshots) Folder() string { return s.etcd.Repository.Location() }

func (s snapshots) Take(ctx context.Context, _ string) (string, error) {
	saved, err := s.etcd.TakeBeforeRollout(ctx)
	for _, warning := range saved.Warnings {
		s.etcd.Cluster.Log.WarnContext(ctx, warning)
	}
	return saved.Location, err
}

// StorageFindings returns why the snapshot would fail. command starts the same job without one.
func (u *Upgrade) StorageFindings(ctx context.Context, o rollout.Options, command string) []finding.Finding {
	s, configured := o.Snapshots.(snapshots)
	if !configured {
		return nil
	}
	check := s.etcd.CheckStorage
	if u.NoBMC { // the disk of a pipeline says nothing about the daemon's
		check = s.etcd.Repository.Check
	}
	err := check(ctx)
	if err == nil {
		return nil
	}
	f := finding.Find(finding.CodeSnapshot, "", "the etcd snapshot cannot be stored: %v", err)
	if o.SnapshotOptional {
		f.Blocks, f.Hint = finding.ScopeNote, "fix that first if you want a snapshot; otherwise the job goes on without one"
		return []finding.Finding{f}
	}
	f.Hint = "fix the backup storage; or, if this cannot wait, go without a snapshot: `" + command + "`"
	if u.NoBMC && (errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist)) { // a comparison in a pipeline lacks the daemon's key
		f.Blocks = finding.ScopeNote
	}
	return []finding.Finding{f}
}

// checkSnapshotStorage refuses a plan that would change the workers and then stop at its snapshot (I12). A repair goes on
// without one.
func (u *Upgrade) checkSnapshotStorage(ctx context.Context, o rollout.Options, plan *rollout.Plan) {
	if plan.Snapshot == "" || plan.Repairs() {
		return
	}
	waived := u.asked
	waived.NoSnapshot = true
	command := api.RolloutCommand(u.kind(), waived)
	if plan.Continues != "" {
		command = advice.Resume.Of(plan.Cluster).With("--no-snapshot").String()
	}
	findings := u.StorageFindings(ctx, o, command)
	if o.SnapshotOptional && len(findings) > 0 { // it is tried, but must not be promised
		plan.Snapshot = ""
	}
	plan.Findings = append(plan.Findings, findings...)
}
