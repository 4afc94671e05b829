package rollout

import (
	"cmp"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/approval"
)

// Remaining returns the nodes that a plan changes, and its estimate.
func (p Plan) Remaining() api.Remaining { return p.remaining(p.Approval()) }

// remaining keeps an approved node that is held at the moment, because it follows after its release.
func (p Plan) remaining(approved approval.Plan) api.Remaining {
	changed := map[string]bool{}
	for _, m := range approved.Machines {
		changed[m.Node] = len(m.Changes) > 0
	}
	nodes := slices.DeleteFunc(slices.Clone(p.Nodes), func(n PlanNode) bool {
		return n.Action == ActionDone || n.Action == ActionExclude || n.Action == ActionHold && !changed[n.Node]
	})
	slices.SortStableFunc(nodes, func(a, b PlanNode) int {
		return cmp.Compare(cmp.Or(a.Position, len(p.Nodes)+1), cmp.Or(b.Position, len(p.Nodes)+1))
	})
	left := api.Remaining{Nodes: make([]api.RemainingNode, 0, len(nodes)), Time: time.Now().UTC(), Work: p.EstimatedMinutes}
	for _, n := range nodes {
		left.Nodes = append(left.Nodes, api.RemainingNode{Name: n.Node, Role: n.Role, Version: n.Version.String()})
	}
	if left.Work > 0 {
		left.Pace = time.Minute
	} else if len(p.Stops) <= 1 { // the plan of a Kubernetes upgrade only has the components of its next stop
		for _, batch := range p.batches {
			left.Work += p.workOf(batch)
		}
	}
	return left
}

// workOf returns the size of a batch: its minutes if the plan has an estimate, and otherwise its components.
func (p Plan) workOf(batch []string) int {
	work := 1
	if p.EstimatedMinutes > 0 {
		return max(work, p.minutesOf(batch))
	}
	for _, name := range batch {
		n, _ := p.node(name)
		work = max(work, len(n.Components))
	}
	return work
}

// estimate returns what is left when some tasks begin. The measured pace replaces the plan's assumption, also after a restart.
func (e *rollout) estimate(plan Plan, approved approval.Plan, tasks []Task) *api.Remaining {
	left, before := plan.remaining(approved), cmp.Or(e.currentRun().Remaining, &api.Remaining{})
	names := make([]string, 0, len(tasks))
	for _, t := range tasks {
		names = append(names, t.Record.Node)
	}
	left.Begun, left.Pace = plan.workOf(names), cmp.Or(e.meter.Measure(left), before.Pace, left.Pace)
	return &left
}
