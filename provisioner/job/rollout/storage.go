package rollout

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/approval"
)

// No node goes down while replicated data lacks more than the approved plan accepts (I27).

func (r *Runner) storage() guard.Storage {
	if r.o.NoDrain {
		return guard.Storage{}
	}

	return guard.NewStorage(r.o.Kubernetes, r.o.Custom.ListChecks())
}

// needsStorage is false for a repair, because the change that it takes back may be what keeps the data from recovering (I24).
// A node that is not drained either has no pods, or is the only one.
func (r Record) needsStorage() bool {
	goesDown := r.Disruption == DisruptionReboot || r.Disruption == DisruptionRemoval

	return goesDown && !r.Repair && r.KubernetesName != ""
}

func (r *Runner) acceptsDegradedStorage() bool {
	return slices.Contains(r.o.Accepted, approval.DegradedStorage)
}

// findStorageObstacle returns nil if the data is as redundant as when the run was approved.
func (r *Runner) findStorageObstacle(ctx context.Context) *obstacle {
	if r.o.Software.kind().OneNode && r.acceptsDegradedStorage() { // no earlier node can be the cause
		return nil
	}

	var accepted map[string]int
	if approved := r.currentRun().Approved; approved != nil {
		accepted = approved.Degraded
	}

	now := r.storage().Read(ctx).Without(accepted)
	if len(now.Faults) == 0 {
		return nil
	}

	f := finding.Find(finding.CodeStorageDegraded, "", "%s", now.DescribeFaults()).About(r.o.Cluster, "")

	return &obstacle{finding: f, patience: guard.RecoveryPatience(r.o.Timeouts.Gate), left: now.CountMissing()}
}

// planStorage says what a rollout will wait for, and stores in the approval what a person accepts. before is the run that it
// continues, or zero.
func (r *Runner) planStorage(ctx context.Context, plan Plan, before Run) []finding.Finding {
	if before.Approved != nil {
		r.shown.Degraded = before.Approved.Degraded
	}

	down := plan.listRebootedNodes()
	resumes := slices.ContainsFunc(plan.with(ActionResume), func(n PlanNode) bool { return n.machine.Last.needsStorage() })
	drains := len(down) > 0 && len(plan.Nodes) > 1
	if !drains && !resumes || len(plan.Blocked()) > 0 || plan.Repairs() {
		return nil
	}

	now := r.storage().Read(ctx)
	if r.acceptsDegradedStorage() {
		r.shown.Degraded = now.Extents()
	}

	found := guard.StorageFindings(r.storage().Judge(ctx, now, r.shown.Degraded, down), before.ID != "")
	if together := r.o.MaxUnavailable.Of(plan.Workers()); together > 1 && len(now.Awaited) > 0 {
		f := finding.Find(finding.CodeDowntime, "", "up to %d workers go down together, and a volume with all its copies on them is down too", together)
		f.Hint = "nothing, if no storage nodes go down together; otherwise use --max-unavailable 1"
		found = append(found, f)
	}

	return found
}

// listRebootedNodes returns the Node objects that a plan has yet to take down.
func (p Plan) listRebootedNodes() (names []string) {
	for _, n := range p.with(ActionUpgrade) {
		if k := n.machine.Kubernetes; k != nil && len(n.Stops) > 0 && p.Reboots > 0 {
			names = append(names, k.Name)
		}
	}

	return names
}
