package clustercmd

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
)

type restoreFlags struct {
	api.RestoreRequest
	identity string
	abandon  bool
}

// RestoreCommand returns `provision cluster restore`, which recovers etcd from a snapshot.
func RestoreCommand(a *session.App) *cobra.Command {
	var f restoreFlags
	c := &cobra.Command{
		Use:   "restore",
		Short: "Restore etcd from a snapshot after quorum loss",
		Long: `restore verifies that a snapshot is intact and belongs to this cluster, shows a plan, and asks
for confirmation. Then it saves each control plane's old database, wipes the etcd data, recovers
one control plane from the snapshot, and waits for the others to join. Everything that Kubernetes
stored after the snapshot is lost. On workers, only the kubelet is restarted.

A snapshot may be wrapped in age, zstd, gzip and zip, in any order: up to 8 layers and 16 GiB.
The old databases are encrypted like backups, and read back before the wipe. So if
backup.recipients is set, the restore needs one of those keys even if the snapshot does not.

An unreachable control plane must be powered off, or named with --lost. If the restore
is interrupted after its first wipe, run it again to continue. The daemon never starts or
continues one.

Exit status: 0 done; 1 a step failed; 2 usage, configuration or inventory error; 3 refused for
safety; 130 interrupted.`,
		Example: `  provision cluster restore k8s-prod --dry-run
  provision cluster restore k8s-prod --identity ~/backup-key.txt
  provision cluster restore k8s-prod --snapshot ./db.snapshot --lost node-03`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return restoreEtcd(cmd.Context(), a, f) },
	}
	p := c.Flags()
	p.StringVar(&f.Snapshot, "snapshot", "", "`name` of a backup, or a snapshot file on the daemon (default: the newest backup)")
	addIdentity(c, &f.identity)
	p.StringSliceVar(&f.Lost, "lost", nil, "unreachable control planes that will not come back with their data")
	p.BoolVar(&f.AcceptDataLoss, "accept-data-loss", false, "restore even if etcd has quorum")
	p.StringVar(&f.WipeVolumes, "wipe-volumes", "", "user volumes and hostPath directories on EPHEMERAL that may be lost, comma-separated")
	p.BoolVar(&f.NoSave, "no-save", false, "wipe the old databases without saving them")
	p.StringArrayVar(&f.SaveRecipients, "save-recipient", nil, "age or SSH public `key` to encrypt the old databases to, instead of backup.recipients; repeatable")
	addSkipHashCheck(c, &f.SkipHashCheck)
	p.BoolVar(&f.abandon, "abandon", false, "abandon the unfinished restore; no node is touched")
	a.AddYes(c, "wipe the etcd data without confirmation")
	p.BoolVar(&a.Flags.DryRun, "dry-run", false, "only verify the snapshot and show the plan")
	return c
}

func restoreEtcd(ctx context.Context, a *session.App, f restoreFlags) error {
	if f.abandon && a.Flags.DryRun {
		return session.UsageError("--abandon cannot be combined with --dry-run")
	}
	s, err := a.OpenForCluster(ctx)
	if err != nil {
		return err
	}
	return restoreCluster(ctx, s, f)
}

func restoreCluster(ctx context.Context, s *session.Session, f restoreFlags) error {
	keys, err := readIdentities(ctx, s.App, f.identity)
	if err != nil {
		return err
	}
	f.Cluster, f.Snapshot = s.Flags.Cluster, snapshotLocation(f.Snapshot)
	read := func() error {
		err := s.ReadNodes("")
		s.Selected = nil // a restore boots no node
		return err
	}
	n := session.Need{Duty: unlessDry(s, daemon.Works), Read: read, InUse: session.ExitRefused}
	if !f.abandon {
		return s.WithInventory(ctx, n, func(ctx context.Context, d session.Daemon) error {
			return runRepeatableJob(ctx, s, d, &restoreJob{s: s, restorer: d, keys: keys, request: f.RestoreRequest})
		})
	}
	return s.WithDaemon(ctx, n, func(ctx context.Context, d session.Daemon) error {
		info, err := d.AbandonRestore(ctx, f.Cluster)
		if err == nil {
			tellAbandoned(s, info, f.identity)
		}
		return err
	})
}

// snapshotLocation makes the path of a file absolute, because the daemon has another working directory.
func snapshotLocation(name string) string {
	if _, err := os.Stat(name); err == nil {
		if path, err := filepath.Abs(name); err == nil {
			return path
		}
	}
	return name
}

func addSkipHashCheck(c *cobra.Command, skip *bool) {
	c.Flags().BoolVar(skip, "skip-hash-check", false, "accept a database without a checksum, such as a copy of member/snap/db")
}

// restoreJob is the jobCommand of an etcd restore.
type restoreJob struct {
	s        *session.Session
	restorer session.Daemon
	keys     *agekeys.Unlocker
	request  api.RestoreRequest
	planned  api.RestorePlan
	ended    api.RestoreInfo
}

func (j *restoreJob) subject() string {
	return "the snapshot and the control planes of " + j.request.Cluster
}

func (j *restoreJob) plan(ctx context.Context) (err error) {
	unlocking(ctx, j.s.App, j.keys, func(identities api.Identities) []api.AgeHeader {
		j.request.Identities = identities
		j.planned, err = j.restorer.PlanRestore(ctx, j.request)
		return j.planned.Locked
	})
	j.request.Snapshot, j.request.Digest = j.planned.Snapshot.Location, j.planned.Digest // a newer backup may arrive meanwhile
	return err
}

