package rollout

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// A node's turn ends when its workloads have as many Ready pods as before (I27).

// workloadAPI returns nil if the rollout does not wait for workloads.
func (r *Runner) workloadAPI() workloads.API {
	if r.o.NoDrain || r.o.NoWorkloadWait {
		return nil
	}
	return r.o.Kubernetes.Workloads()
}

// mustKeepWorkloads is false for tasks that leave the pods alone, and for those after which pods cannot work until the
// whole cluster has the change.
func (n *node) mustKeepWorkloads() bool {
	r := n.record
	approved, _ := n.r.approvedFor(n.task).Find(r.Node, r.UUID)
	switch {
	case n.r.switchesCA.Load(), len(approved.Breaks(approved.Target)) > 0:
		return false
	case r.Disruption == DisruptionTrial:
		return n.r.o.Rotation == nil
	}
	return n.isProbed() && r.Component != ComponentManifests
}

// recordWorkloadsFirst is for the first step of a turn. That follows the hooks, which may scale a workload down. The record
// keeps the counts, so that neither a retry nor a repair takes a broken workload for its usual self.
func recordWorkloadsFirst(step handler) handler {
	return func(ctx context.Context, n *node) (transition, error) {
		if n.r.workloadAPI() == nil || n.record.Workloads != nil || !n.mustKeepWorkloads() {
			return step(ctx, n)
		}
		object := n.object()
		object.Name = n.newProbes(ctx).object
		if object.Name == "" {
			return step(ctx, n)
		}
		if n.record.Repair { // the Kubernetes API may be what it repairs (I24)
			object.Patience = -1
		}
		tell := func(message string) error { return n.r.announce(ctx, []Record{n.record}, message) }
		before, err := object.RecordWorkloads(ctx, n.record.Disruption != DisruptionReboot, tell)
		switch {
		case err == nil:
			n.record.Workloads = &before
		case !n.record.Repair, lifecycle.IsStoreError(err):
			return transition{}, err
		}
		return step(ctx, n)
	}
}

// deleteShutDownPods keeps a rebooted node from waiting minutes for kube-proxy or its CNI.
func (n *node) deleteShutDownPods(ctx context.Context) {
	api := n.r.o.Kubernetes.Workloads()
	if api == nil || n.record.Disruption != DisruptionReboot || n.record.KubernetesName == "" {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call)
	defer cancel()

	api.DeleteShutDownPods(ctx, n.record.KubernetesName)
}

func (r Record) hasWorkloads() bool { return r.Workloads != nil && len(r.Workloads.Workloads) > 0 }

// failedAfterUncordon reports whether a turn has failed with its workloads still unconfirmed. Unlike the verdict, that outlasts
// the cleanup after a withdrawn rollout.
func (r Record) failedAfterUncordon() bool {
	return r.FailedIn == lifecycle.Uncordoned && r.hasWorkloads()
}

// awaitWorkloads returns a *guard.WorkloadError if they do not come back.
func (n *node) awaitWorkloads(ctx context.Context) error {
	api := n.r.workloadAPI()
	if api == nil || !n.record.hasWorkloads() {
		return nil
	}
	// Only in this state does the node not count as unavailable. In any other, two nodes would wait for each other.
	isBack := n.record.State == lifecycle.Uncordoned
	return guard.WorkloadWait{
		API: api, Before: *n.record.Workloads, Rebooted: isBack && n.record.Disruption == DisruptionReboot,
		Timeout: n.r.o.Timeouts.Verify, Poll: n.r.o.Timeouts.Poll, Redact: n.r.redactorFor(ctx, n.record.Host),
		OthersAway:  func() bool { return isBack && n.r.othersUnavailable([]string{n.record.Node}) },
		Tell:        func(message string) error { return n.enterStep(ctx, step(n.record.Step), message, nil) },
		NoteSkipped: n.noteSkipped,
	}.Await(ctx)
}

