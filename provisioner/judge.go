package provisioner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// judge decides what a run would do with a node. It also adds the previous name of the machine.
func (c *Controller) judge(n inventory.Node, s survey, request Request) PlanNode {
	p := c.decideOn(n, s, request)
	if p.Was != "" {
		p.Reason = "was " + p.Was + "; " + p.Reason
	}
	return p
}

// decideOn decides what a run would do with a node. The order of the checks matters. First come
// nodes that are not part of the run, and then mistakes in the inventory. Next come the identity
// (I1) and work that was interrupted (I8). Last is what runs on the machine already (I2).
func (c *Controller) decideOn(n inventory.Node, s survey, request Request) PlanNode {
	p := PlanNode{
		Cluster: n.Cluster, Node: n.Name, BMC: n.BMC.Address, node: n, host: s.host, defaultGoal: request.Until == "", Reinstall: request.Reinstall[n.ID()],
		TalosVersion: n.TalosVersion, SchematicID: n.SchematicID, Arch: n.Arch, SecureBoot: n.SecureBoot,
		Vendor: s.identity.Vendor, Model: s.identity.Model, Power: string(s.identity.PowerState), Facts: s.identity.Facts,
	}
	if !n.Install {
		return p.decide(ActionSkip, "install is not true in the inventory")
	}
	if c.ofOtherSite(n) {
		return p.decide(ActionSkip, fmt.Sprintf("its label %s is %q, and this controller works on %q", SiteLabel, n.Labels[SiteLabel], c.opts.Site))
	}
	args, err := n.BootCommandLine()
	if err != nil {
		return p.refuse(failed(CauseArguments, "render the kernel command line: %w", err))
	}
	if slices.ContainsFunc(strings.Fields(args), isWipe) {
		return p.refuse(failed(CauseArguments, "its kernelArgs have %s, with which Talos wipes its disk and reboots at every boot: take it out, and name the node with --reinstall", wipeArg))
	}
	p.KernelArgs = args
	var missing *Failure
	if p.Until, p.config, missing = c.goalOf(n, request.Until); missing != nil {
		return p.refuse(missing)
	}
	if clash := c.checkDelivery(n, p.Until, args); clash != nil {
		return p.refuse(clash)
	}
	if long := c.checkArgs(p); long != nil {
		return p.refuse(long)
	}
	p.Was, p.installedBy = s.machine.Was(), s.machine.Installed()
	p.controlPlane, p.runsTalos, p.system = s.wipe.controlPlane, s.talos.State == talos.Configured, s.running.SystemVolume
	if s.machine.Hold != nil {
		return p.refuse(heldBy(n, *s.machine.Hold))
	}
	if n.BMC.Address == "" {
		return p.refuse(failed(CauseNoBMC, "no BMC is configured (bmc.address), so the node cannot be identified or powered"))
	}
	if s.err != nil && !s.touched {
		return p.refuse(classify(s.err))
	}
	facts := c.fleet.reported(n.ID())
	if _, refusal := c.fleet.Verify(n, facts); refusal != nil {
		return p.refuse(refusal)
	}
	p.Facts, p.IdentifiedBy = facts, identifiedBy(n, facts, s.machine)
	if s.touched && s.record.Reinstall && !p.Reinstall && step(s.record.Step) == stepLeavingEtcd {
		f := held(CauseEtcd, "run %s began to reinstall it, and may have removed it from etcd; its power was not touched", s.record.Run)
		f.Hint = "to continue, name it with --reinstall again"
		return p.refuse(f)
	}
	if s.touched {
		p.record = s.record
		return p.decide(ActionResume, fmt.Sprintf("run %s left it in %s (%s)", s.record.Run, s.record.State, s.record.Message))
	}
	return c.judgeTalos(p, s, request)
}

// judgeTalos decides by what answers at the node's address. If another machine answers there,
// nothing is known about this one, so it is treated like a silent machine.
func (c *Controller) judgeTalos(p PlanNode, s survey, request Request) PlanNode {
	p.talosFacts = s.talos.Facts
	switch s.talos.State {
	case talos.Configured:
		p.talosFacts = s.running.Facts
		return c.judgeConfigured(p, s)
	case talos.Maintenance:
		if miss := c.confirm(p.node, s.talos); miss == "" {
			p.state, p.hardware = Maintenance, hardwareOf(s.talos, s.record.Hardware)
			if p.Until.Installs() {
				return p.decide(ActionConfigure, "already in maintenance at "+p.host+", confirmed by its identity; gets its machine config")
			}
			return p.decide(ActionDone, "already in maintenance at "+p.host+", confirmed by its identity")
		}
		if c.fleet.isNode(p.node, s.talos.Facts) { // it runs another version, and has no config
			return p.decide(ActionInstall, fmt.Sprintf("identified by %s, power %s", p.IdentifiedBy, p.Power))
		}
	case talos.Unreachable:
	}
	return judgeSilent(p, s, request)
}

