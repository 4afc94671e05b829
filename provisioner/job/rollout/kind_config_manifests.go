package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// ComponentManifests is the task in which a control plane brings the objects that Talos keeps in Kubernetes up to date.
const ComponentManifests = "manifests"

// ManifestStep carries that task out at the end of a change of configs. Its methods are those of Change.
type ManifestStep interface {
	Apply(ctx context.Context, w *Work) error
	Verify(ctx context.Context, w *Work) error
}

// skippedManifests ends a step that an earlier process has begun, and leaves the manifests pending.
type skippedManifests struct{}

func (skippedManifests) Apply(ctx context.Context, w *Work) error {
	return w.Step(ctx, "skipping the manifests")
}
func (skippedManifests) Verify(context.Context, *Work) error { return nil }

func (k configChange) manifests() ManifestStep {
	if k.r.o.ManifestStep == nil {
		return skippedManifests{}
	}
	return k.r.o.ManifestStep
}

// withManifests adds the manifest step to a plan, if a control plane needs it. It becomes a task when no other is left,
// or as a repair when the control planes are done.
func (k configChange) withManifests(plan *Plan, tasks []Task) []Task {
	i := slices.IndexFunc(plan.Nodes, func(n PlanNode) bool { return n.Role == ControlPlane && n.machine.Drift.Manifests })
	if i < 0 {
		return tasks
	}
	n := &plan.Nodes[i]
	if last := n.machine.Last; last.Component == ComponentManifests && last.State == lifecycle.Upgraded {
		return tasks
	}
	if why := k.againstManifests(*plan); why != "" {
		plan.Findings = append(plan.Findings, finding.Find(finding.CodeManifestsSkipped, "", "the manifests are not applied, because %s", why))
		return tasks
	}
	step := k.planStep(n, ComponentManifests)
	step.Record.Values = n.machine.Last.Values // a revert of these withdraws the step
	switch {
	case plan.Has(ActionResume), plan.Repairs(), slices.ContainsFunc(tasks, func(t Task) bool { return t.Record.Role == ControlPlane }):
	case n.machine.Drift.ManifestsUnconfirmed && k.r.mayRepair(n.machine): // only this step makes the cluster healthy again
		p := planner{Options: k.r.o, Survey: plan.survey}
		n.machine.repair, step.Record.Repair = true, true
		n.Findings = append(n.Findings, checkRepair(p, n.machine, n)...)
		p.allowRepairs(plan)
		return slices.Insert(tasks, 0, step)
	case len(tasks) == 0:
		return []Task{step}
	}
	return tasks
}

// planStep adds a step for the whole cluster to the plan of a control plane, and returns its task.
func (k configChange) planStep(n *PlanNode, component string) Task {
	if n.Components = append(n.Components, component); n.Action == ActionDone {
		n.Action = ActionUpgrade
	}
	record := k.r.NewRecord(n.machine)
	record.From, record.Target, record.Config = n.Version, n.Version, n.Config
	record.Disruption, record.Component, record.Message = DisruptionNone, component, component
	return Task{Record: record}
}

// againstManifests says why the step does not run. It changes the whole cluster, so a selection of some control planes
// does not ask for it (I16), and the others may still have the old manifests.
func (k configChange) againstManifests(plan Plan) string {
	switch {
	case k.r.o.NoDrain:
		return "--no-drain does not use the Kubernetes API"
	case k.r.o.ManifestStep == nil:
		return "--manifests or upgrade.manifests is set to skip"
	}
	for _, n := range slices.Concat(plan.with(ActionExclude), plan.with(ActionHold)) {
		if n.Role == ControlPlane {
			return "the control plane " + n.Node + " is excluded or held"
		}
	}
	return ""
}

// explainManifestFault completes the failure of a manifest step whose pods keep failing. Neither a retry nor a skip helps them.
func (n *node) explainManifestFault(ctx context.Context, f *failure) {
	fault, found := errors.AsType[*workloads.PodFault](f.err)
	if !found {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call)
	defer cancel()
	fault.ReadLastError(ctx, n.r.o.Talos, n.record.Host)
	f.err = fmt.Errorf("%w%s", f.err, fault.Quote())
	switch {
	case n.record.Config == "": // an upgrade of Kubernetes has no way back
		f.hint = advice.Format("fix the pod's error, and run %s", finding.ResumeHint)
	case n.r.o.Rotation != nil: // a revert would delete secrets that the nodes have
		f.hint = advice.Format("fix the pod's error, and run %s", advice.Rotate.OnCluster())
	default:
		f.hint = advice.Format("revert or fix the change, and run %s", advice.ConfigApply.OnCluster())
	}
	f.hint = advice.Format("%s; `%s` has the whole error", f.hint, advice.Text(fault.Command()))
}

// released reports whether a failed task has left its node in a state that the next change of configs can begin with.
// The run then ends, so that a correction does not have to wait for --abandon.
func (r Record) released() bool {
	return r.Verdict == VerdictUndone || r.Verdict == VerdictRotation || r.Verdict == VerdictManifests && r.Config != ""
}