func (j *restoreJob) review() error {
	if err := tellRestore(j.s, j.planned); err != nil {
		return err
	}
	return refusedStatus(j.planned.Refusals)
}

func (j *restoreJob) confirm(ctx context.Context) error { return confirmRestore(ctx, j.s, j.planned) }

func (j *restoreJob) start(ctx context.Context) (work, error) {
	info, err := j.restorer.StartRestore(ctx, j.request)
	return work{name: "the restore of " + info.Cluster, events: api.StreamOptions{After: info.After, Run: info.ID}, wait: func(ctx context.Context) (err error) {
		j.ended, err = j.restorer.WaitRestore(ctx, info.ID)
		return err
	}}, err
}

func (j *restoreJob) report() error {
	err := rerunStatus(j.ended.Outcome, j.ended.Error)
	if err == nil {
		tellRestored(j.s, j.planned)
	}
	return err
}

func tellRestore(s *session.Session, plan api.RestorePlan) error {
	if s.AsJSON && s.Flags.DryRun {
		return s.PrintJSON(plan)
	}
	out := s.Out
	if s.AsJSON {
		out = s.ErrOut // standard output is for events
	}
	session.Say(out, "Restore of %s from %s\n", plan.Cluster, plan.Snapshot.Location)
	if taken := plan.Snapshot.Taken; !taken.IsZero() {
		session.Say(out, "  taken %s (%s)\n", taken.Local().Format(time.DateTime), humanize.Time(taken))
	}
	if plan.Snapshot.Size > 0 {
		checksum := "checksum verified"
		if plan.Snapshot.HashSkipped {
			checksum = "without a checksum"
		}
		session.Say(out, "  %s, %s\n", humanize.IBytes(uint64(plan.Snapshot.Size)), checksum)
	}
	if plan.Continues != "" {
		session.Say(out, "  continues the unfinished restore %s\n", plan.Continues)
	}
	session.Say(out, "\nControl planes:\n")
	for _, p := range plan.ControlPlanes {
		line := fmt.Sprintf("  %s: %s", p.Node, p.State)
		if len(p.Destroys) > 0 {
			line += ", LOSES " + strings.Join(p.Destroys, "; ")
		}
		session.Say(out, "%s\n", line)
	}
	if len(plan.Accepted) > 0 {
		session.Say(out, "\nAccepted risks:\n")
	}
	for _, risk := range plan.Accepted {
		flag := risk.Flag
		if risk.Remembered {
			flag += " (from the unfinished restore)"
		}
		session.Say(out, "  %s: %s\n", flag, risk.Text)
	}
	if len(plan.Steps) > 0 {
		session.Say(out, "\nSteps:\n")
	}
	for i, step := range plan.Steps {
		session.Say(out, "  %d. %s\n", i+1, step)
	}
	tellObstacles(out, plan.Notes, plan.Refusals)
	return nil
}

func confirmRestore(ctx context.Context, s *session.Session, plan api.RestorePlan) error {
	if s.Flags.Yes {
		return nil
	}
	if !s.Terminal {
		return session.ExitWith(session.ExitRefused, "etcd of "+plan.Cluster+" would be replaced by the snapshot, and there is no terminal to confirm: pass --yes")
	}
	session.Say(s.ErrOut, "\nEverything that %s has stored since this snapshot will be LOST.\nContinue? Type yes: ", plan.Cluster)
	return s.AskYes(ctx)
}

func tellAbandoned(s *session.Session, info api.RestoreInfo, identity string) {
	again := advice.Restore.Of(info.Cluster).WithValue("--snapshot", info.Snapshot).WithValue("--identity", identity)
	session.Say(s.ErrOut, "The restore %s of %s is abandoned.\n", info.ID, info.Cluster)
	switch empty := strings.Join(info.Empty, ", "); {
	case info.Recovering != "":
		session.Say(s.ErrOut, "The old etcd data is gone from %s, and %s was told to recover the snapshot. Check the result:\n  %s\nIf etcd does not start:\n",
			empty, info.Recovering, advice.Health.Of(info.Cluster).With(s.Flags.Location()...))
	case empty != "":
		session.Say(s.ErrOut, "These control planes are EMPTY, and nothing was recovered: %s. To get the cluster's data back:\n", empty)
	}
	session.Say(s.ErrOut, "  %s\n", again.With(s.Flags.Location()...))
}

func tellRestored(s *session.Session, plan api.RestorePlan) {
	session.Say(s.ErrOut, "%s is restored. Next:\n", plan.Cluster)
	recommend := func(command advice.Command, comment string) {
		session.Say(s.ErrOut, "  %s%s\n", s.Flags.PlaceCommand(command.String()), comment)
	}
	for _, p := range plan.ControlPlanes {
		switch install := advice.Install.Of(plan.Cluster, p.Node); p.State {
		case "powered-off", "lost":
			recommend(install.With("--reinstall", p.Node), "   # keep it off until then")
		case "maintenance":
			recommend(install, "")
		}
	}
	recommend(advice.Reboot.Of(plan.Cluster), "   # pods still cache the newer state")
	recommend(advice.Resume.Of(plan.Cluster), "   # automatic work is suspended")
}