// judgeSilent decides about a machine that does not answer. If it was installed before, it may be
// installing itself, or it may be off with the data of a cluster on its disk. Therefore it is left
// alone under every name until a person names it with --reinstall (I2, I11).
func judgeSilent(p PlanNode, s survey, request Request) PlanNode {
	run := s.machine.Installed()
	if doubt := personNeeded(p); request.Automatic && doubt != "" {
		f := held(CauseIdentity, "it is switched on, and %s: only a person decides to install it", doubt)
		f.Hint = fmt.Sprintf("see whose machine it is; if it is to be installed, run provision --cluster %s --node %s", p.Cluster, p.Node)
		return p.refuse(f)
	}
	if p.Reinstall && (run != "" || s.wipe.controlPlane || s.configuredAt != "") {
		return judgeWipe(p, s, "whatever is on its disk will be wiped")
	}
	if run == "" && s.configuredAt != "" {
		return p.refuse(held(CauseConfigured, "a configured Talos answers at %s, where it was before it got the ip %s", s.configuredAt, p.host))
	}
	if p.Reinstall || run == "" {
		return p.decide(ActionInstall, fmt.Sprintf("identified by %s, power %s", p.IdentifiedBy, p.Power))
	}
	installing := State(s.record.State) == Configured || State(s.record.State) == Failed && Cause(s.record.Message) == CauseNotInstalled
	if installing && p.Until.Installs() {
		p.state = Configured
		return p.decide(ActionFollow, fmt.Sprintf("run %s gave it its machine config, and it installs itself", run))
	}
	if switchedOff(s) {
		f := held(CauseConfigured, "run %s switched it off to wipe it and install it anew, and was cut short", s.record.Run)
		f.Hint = fmt.Sprintf("to keep what is on its disks, run provision bmc power on --cluster %s --node %s; to wipe and install it anew, name it with --reinstall", p.Cluster, p.Node)
		return p.refuse(f)
	}
	host := cmp.Or(p.host, "any known address")
	if doubt := s.machine.Doubt(); doubt != "" {
		f := held(CauseConfigured, "%s; run %s had installed it, and nothing answers at %s", doubt, run, host)
		f.Hint = "if it still has its old disks, switch it on and wait until it answers; to wipe and install it anew, name it with --reinstall"
		return p.refuse(f)
	}
	f := held(CauseConfigured, "run %s installed it, and it does not answer at %s%s", run, host, formerAddress(s.record, p.host))
	f.Hint = "switch it on and check its network; to wipe and install it anew, name it with --reinstall"
	return p.refuse(f)
}

// switchedOff reports whether an interrupted run left an installed machine off, and this run does
// not continue it. This happens if the machine's file was moved to another cluster meanwhile. Only
// a person knows whether the machine is still to be wiped.
func switchedOff(s survey) bool {
	at := step(s.record.Step)
	return s.identity.PowerState == bmc.Off && State(s.record.State) == Armed && (at == stepPoweringOff || at == stepOff || at == stepPoweringOn)
}

// formerAddress says where the machine was last, if that is not host.
func formerAddress(record store.Node, host string) string {
	if record.Address == "" || record.Address == host {
		return ""
	}
	return ", its address; it was at " + record.Address + " before"
}

// judgeConfigured decides about a node whose Talos has a config (I2). If the cluster's certificate
// proves that it is this node, the run waits for it or is done with it. If an earlier run brought
// the node up, it is skipped. Every other node is held.
func (c *Controller) judgeConfigured(p PlanNode, s survey) PlanNode {
	n := p.node
	ours := s.running.Reached && c.fleet.isNode(n, s.running.Facts)
	switch {
	case p.Reinstall && !reinstalledAlready(s):
		return judgeWipe(p, s, "a configured Talos will be wiped")
	case ours && p.Until.needsAccess() && !stageInstalled[s.running.Stage]:
		p.state = Configured
		return p.decide(ActionFollow, fmt.Sprintf("has this cluster's config and is in stage %q at %s", s.running.Stage, p.host))
	case ours && p.Until == UntilReady && notReady(s.running) != "":
		p.state = Installed
		return p.decide(ActionFollow, "is installed at "+p.host+"; "+notReady(s.running))
	case ours && n.TalosVersion != "" && s.running.Version != n.TalosVersion:
		return p.decide(ActionSkip, fmt.Sprintf("is installed and runs Talos %s, not %s: only an upgrade changes the version", s.running.Version, n.TalosVersion))
	case ours && p.Until.needsAccess():
		p.state = p.Until.State()
		return p.decide(ActionDone, fmt.Sprintf("already %s at %s, confirmed by its identity", p.state, p.host))
	case State(s.record.State).Rank() >= Maintenance.Rank():
		return p.decide(ActionSkip, fmt.Sprintf("run %s brought it up, and it was configured since", s.record.Run))
	}
	return p.refuse(held(CauseConfigured, "a configured Talos answers at %s", p.host))
}

// decide returns the node with an action and its reason.
func (p PlanNode) decide(action Action, reason string) PlanNode {
	p.Action, p.Reason = action, reason
	return p
}

// refuse returns the node with the action fail or hold.
func (p PlanNode) refuse(f *Failure) PlanNode {
	p.Action = ActionFail
	if f.Hold {
		p.Action = ActionHold
	}
	p.failure, p.Cause, p.Reason, p.Hint = f, f.Cause, f.Err.Error(), f.Advice()
	return p
}
