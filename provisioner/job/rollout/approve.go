package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// Policy is what an inventory allows a rollout.
type Policy struct {
	Windows maintenance.Windows
	// Exclude names the nodes that it excludes, and did not exclude when the rollout was planned.
	Exclude []string
	// Granted are the risks that it accepts.
	Granted []approval.Risk
}

// policy returns what the newest inventory allows.
func (r *Runner) policy() Policy {
	policy := Policy{Windows: r.o.Windows, Granted: r.o.Granted}
	if r.o.Policy != nil {
		policy = r.o.Policy()
	}
	policy.Exclude = slices.Concat(policy.Exclude, r.excludedInTurn)
	return policy
}

// risks returns those that the options accept, by a flag or by the inventory.
func (o Options) risks() []approval.Risk {
	risks := slices.Concat(o.Accepted, o.Granted)
	for risk, taken := range map[approval.Risk]bool{
		approval.OutsideWindow: o.OutsideWindow, approval.SingleNode: o.SingleNode, approval.NoDrain: o.NoDrain, approval.NoHealth: o.NoHealth,
		approval.Downgrade: o.Downgrade, approval.BMCRescue: o.BMCRescue, approval.PowerCycle: o.PowerCycle,
	} {
		if taken {
			risks = append(risks, risk)
		}
	}
	slices.Sort(risks)
	return slices.Compact(risks)
}

// Approval returns the changes that a plan shows. A node that only waits for a pod counts, because it follows by itself.
func (p Plan) Approval() approval.Plan {
	kind, shown := p.Software.kind(), approval.Plan{Target: p.Target.String()}
	inPlace := kind.Version == kinds.KubernetesVersion
	for _, n := range p.Nodes {
		manifests := inPlace && n.Action == ActionDone && n.Role == ControlPlane // they are the last task of one
		if n.Action == ActionUpgrade || n.Action == ActionResume || heldByPods(n) || manifests {
			reboots := !inPlace && (!kind.Configures || len(n.Stops) > 0 || n.Action == ActionResume)
			changes := withBreaking(changesOf(kind, reboots), n.machine.Drift.Accepted)
			if n.machine.repair || n.machine.Last.Repair {
				changes = append(changes, approval.Repair)
			}
			if n.machine.repairsQuorum {
				changes = append(changes, approval.QuorumRepair)
			}
			shown.Machines = append(shown.Machines, approval.Machine{
				Node: n.Node, ID: n.machine.Running.Facts.UUID, Changes: changes, Target: targetOf(kind, n.Config, n.TargetSchematic),
			})
		}
	}
	return shown
}

// approve returns what a plan allows. before is the unfinished run that the plan continues, or zero.
func (r *Runner) approve(plan Plan, before Run) *approval.Plan {
	kind, shown, earlier := r.o.Software.kind(), plan.Approval(), cmp.Or(before.Approved, &approval.Plan{})
	p := &approval.Plan{Target: r.o.Target.String(), Granted: r.o.Granted}
	p.Accepted = slices.DeleteFunc(r.o.risks(), func(risk approval.Risk) bool { return slices.Contains(p.Granted, risk) })
	// The plan of a run that continues does not ask for it again. A run of a released version has no approval, but was asked.
	if !r.o.SingleNode && r.o.Continue && (before.Approved == nil || slices.Contains(earlier.Accepted, approval.SingleNode)) {
		p.Accepted = append(p.Accepted, approval.SingleNode)
	}
	if r.skipsSnapshot(before) && !slices.Contains(p.Accepted, approval.NoSnapshot) {
		p.Accepted = append(p.Accepted, approval.NoSnapshot)
	}
	for _, m := range plan.survey.Machines {
		if m.Held != "" && !m.InFlight { // a release does not add it to the rollout
			continue
		}
		entry, changed := shown.Find(m.Name, "")
		entry.Node, entry.ID = m.Name, cmp.Or(m.Running.Facts.UUID, m.Last.UUID)
		if changed {
			known, _ := earlier.Find(entry.Node, entry.ID) // a silent node does not tell what it would get
			entry.Target = cmp.Or(entry.Target, targetOf(kind, m.Last.Config, m.Last.Schematic), known.Target)
			entry.Changes = withBreaking(entry.Changes, known.Breaks(entry.Target))
		}
		p.Machines = append(p.Machines, entry)
	}
	for _, t := range plan.tasks {
		if _, listed := plan.node(t.Record.Node); !listed { // the kind has no plan for people
			p.Machines = slices.DeleteFunc(p.Machines, func(m approval.Machine) bool { return m.Node == t.Record.Node })
			p.Machines = append(p.Machines, entryOf(r.stepOf(t)))
		}
	}
	return p
}

// KeepApproval makes Run continue within the stored approval, whatever the last plan adds to it.
func (r *Runner) KeepApproval() { r.o.Unattended = true }

