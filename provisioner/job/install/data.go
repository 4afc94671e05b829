package install

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
)

// The preflight decides which data a job must name. This file gives it the facts that a machine cannot: the claims of its
// cluster, and the other nodes of the job.

// wipeStepTimeout limits the reading of the claims while a machine waits for its script.
const wipeStepTimeout = 15 * time.Second

// wipeScope is what a plan has found out about all the nodes that it wipes.
type wipeScope struct {
	others preflight.Others
	// unread means that Kubernetes could not be asked. The run then does not wait for it at each step.
	unread bool
}

// readClaims returns the guards of the cluster, which are zero if there are none. A machine whose file has moved there has its
// claims in the cluster that it comes from.
func (env *environment) readClaims(ctx context.Context, cluster string, observed ...*observation.Machine) guard.Reinstall {
	g := env.askForClaims(ctx, cluster, observed...)

	for _, m := range observed {
		if former, hasMoved := env.findFormerMember(m); hasMoved {
			env.askForClaims(ctx, former.Node.Cluster, former)
			m.Claims = former.Claims
		}
	}

	return g
}

// findFormerMember returns a copy of a machine with the name under which it was installed in another cluster.
func (env *environment) findFormerMember(m *observation.Machine) (former *observation.Machine, hasMoved bool) {
	former = new(*m)
	former.Claims = nil

	// The state also has another cluster's name after a rename, but the node's present cluster lists it then.
	known := m.Known
	isListed := m.Claims != nil && m.Claims.Registered
	wasElsewhere := known.Installed() != "" && known.Cluster != m.Node.Cluster && !isListed

	switch {
	case m.InOtherCluster():
		former.Node.Cluster, former.Node.Name = m.Membership.Cluster, m.Membership.Name
	case wasElsewhere && len(env.current().of(known.Cluster)) > 0:
		former.Node.Cluster, former.Node.Name = known.Cluster, known.Node
	default:
		return nil, false
	}

	return former, true
}

func (env *environment) askForClaims(ctx context.Context, cluster string, observed ...*observation.Machine) guard.Reinstall {
	source := env.current().Guards
	if source == nil || len(observed) == 0 {
		return guard.Reinstall{}
	}

	g, err := source(ctx, guard.ReinstallQuery{Cluster: cluster})
	switch {
	case err != nil:
		for _, m := range observed {
			m.Claims = &observation.Claims{Node: m.Node.Name, Err: err}
		}
	case g.ReadClaims != nil:
		g.ReadClaims(ctx, observed...)
	}

	return g
}

// surveyData reads the claims of the machines whose data a request may destroy.
func (pl *planner) surveyData(ctx context.Context, request Request, observed map[string]*observation.Machine, known *machines.Known) wipeScope {
	var asked []*observation.Machine
	for id, m := range observed {
		if request.Reinstall[id] || m.System == observation.Maintenance && preflight.MayHoldClaims(m) {
			asked = append(asked, m)
		}
	}

	g := pl.env.readClaims(ctx, request.Cluster, asked...)
	asked = slices.DeleteFunc(asked, func(m *observation.Machine) bool { return m.Claims == nil })
	if len(asked) == 0 {
		return wipeScope{}
	}

	wipesControlPlane := slices.ContainsFunc(asked, func(m *observation.Machine) bool { return m.Role == observation.ControlPlane })
	drains := !request.NoDrain && (!request.AcceptDataLoss || !wipesControlPlane)

	var scope wipeScope
	scope.others.AtOnce = countAtOnce(g, pl.env.observer(known), request.Cluster)
	for _, m := range asked {
		scope.unread = scope.unread || m.Claims.Err != nil
		if drains && mayRunPods(m) {
			scope.others.InTurn = append(scope.others.InTurn, m.Claims.Node)
		} else {
			scope.others.Unguarded = append(scope.others.Unguarded, m.Claims.Node)
		}
	}

	return scope
}

