package install

import (
	"cmp"
	"context"
	"errors"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// The plan was made some time ago. So a run observes the machine again, and asks the preflight, right
// before each step that switches it off or wipes it (I15).

// refusalCauses has the cause for each code of the preflight that a run can meet.
var refusalCauses = map[preflight.Code]api.Cause{
	preflight.CodeHeld: api.CauseHeld, preflight.CodeWrongMachine: api.CauseIdentity, preflight.CodeBMC: api.CauseBMC,
	preflight.CodeInstalled: api.CauseConfigured, preflight.CodeInUse: api.CauseInUse, preflight.CodeVolumes: api.CauseVolumes,
	preflight.CodeSingleNode: api.CauseEtcd, preflight.CodeEtcd: api.CauseEtcd, preflight.CodeWrongCluster: api.CauseWrongPKI,
	preflight.CodeStaleEtcd: api.CauseStaleEtcd, preflight.CodeUnreachable: api.CauseTalos,
	preflight.CodeDisksUnread: api.CauseVolumes, preflight.CodeWrongDisk: api.CauseVolumes,
	preflight.CodeNoDataDisk: api.CauseVolumes, preflight.CodeDiskInUse: api.CauseVolumes,
	preflight.CodeDiskShared: api.CauseVolumes, preflight.CodeDiskBusy: api.CauseVolumes, preflight.CodeCephLabels: api.CauseVolumes,
}

// failureOf returns the failure that holds a node for a refusal.
func failureOf(r preflight.Refusal) *Failure {
	f := &Failure{Cause: cmp.Or(refusalCauses[r.Code], api.CauseInternal), Err: errors.New(r.Text), Hint: r.Hint, Hold: true}
	if f.Cause == api.CauseEtcd {
		f.Err = errors.New("etcd still needs it: " + r.Text)
	}
	return f
}

// permits asks the preflight, the approved plan and the guards before each step that changes a machine.
type permits struct {
	node   *node
	bmc    *bmcSession
	guards *serviceGuards

	// permit is for the power cycle that is under way.
	permit preflight.Permit
	// cycled means that this process has switched the machine on.
	cycled bool
}

// observe observes the node's machine. It reads the holds afterwards, because observing takes time.
func (n *node) observe(ctx context.Context, t observation.Target) (*observation.Machine, error) {
	t.Node, t.NoBMC, t.Hosts = n.Node, true, []string{n.host(), n.plannedHost}
	m, err := n.run.observer.One(ctx, t)
	if err == nil {
		m.Known.Hold, err = n.machine.Held(n.env.opts.Store)
	}
	if err == nil && n.hasOutlet {
		var outlets []store.Outlet
		outlets, err = n.env.opts.Store.Outlets()
		m.Known.Outlet = n.machine.OutletAmong(outlets)
	}
	if err == nil && m.Known.OutletOwner != nil {
		var now machines.Found
		now, err = machines.At(n.env.opts.Store, n.Node)
		m.Known.OutletOwner = now.OutletOwner
	}
	if err != nil && ctx.Err() == nil {
		return nil, &lifecycle.StoreError{Err: err}
	}
	return m, n.mayAct(ctx)
}

// check observes the machine for an action. An action with the BMC leaves its session open.
func (pm *permits) check(ctx context.Context, action preflight.Action) (*observation.Machine, error) {
	n := pm.node

	t := observation.Target{Loss: action == preflight.Reinstall || action == preflight.Wipe || action == preflight.Reboot && n.begun}
	if action == n.cycleAction() && !n.manual {
		t.BMC = func(ctx context.Context, _ inventory.Node) (bmc.Identity, error) {
			if err := pm.bmc.open(ctx); err != nil {
				return bmc.Identity{}, err
			}
			return pm.bmc.current.Identity, nil
		}
	}
	m, err := n.observe(ctx, t)
	switch {
	case err != nil:
		return nil, err
	case t.BMC != nil && m.BMCErr != nil:
		return nil, m.BMCErr
	case m.RunsConfig() && m.Conflict == "" && action != preflight.Wipe:
		n.noteInstallation()
	}
	pm.rereadClaims(ctx, m, action)
	n.controlPlane = n.controlPlane || m.Role == observation.ControlPlane
	if action != preflight.Reinstall || m.System != observation.Configured {
		return m, nil
	}
	if n.goal.Installs() {
		// Disks may have been added, filled or renamed since the plan.
		if refusal, _ := n.env.findInstallDisk(ctx, n.config, m); refusal != nil {
			return nil, refusal
		}
	}
	if n.State() == lifecycle.Pending && n.snapshot().DataWipe != nil {
		n.env.readUsage(ctx, m) // once in each attempt, because it takes long on a busy node (I12)
	}
	return m, nil
}

// preflight returns the permit for an action, or the failure that holds the node.
func (pm *permits) preflight(ctx context.Context, action preflight.Action) (preflight.Permit, error) {
	m, err := pm.check(ctx, action)
	if err != nil {
		return preflight.Permit{}, err
	}
	return pm.decide(ctx, m, action)
}

func (pm *permits) decide(ctx context.Context, m *observation.Machine, action preflight.Action) (preflight.Permit, error) {
	if pm.node.beforeEtcd && showsEtcd(m.Running) && action == preflight.Reinstall {
		f := held(api.CauseEtcd, "it was not wiped, because its cluster has got an etcd since the plan")
		f.Hint = "review and confirm a new plan: " + reinstallCommand(pm.node.Node, Request{})
		return preflight.Permit{}, f
	}
	permit, refusals := preflight.Check(m, action, pm.consent(m))
	if refusals != nil {
		return permit, failureOf(refusals[0])
	}
	v, err := pm.guards.ask(ctx, m, action)
	if err != nil {
		return permit, err
	}
	return permit, pm.authorize(action, preflight.Losses(m, action), v)
}

// cycleAction returns what the node's power cycle is for.
func (n *node) cycleAction() preflight.Action {
	switch {
	case n.bootedOver:
		return preflight.Reboot
	case n.reinstall:
		return preflight.Reinstall
	}
	return preflight.Install
}

// permitCycle renews the permit for the node's power cycle.
func (pm *permits) permitCycle(ctx context.Context) error {
	n := pm.node

	pm.permit = preflight.Permit{}
	m, err := pm.check(ctx, n.cycleAction())
	if err != nil {
		return err
	}
	permit, err := pm.decide(ctx, m, n.cycleAction())
	if err == nil {
		err = pm.guards.missedTurn(m)
	}
	if err != nil {
		return err
	}
	pm.permit = permit
	return n.mayGoOn()
}

// permitRearm gets the permit for arming a machine that this run has switched off or wiped. A hold does not
// count, because the machine would stay off, or empty.
func (pm *permits) permitRearm(ctx context.Context) error {
	if pm.bmc.current != nil && pm.permit.Covers(preflight.Arm) == nil {
		return nil
	}
	m, err := pm.check(ctx, pm.node.cycleAction())
	if err != nil {
		return err
	}
	m.Known.Hold = nil
	pm.permit, err = pm.decide(ctx, m, pm.node.cycleAction())
	return err
}

// consent returns what the person has allowed for this node.
func (pm *permits) consent(m *observation.Machine) preflight.Consent {
	n := pm.node

	record := n.snapshot()
	consent := preflight.Consent{
		Installation: record.FormerSystem, Volumes: n.run.WipeVolumes, DataLoss: n.acceptsDataLoss(), Begun: n.begun, InUse: n.run.trial.allows(n),
		OtherDisks: (n.reinstall || record.Reinstall) && n.env.canSweep(n.Node, n.goal),
	}
	if m.Usage != nil || m.UsageErr != nil {
		consent.Data = consentTo(record.DataWipe)
	}
	if n.manual {
		// The plan has decided about its use, and it is in no trial, because the run switches nothing off. For
		// the same reason, its silence is only expected if it was in maintenance.
		consent.InUse, consent.Begun = true, n.foundEmpty
	}
	if record.FormerSystem == "" && pm.cycled {
		// It was silent when it was named. What has come up since this process switched it on was on its disk.
		consent.Installation = m.Running.SystemVolume
	}
	return pm.consentToData(consent)
}

// acceptsDataLoss reports whether the node may be wiped without a look at etcd. A machine in maintenance
// is no member, nor is one that waits for the first bootstrap.
func (n *node) acceptsDataLoss() bool { return n.run.AcceptDataLoss || n.foundEmpty || n.beforeEtcd }

// noteInstallation notes that the run has met a configured Talos on the machine (I2, I11).
func (n *node) noteInstallation() {
	n.amend(func(r *store.Node) { r.ConfiguredBy = cmp.Or(r.ConfiguredBy, r.Run) })
}