// targetOf returns the part of a target that each node has for itself.
func targetOf(kind kinds.Kind, config, schematic string) string {
	if kind.Version == kinds.TalosVersion {
		return schematic
	}
	return config
}

func changesOf(kind kinds.Kind, reboots bool) []approval.Change {
	changes := []approval.Change{approval.Change(kind.Name)}
	if reboots {
		changes = append(changes, approval.Reboot)
	}
	return slices.Compact(changes)
}

func entryOf(s approval.Step) approval.Machine {
	return approval.Machine{Node: s.Node, ID: s.ID, Changes: s.Changes, Target: s.MachineTarget, Losses: s.Losses}
}

// occasionalRisks are not taken by every step of a rollout that accepts them.
var occasionalRisks = []approval.Risk{approval.SingleNode, approval.BMCRescue, approval.DegradedStorage}

// stepOf describes a task.
func (r *Runner) stepOf(t Task) approval.Step {
	record, kind, reboots := t.Record, r.o.Software.kind(), t.Record.Disruption == DisruptionReboot
	s := approval.Step{
		Node: record.Node, ID: record.UUID, Changes: changesOf(kind, reboots), Target: r.o.Target.String(), MachineTarget: targetOf(kind, record.Config, record.Schematic),
		Risks:  slices.DeleteFunc(r.o.risks(), func(risk approval.Risk) bool { return slices.Contains(occasionalRisks, risk) }),
		Losses: t.Losses,
	}
	if reboots && !record.Recovers && record.Role == ControlPlane && r.controlPlanes() == 1 && r.knowsAllRoles() {
		s.Risks = append(s.Risks, approval.SingleNode)
	}
	return s
}

// leftOut reports whether a run that has begun must leave a machine alone, because its plan did not have it, or a commit
// has excluded it since.
func leftOut(approved *approval.Plan, policy Policy, m Machine) bool {
	if approved == nil || m.InFlight {
		return false
	}
	_, listed := approved.Find(m.Name, m.Running.Facts.UUID)
	return !listed && m.Held == "" || slices.Contains(policy.Exclude, m.Name)
}

// refusedError is the error for a step that was not authorized.
type refusedError struct {
	cluster string
	*approval.Refusal
}

func (e refusedError) Error() string {
	return fmt.Sprintf("cluster %s: %v: %s", e.cluster, e.Unwrap(), e.Text)
}

// Unwrap returns ErrWithdrawn unless the run can be continued as it is. The next plan then shows what is left.
func (e refusedError) Unwrap() error {
	return cmp.Or(map[approval.Code]error{approval.CodeClosed: ErrClosed, approval.CodeUnhealthy: ErrParked, approval.CodeCheck: ErrParked}[e.Code], ErrWithdrawn)
}

// authorize returns an error unless a task may take its next step (I18). now has what the caller has found in the cluster.
// A task that has begun in a window may outlast it, so began is its start in this process, or zero.
func (r *Runner) authorize(ctx context.Context, t Task, began time.Time, now approval.Now) error {
	if r.o.Wanted != nil {
		if err := r.o.Wanted(ctx, t.Record); err != nil {
			now.Withdrawn = err.Error()
		}
	}
	policy, step := r.policy(), r.stepOf(t)
	now.Excluded, now.Granted = slices.Contains(policy.Exclude, step.Node), policy.Granted
	wasOpen, _ := policy.Windows.At(began)
	if open, opens := policy.Windows.At(time.Now()); !open && !t.Dead && !t.Record.Repeated && (began.IsZero() || !wasOpen) {
		now.Closed = "the next one opens at " + opens.Format(time.RFC3339)
	}
	if refusal := approval.Authorize(r.approvedFor(t), step, now); refusal != nil {
		return refusedError{r.o.Cluster, refusal}
	}
	return nil
}

// approvedFor returns the stored plan. If nobody was shown one and the gate has not made one yet, the task is the plan.
func (r *Runner) approvedFor(t Task) approval.Plan {
	run := r.currentRun()
	if run.Approved != nil {
		return *run.Approved
	}
	return *r.approve(Plan{tasks: []Task{t}}, run)
}

// mayFinish authorizes a further step on a node that is out of service already. Windows, exclusions and checks would only
// keep it down, so the step needs no more than its losses and risks.
func (n *node) mayFinish(losses []approval.Loss, risks ...approval.Risk) error {
	approved, step := n.r.approvedFor(Task{Record: n.record}), n.r.stepOf(Task{Record: n.record, Losses: losses})
	// The step installs nothing, so it does not matter if --continue has approved a newer schematic or config.
	entry, _ := approved.Find(step.Node, step.ID)
	step.Risks, step.MachineTarget = risks, entry.Target
	if refusal := approval.Authorize(approved, step, approval.Now{Granted: n.r.policy().Granted}); refusal != nil {
		return refusal
	}
	return nil
}
