package install

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	health "github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/talos"
)

// A reinstallation passes the gate of a reboot, unless it is the repair (I17). That needs only the Talos API, so --no-drain does
// not lift it. --accept-data-loss does, because it may give up the whole cluster.

// judgeGate holds the working nodes that the control planes of their cluster cannot do without.
func (pl *planner) judgeGate(ctx context.Context, plan *Plan, known *machines.Known) {
	isGated := func(p PlanNode) bool { return p.Action == api.ActionInstall && p.works() }

	first := slices.IndexFunc(plan.Nodes, isGated)
	if first < 0 || plan.request.AcceptDataLoss || pl.env.current().Guards == nil {
		return
	}

	own := plan.Nodes[first].configured

	planes, err := pl.env.observer(known).OtherControlPlanes(ctx, own)
	if err != nil {
		return // the run asks again
	}

	if own.Role == observation.ControlPlane && own.System == observation.Configured {
		planes = append(planes, own)
	}

	described := pl.env.describeControlPlanes(ctx, slices.DeleteFunc(planes, plan.bringsBack))

	for i, p := range plan.Nodes {
		if !isGated(p) {
			continue
		}

		if v := (verdict{}).withGate(p.configured, described, 0); v.isGated {
			p.Destroys, p.Warnings = nil, nil
			plan.Nodes[i] = p.refuse(v.failure(&approval.Refusal{Code: approval.CodeUnhealthy, Text: strings.Join(v.Unhealthy, "; ")}))
		}
	}
}

// bringsBack reports whether the plan installs a machine without waiting for another one. Its run then waits for that.
func (p Plan) bringsBack(m *observation.Machine) bool {
	return slices.ContainsFunc(p.Nodes, func(n PlanNode) bool {
		isJoining := n.Action == api.ActionFollow && installingOn(m.Known) != nil && api.Cause(m.Record.Cause) != api.CauseNotReady
		isDown := n.Action == api.ActionInstall && !n.works()

		return n.node.ID() == m.Node.ID() && (n.Action == api.ActionResume || isJoining || isDown)
	})
}

// askGate adds what the control planes have against the wipe of the node now.
func (sg *serviceGuards) askGate(ctx context.Context, m *observation.Machine, v verdict, patience time.Duration) (verdict, error) {
	n := sg.node
	if n.run.AcceptDataLoss {
		return v, nil
	}

	planes, err := n.run.observer.OtherControlPlanes(ctx, m)
	if err != nil {
		return v, err
	}

	if m.Role != observation.ControlPlane { // maxUnavailable decides whether it may go beside one
		planes = slices.DeleteFunc(planes, n.env.isUnderway)
	}

	return v.withGate(m, n.env.describeControlPlanes(ctx, planes), patience), nil
}

// isUnderway reports whether a run has a machine between its power-off and Ready.
func (env *environment) isUnderway(m *observation.Machine) bool {
	n := env.active.lookup(m.Node.ID())

	return n != nil && !n.Ended() && (m.System != observation.Configured || touched(n.snapshot()))
}

func (env *environment) describeControlPlanes(ctx context.Context, planes []*observation.Machine) []health.Node {
	described := make([]health.Node, 0, len(planes))

	for _, m := range planes {
		n := describeMember(m)
		n.PodErrors = health.ReadPodErrors(ctx, env.adminOf(m.Node), m.Running)
		described = append(described, n)
	}

	return described
}

func describeMember(m *observation.Machine) health.Node {
	n := health.Node{Name: m.Node.Name, ControlPlane: m.Role == observation.ControlPlane, Talos: m.Running}
	if m.System == observation.Silent {
		n.Talos = talos.Running{Err: m.Probe.Err}
	}

	return n
}

// withGate adds the control planes that are not at work. The diagnosis has the remedy for each.
func (v verdict) withGate(m *observation.Machine, planes []health.Node, patience time.Duration) verdict {
	found := health.Gate(m.Node.Cluster, describeMember(m), planes)
	if len(found) == 0 {
		return v
	}

	for _, f := range found {
		text := "the control plane " + f.Node + " is not at work: " + f.Text
		v.Unhealthy = append(v.Unhealthy, text)
		v.obstacles = append(v.obstacles, guard.Obstacle{Text: text, Patience: patience})
	}

	v.isGated = true
	v.hints = append(v.hints, "repair the control planes first; "+advice.AskDiagnosis(m.Node.Cluster))

	return v
}