// consentToData adds what a request allows to happen to the data of a machine.
func (p PlanNode) consentToData(consent preflight.Consent, request Request) preflight.Consent {
	consent.Others, consent.NoWipe = request.scope.others, p.noWipe
	consent.WithoutKubernetes = request.AcceptDataLoss || p.beforeEtcd
	consent.Command = commandWithVolumes(p.node, request, p.Reinstall)
	if p.Reinstall && p.mayOnlyLook() {
		consent.NoWipeCommand = reinstallCommand(p.node, Request{Until: api.UntilMaintenance})
	}

	// Nobody confirms an automatic plan. And after a refusal, the same command with --yes must not be enough.
	consent.Shown = !request.Automatic && !p.heldForData

	return consent
}

// consentToData adds what the approved plan allows.
func (pm *permits) consentToData(consent preflight.Consent) preflight.Consent {
	n, approved := pm.node, pm.node.run.approval()
	record := n.snapshot()

	request := Request{
		Until: api.Goal(n.run.Until), WipeDataDisks: consentTo(record.DataWipe).Method, AcceptDataLoss: n.run.AcceptDataLoss,
		NoDrain: slices.Contains(approved.Accepted, approval.NoDrain), OutsideWindow: n.run.outsideWindow,
	}
	consent.Command = commandWithVolumes(n.Node, request, n.reinstall)
	consent.WithoutKubernetes = n.acceptsDataLoss() || n.begun
	consent.Others, consent.NoWipe = n.run.scope.others, record.NoWipe
	consent.Others.Planned = true

	entry, _ := approved.Find(n.Name, n.machine.ID)
	consent.Shown = slices.ContainsFunc(entry.Losses, func(l approval.Loss) bool { return l.Whole })

	return consent
}

func commandWithVolumes(n inventory.Node, request Request, reinstalls bool) func([]string) string {
	return func(volumes []string) string {
		if request.WipeVolumes = volumes; reinstalls {
			return reinstallCommand(n, request)
		}

		command := advice.Install.Of(n.Cluster, n.Name).WithValue("--until", string(request.Until))

		return command.With("--wipe-volumes", strings.Join(volumes, ",")).String()
	}
}

// rereadClaims asks Kubernetes again before the node is taken down, and before each wipe, because a copy elsewhere may have
// been lost since the plan (I15).
func (pm *permits) rereadClaims(ctx context.Context, m *observation.Machine, action preflight.Action) {
	n := pm.node
	record := n.snapshot()

	isDue := action == preflight.Reinstall && n.State() == lifecycle.Pending || action == preflight.Wipe
	if action == preflight.Sweep {
		sweeps := n.reinstall && len(preflight.Leftovers(withoutInstaller(m))) > 0
		isDue = sweeps || record.DataWipe != nil || preflight.MayHoldClaims(m)
	}
	if !isDue || n.run.scope.unread {
		return
	}

	if action == preflight.Wipe {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, wipeStepTimeout)
		defer cancel()
	}

	n.env.readClaims(ctx, n.Cluster, m)
}

// mayOnlyLook is false for a machine of another cluster, because a run would record it as one of this cluster while it keeps its data.
func (p PlanNode) mayOnlyLook() bool { return !p.Manual && !p.hasMoved }

// lookInstead lets a silent machine boot without a wipe, if the request does not name the data that it had. If it then reaches
// maintenance mode, it has no installation, as after the swap of its system disk.
func (pl *planner) lookInstead(p PlanNode, m *observation.Machine, request Request) PlanNode {
	if m.System != observation.Silent || request.Until != api.UntilMaintenance || request.WipeDataDisks != "" || !p.mayOnlyLook() {
		return p
	}

	consent := pl.consentOf(p, request)
	names := preflight.NameData(m, preflight.Reinstall, consent)

	p.noWipe = slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(request.WipeVolumes, name) })
	if p.noWipe {
		p.Warnings = append(p.Warnings, "if it still has its old system disk, only this wipes it: `"+consent.Command(names)+"`")
	}

	return p
}

// wipes reports whether the node's network boot wipes its system disk.
func (n *node) wipes() bool { return n.reinstall && !n.snapshot().NoWipe }