// noteSkipped keeps the result from looking as if all workloads were back (I21).
func (n *node) noteSkipped(ref workloads.Ref) {
	f := finding.Find(finding.CodeDowntime, "", "%s lacked a Ready pod after a node's turn, and was not awaited because of its annotation", ref)
	f.Hint = "check it; to let it stop rollouts again, run `" + ref.UnskipCommand() + "`"
	n.r.unrecovered.add(f)
}

// resultNotes collects findings from turns that run at the same time.
type resultNotes struct {
	mu    sync.Mutex
	found []finding.Finding
}

func (r *resultNotes) add(f finding.Finding) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Contains(r.found, f) {
		r.found = append(r.found, f)
	}
}

func (r *resultNotes) list() []finding.Finding {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.found)
}

// requireWorkloads fails a changed node whose workloads do not come back.
func (n *node) requireWorkloads(ctx context.Context) error {
	err := n.awaitWorkloads(ctx)
	short, timedOut := errors.AsType[*guard.WorkloadError](err)
	switch {
	case !timedOut:
		return err
	case n.record.Repair && n.onlyRevisitsNodes(ctx):
		f := finding.Find(finding.CodeDowntime, n.record.Node, "its repair has not brought every workload back: %s", short.Problem)
		f.Hint = short.Hint
		n.r.unrecovered.add(f)
		return n.r.announce(ctx, []Record{n.record}, f.Text)
	}
	hint := advice.Format("%s; %s", advice.Text(short.Hint), remedies[VerdictWorkloads].hint)
	if n.r.o.Software == SoftwareTalos && n.r.currentRun().Follows {
		hint = advice.Format("%s; if the new version or schematic is the cause, revert or correct it in the inventory before that", hint)
	}
	return &failure{verdict: VerdictWorkloads, err: short, hint: hint}
}

// onlyRevisitsNodes reports whether the rest of the run is on nodes that the failed one has changed. A workload may only
// recover when all of them are reverted (I24).
func (n *node) onlyRevisitsNodes(ctx context.Context) bool {
	plan, err := n.r.plan(ctx, n.record.Node)
	return err == nil && !slices.ContainsFunc(plan.with(ActionUpgrade), func(p PlanNode) bool {
		return n.r.lastRecord(p.machine).State != lifecycle.Upgraded
	})
}

// awaitEvictedPods is for a node that was drained in vain. Otherwise the next turn would begin with lower counts.
func (n *node) awaitEvictedPods(ctx context.Context) error {
	err := n.awaitWorkloads(ctx)
	if short, timedOut := errors.AsType[*guard.WorkloadError](err); timedOut {
		f := finding.Find(finding.CodeNotReady, n.record.Node, "was drained and uncordoned, but %s", short.Problem)
		f.Hint = short.Hint
		n.stopped = Parked(n.r.o.Cluster, []finding.Finding{f})
		return nil
	}
	return err
}

// findLostWorkloads looks once, so that a config in try mode is only confirmed while the node's workloads are Ready.
func (n *node) findLostWorkloads(ctx context.Context, host string) string {
	api := n.r.workloadAPI()
	if api == nil || !n.record.hasWorkloads() || n.record.Repair {
		return ""
	}
	now, err := api.Compare(ctx, *n.record.Workloads, false)
	if err != nil {
		return err.Error()
	}
	return now.Describe(n.r.redactorFor(ctx, host))
}

func (r *Runner) redactorFor(ctx context.Context, host string) func(string) string {
	return func(message string) string { return strings.TrimPrefix(r.quoteRedacted(ctx, host, message), ": ") }
}

// planDowntime names the workloads that no order of nodes can keep available.
func (r *Runner) planDowntime(ctx context.Context, plan Plan) []finding.Finding {
	for _, p := range plan.with(ActionResume) {
		if k := p.machine.Kubernetes; k != nil && k.Unschedulable { // the pods that its drain has evicted would count as lost
			return nil
		}
	}
	texts := guard.DescribeDowntime(ctx, r.o.Kubernetes, plan.listRebootedNodes())
	found := make([]finding.Finding, 0, len(texts))
	for _, text := range texts {
		found = append(found, finding.Find(finding.CodeDowntime, "", "%s", text))
	}
	return found
}
