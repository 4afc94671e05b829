package rollout

import (
	"cmp"
	"context"
	"slices"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// The tasks that a pass of a rotation has besides those of its nodes.
const (
	componentWorkloads = "workload credentials"
	componentRotation  = "rotation checks"
)

// RotationPass is how far a pass of a rotation of secrets has come. Its JSON is stable.
type RotationPass struct {
	// Stage identifies the rotation and its pass, which is accept, use or drop.
	Stage string `json:"stage"`
	Pass  string `json:"pass"`
	// Workloads is true if pods must still be restarted, or Secrets rewritten.
	Workloads bool `json:"workloads,omitempty"`
	// Done is true when every member runs the pass, and its checks have passed.
	Done bool `json:"done"`
	// OtherChanges is true if the configs also change in something else than secrets.
	OtherChanges bool `json:"otherChanges,omitempty"`
	// StalePods started before the new secrets issued, and may still hold the old ones. Each is "namespace/name".
	StalePods []string `json:"stalePods,omitempty"`
}

// Rotation carries out what a pass needs besides the configs of the nodes. Its steps may be repeated.
type Rotation interface {
	Status() (RotationPass, error)
	// Unissued reports whether the pass drops secrets that have never issued.
	Unissued() bool
	// RenewWorkloads is called when the control planes run the pass, and Verify when all members do.
	RenewWorkloads(ctx context.Context, progress func(string) error) error
	Verify(ctx context.Context, progress func(string) error) error
}

// withRotation adds the steps of a rotation to a plan. Pods that hold the old Kubernetes CA fail once the control planes have
// switched, so their step does not wait for the workers.
func (k configChange) withRotation(plan *Plan, tasks []Task) ([]Task, error) {
	if k.r.o.Rotation == nil {
		return tasks, nil
	}
	pass, err := k.r.o.Rotation.Status()
	plan.Rotation = &pass
	verified, complete := pass.Done, true
	for _, n := range plan.Nodes {
		d := n.machine.Drift
		pass.OtherChanges = pass.OtherChanges || d.BesidesSecrets
		complete = complete && n.Action != ActionExclude && n.Action != ActionHold
		pass.Done = pass.Done && complete && d.Holdings != nil && len(d.Keys) == 0 && n.Action != ActionResume
	}
	i := slices.IndexFunc(plan.Nodes, func(n PlanNode) bool { return n.Role == ControlPlane })
	if err != nil || verified || !complete || i < 0 || k.r.o.NoDrain {
		return tasks, err
	}
	idle := !plan.Has(ActionResume)
	if pass.Workloads {
		step := k.planStep(&plan.Nodes[i], componentWorkloads)
		if idle && !slices.ContainsFunc(tasks, func(t Task) bool { return t.Record.Role == ControlPlane }) {
			tasks = slices.Insert(tasks, 0, step)
		}
	}
	if step := k.planStep(&plan.Nodes[i], componentRotation); idle && len(tasks) == 0 {
		tasks = []Task{step}
	}
	return tasks, nil
}

// rotationStep carries out these tasks. Without a Rotation, the bundle has changed since an earlier process began one.
type rotationStep struct{ Rotation }

func (s rotationStep) Apply(ctx context.Context, w *Work) error {
	if s.Rotation == nil {
		return w.Step(ctx, "skipping the step, because the secrets bundle has no rotation")
	}
	step := s.Rotation.Verify
	if w.Record().Component == componentWorkloads {
		step = s.RenewWorkloads
	}
	err := step(ctx, func(message string) error { return w.Step(ctx, message) })
	if err != nil && ctx.Err() == nil && !lifecycle.IsStoreError(err) {
		return Failure(VerdictRotation, "%w", err)
	}
	return cmp.Or(ctx.Err(), err)
}

func (rotationStep) Verify(context.Context, *Work) error { return nil }
