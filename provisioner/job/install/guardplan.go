package install

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/machines"
)

// judgeGuards names the guards in the plan, and holds the working nodes that one of them refuses.
func (pl *planner) judgeGuards(ctx context.Context, plan *Plan, known *machines.Known) {
	var working []*PlanNode
	for i, p := range plan.Nodes {
		if p.Action == api.ActionInstall && p.works() {
			working = append(working, &plan.Nodes[i])
		}
	}
	if pl.env.current().Guards == nil || !slices.ContainsFunc(plan.Nodes, PlanNode.works) {
		return
	}
	if err := pl.judgeWorking(ctx, plan, known, working); err != nil {
		for _, p := range working {
			*p = p.refuse(classify(err))
		}
	}
}

func (pl *planner) judgeWorking(ctx context.Context, plan *Plan, known *machines.Known, working []*PlanNode) error {
	g, err := pl.env.guardsOf(ctx, plan.storedRun())
	if err != nil {
		return err
	}
	plan.granted = g.Granted
	approved, err := pl.wouldApprove(*plan, known)
	if err != nil {
		return err
	}
	standings, err := plan.survey(ctx, g, approved, working)
	if err != nil {
		return err
	}
	names := make([]string, 0, len(working))
	for _, p := range working {
		names = append(names, p.Node)
	}
	common := askGuards(ctx, g, names...)
	for _, p := range working {
		v, standing := common.with(standings[p.Node], 0), standings[p.Node]
		next := approval.Step{Node: p.Node, ID: idOf(known.Find(p.node, p.Facts)), Changes: []approval.Change{approval.Reinstall}, Losses: preflight.ForApproval(p.losses)}
		// What lies outside the approval of a continued run is refused when that run reaches it.
		if refusal := approval.Authorize(approved, next, v.Now); refusal != nil && guardHints[refusal.Code] != "" {
			p.Destroys, p.Warnings = nil, nil
			*p = p.refuse(v.failure(refusal))
			continue
		}
		p.Reason += "; " + describeGuards(g, v, p.Node) + "; " + plan.describeDrain(g, approved, *p, standing)
		for _, note := range standing.Findings {
			p.Warnings = append(p.Warnings, note.Text)
		}
	}
	return nil
}

// wouldApprove returns what a run of the plan would store as its approval.
func (pl *planner) wouldApprove(plan Plan, known *machines.Known) (approval.Plan, error) {
	var before *approval.Plan
	if plan.Resumes != "" {
		unfinished, _, err := pl.env.opts.Store.UnfinishedRun(plan.Cluster, pl.env.opts.Site)
		if err != nil {
			return approval.Plan{}, err
		}
		before = unfinished.Approved
	}
	return plan.approval(before, func(_ int, p PlanNode) machines.Found { return known.Find(p.node, p.Facts) }), nil
}

// survey returns the standing of each node that would be drained, by its name.
func (p *Plan) survey(ctx context.Context, g guard.Reinstall, approved approval.Plan, working []*PlanNode) (map[string]guard.Standing, error) {
	var asked []*observation.Machine
	for _, n := range working {
		if mayRunPods(n.configured) && !slices.Contains(approved.Accepted, approval.NoDrain) {
			asked = append(asked, n.configured)
		}
	}
	byName := map[string]guard.Standing{}
	if asked == nil {
		return byName, nil
	}
	cluster, err := g.Connect(ctx, evictsBarePods(approved, g))
	if err != nil {
		return nil, err
	}
	standings, err := cluster.Survey(ctx, asked...)
	noteDowntime(ctx, cluster, standings)
	p.noteStorage(ctx, guard.NewStorage(cluster, g.Custom.ListChecks()), approved.Degraded, standings)
	for i, s := range standings {
		byName[asked[i].Node.Name] = s
	}
	return byName, err
}

// noteDowntime gives the notes about all nodes to the first one, so that the plan has them once.
func noteDowntime(ctx context.Context, cluster guard.Cluster, standings []guard.Standing) {
	for _, text := range guard.DescribeDowntime(ctx, cluster, listDrainedNodes(standings)) {
		standings[0].Findings = append(standings[0].Findings, finding.Find(finding.CodeDowntime, "", "%s", text))
	}
}

func listDrainedNodes(standings []guard.Standing) (drained []string) {
	for _, s := range standings {
		if s.Node != "" {
			drained = append(drained, s.Node)
		}
	}

	return drained
}

// noteStorage holds every node that would be drained while data is degraded, unless the request accepts that.
func (p *Plan) noteStorage(ctx context.Context, storage guard.Storage, accepted map[string]int, standings []guard.Standing) {
	drained := listDrainedNodes(standings)
	if len(drained) == 0 {
		return
	}

	now := storage.Read(ctx)
	if p.request.AcceptDegradedStorage {
		p.degraded = now.Extents()
		accepted = p.degraded
	}

	for _, f := range guard.StorageFindings(storage.Judge(ctx, now, accepted, drained), p.Resumes != "") {
		for i := range standings {
			isFirstNote := f.Blocks == finding.ScopeNote && i == 0
			isHeld := f.Blocks != finding.ScopeNote && standings[i].Node != ""
			if isFirstNote || isHeld {
				standings[i].Findings = append(standings[i].Findings, f)
			}
		}
	}
}

func describeGuards(g guard.Reinstall, v verdict, node string) string {
	clauses := slices.Clone(v.passed)
	switch {
	case v.Closed != "":
		clauses = append(clauses, "it ignores the maintenance windows, as --outside-window allows")
	case len(g.Windows) > 0:
		clauses = append(clauses, "a maintenance window is open")
	}
	for _, hook := range slices.Concat(g.Custom.Around(""), g.Custom.Around(node)) {
		clauses = append(clauses, "the hook "+hook+" runs")
	}
	return strings.Join(append(clauses, "maxUnavailable is "+g.MaxUnavailable.String()), "; ")
}

func (p Plan) describeDrain(g guard.Reinstall, approved approval.Plan, n PlanNode, s guard.Standing) string {
	switch {
	case s.Node != "" && evictsBarePods(approved, g):
		return fmt.Sprintf("%s is cordoned and drained first, also of pods without a controller, and uncordoned afterwards", s.Node)
	case s.Node != "":
		return fmt.Sprintf("%s is cordoned and drained first, and uncordoned afterwards", s.Node)
	case p.givesUpCluster():
		return "it is not drained, because --accept-data-loss wipes a control plane"
	case slices.Contains(approved.Accepted, approval.NoDrain):
		return "it is not drained, as --no-drain allows"
	case n.configured.System != observation.Configured:
		return "it is not drained, because there is no access to its Talos API"
	}
	return "it is not drained, because it has no Node that is Ready"
}

// givesUpCluster reports whether the plan wipes a control plane without regard to etcd. The Kubernetes API may then vanish
// during any drain, and the pods with it.
func (p Plan) givesUpCluster() bool {
	return p.request.AcceptDataLoss && slices.ContainsFunc(p.Nodes, func(n PlanNode) bool {
		return n.Reinstall && n.role == observation.ControlPlane && n.failure == nil && n.Action != api.ActionSkip
	})
}
