package rollout

import (
	"context"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Snapshots keeps copies of the cluster's data.
type Snapshots interface {
	// Folder says where they are kept.
	Folder() string
	// Take copies etcd into a new file, and returns its name.
	Take(ctx context.Context, run string) (file string, err error)
}

// skipsSnapshot reports whether a person has waived the snapshot of a run, now or with its stored approval.
func (r *Runner) skipsSnapshot(run Run) bool {
	accepted := r.o.Accepted
	if run.Approved != nil {
		accepted = slices.Concat(accepted, run.Approved.Accepted)
	}
	return !r.o.Automatic && slices.Contains(accepted, approval.NoSnapshot)
}

// planSnapshot adds the snapshot to a plan that needs one, or the accepted risk of going without. run may be zero.
func (r *Runner) planSnapshot(plan *Plan, run Run) {
	changesControlPlane := slices.ContainsFunc(plan.with(ActionUpgrade), func(n PlanNode) bool { return n.Role == ControlPlane })
	switch {
	case r.o.Snapshots == nil || !changesControlPlane || run.Snapshot != "":
	case r.skipsSnapshot(run):
		plan.Findings = append(plan.Findings,
			finding.Find(finding.CodeNoSnapshot, "", "accepted risk (--no-snapshot): control planes change without an etcd snapshot").About(r.o.Cluster, ""))
	default:
		plan.Snapshot = r.o.Snapshots.Folder()
	}
}

// snapshotEtcd takes one snapshot for the run, before its first control plane changes. Without it, only a dead machine
// is changed, or a node repaired, unless it is optional.
func (r *Runner) snapshotEtcd(ctx context.Context, next Task) error {
	run := r.currentRun()
	if r.o.Snapshots == nil || next.Record.Role != ControlPlane || run.Snapshot != "" {
		return nil
	}
	event := store.Event{Run: run.ID, Cluster: run.Cluster, State: string(lifecycle.Pending), Message: "taking an etcd snapshot"}
	if r.skipsSnapshot(run) {
		r.skips.LoadOrStore("skipping the etcd snapshot, as --no-snapshot allows", false)
		return r.tellSkips(ctx)
	}
	if err := r.publish(ctx, event); err != nil {
		return err
	}
	file, err := r.o.Snapshots.Take(ctx, run.ID)
	switch {
	case ctx.Err() != nil:
		return r.interrupted(ctx.Err())
	case err != nil && (r.o.SnapshotOptional || next.Dead || next.Record.Repair):
		event.Message, event.Error = "continuing without an etcd snapshot", err.Error()
		return r.publish(ctx, event)
	case err != nil:
		return Parked(r.o.Cluster, []finding.Finding{finding.Find(finding.CodeSnapshot, "", "the etcd snapshot failed: %v", err).About(r.o.Cluster, "")})
	}
	if err := r.saveRun(ctx, func(run *Run) { run.Snapshot = file }); err != nil {
		return err
	}
	event.Message = fmt.Sprintf("etcd snapshot saved to %s", file)
	return r.publish(ctx, event)
}
