package install

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// judge decides what a run would do with a node. m is nil if the node is not part of the run. It also
// adds the previous name of the machine.
func (pl *planner) judge(ctx context.Context, n inventory.Node, m *observation.Machine, request Request, unfinished string) PlanNode {
	p := PlanNode{
		Cluster: n.Cluster, Node: n.Name, BMC: n.BMC.Address, node: n, defaultGoal: request.Until == "", Reinstall: request.Reinstall[n.ID()],
		TalosVersion: n.TalosVersion, SchematicID: n.SchematicID, Arch: n.Arch, SecureBoot: n.SecureBoot, order: request.Orders[n.ID()],
	}
	switch {
	case !n.Install && p.Reinstall:
		return p.decide(api.ActionSkip, "install is not true in the inventory: set it in "+n.File+", and run this again")
	case !n.Install:
		return p.decide(api.ActionSkip, "install is not true in the inventory")
	case pl.env.ofOtherSite(n):
		return p.decide(api.ActionSkip, fmt.Sprintf("its label %s is %q, and this controller manages %q", SiteLabel, n.Labels[SiteLabel], pl.env.opts.Site))
	}
	p.host, p.Vendor, p.Model, p.Power, p.Facts = m.Host, m.BMC.Vendor, m.BMC.Model, string(m.BMC.PowerState), m.BMC.Facts
	p.installedBy, p.role, p.volumes, p.empty = m.Known.Installed(), m.Role, m.Volumes, m.System == observation.Maintenance
	p.Manual, p.proof, p.observed = m.Manual(), m.Known.Outlet, time.Now()
	p.heldForData = api.Cause(m.Record.Cause) == api.CauseVolumes
	_, p.hasMoved = pl.env.findFormerMember(m)
	if m.RunsConfig() {
		p.configured = m
	}
	if switchedOff(m) {
		p.poweredOffBy = m.Record.Run
	}
	if mistake := pl.checkFile(&p, m, request); mistake != nil {
		if request.doesWithout(mistake) && !p.Reinstall { // what a wipe destroys is only known with the secrets
			return pl.judgeWithoutSecrets(ctx, p, m, request, unfinished, mistake)
		}
		return p.refuse(mistake)
	}
	p.Was = m.Known.Was()
	if p = pl.judgeMachine(ctx, p, m, request, unfinished); p.Manual {
		p = pl.judgeManual(p, m, request)
	}
	if p = pl.judgeData(ctx, pl.judgeConfig(ctx, p, m), m, request, unfinished); p.Was != "" {
		p.Reason = "was " + p.Was + "; " + p.Reason
	}
	if remedy := m.Known.FallbackRemedy(); remedy != "" && !p.Reinstall && !m.RunsConfig() && m.Conflict == "" && p.failure != nil {
		lost := *p.failure // the other remedies would wipe it
		lost.Hint = remedy + "; to wipe and reinstall it instead, pass it to --reinstall"
		p.poweredOffBy = ""
		p = p.refuse(&lost)
	}
	p.Reason += p.lackNote() + describeSystemName(m.BMC)
	if change := m.BMC.ModeChange.String(); change != "" && p.Action == api.ActionInstall {
		p.Warnings = append(p.Warnings, change)
	}
	return p
}

// checkFile fills in what follows from the node's file, and returns its first mistake.
func (pl *planner) checkFile(p *PlanNode, m *observation.Machine, request Request) *Failure {
	args, err := p.node.BootCommandLine()
	if err != nil {
		return failed(api.CauseArguments, "render the kernel command line: %w", err)
	}
	if slices.ContainsFunc(strings.Fields(args), commandline.IsWipe) {
		return failed(api.CauseArguments, "its kernelArgs contain %s, which makes Talos wipe its disk and reboot at every boot: remove it, and pass the node to --reinstall", wipeArg)
	}
	p.KernelArgs = args
	goal, missing := pl.goalWithin(p, m, request.Until)
	if missing != nil {
		return missing
	}
	if p.Until, p.config, missing = pl.goalOf(p.node, goal); missing != nil {
		return missing
	}
	if clash := pl.checkDelivery(p.node, p.Until, args); clash != nil {
		return clash
	}
	return pl.checkArgs(*p)
}

// judgeMachine decides by the observation. The order matters. First come holds and the identity (I1), then
// work that was interrupted (I8), and last what runs on the machine already (I2).
func (pl *planner) judgeMachine(ctx context.Context, p PlanNode, m *observation.Machine, request Request, unfinished string) PlanNode {
	interrupted := m.Record.Run == unfinished && touched(m.Record)
	if skipped, needsNoBMC := pl.judgeBehindNewKey(p, m); needsNoBMC && !interrupted {
		return skipped
	}
	if p = p.admitted(m, interrupted); p.failure != nil {
		return p
	}
	if p.Facts, p.IdentifiedBy = m.Facts, pl.env.identifiedBy(p.node, m.Facts, m.Known); p.Manual {
		p.IdentifiedBy = pl.env.fleet.Match(p.node.Facts()).Key
	}
	if refusal := pl.checkSameMachine(p, m, unfinished); refusal != nil {
		return p.refuse(cmp.Or(p.checkOrder(m, request), refusal))
	}
	switch {
	case request.Continued && !p.Reinstall && awaitsWipe(m, unfinished):
		f := held(api.CauseConfigured, "it was not reinstalled, because the daemon restarted before the wipe began")
		f.Hint = "confirm the wipe again: " + reinstallCommand(p.node, request)
		return p.refuse(f)
	case !interrupted, p.Reinstall && !m.Record.Reinstall: // a wipe is new work
	case foundInstalledSince(m):
	case !pl.overtaken(p, m):
		return pl.judgeInterrupted(p, m, request)
	case p.Reinstall && m.Record.FormerSystem == "":
		f := held(api.CauseConfigured, "it was unreachable when run %s was told to wipe it, so it is unknown whether the installation at %s is that one or a newer one", unfinished, m.Host)
		f.Hint = "check what it runs; to wipe this installation, pass it to --reinstall again"
		return p.refuse(cmp.Or(p.checkOrder(m, request), f))
	default:
		p.Reinstall = false // the permission was for an installation that is gone (I15)
		p = pl.judgeConfigured(p, m)
		p.Reason += fmt.Sprintf("; it was installed after run %s was interrupted, so that run skips it", unfinished)
		return p
	}
	return pl.judgeSystem(ctx, p, m, request, p.Reinstall && !reinstalledAlready(m.Record, unfinished))
}

// judgeBehindNewKey skips a running node for which nothing is left to do, so that a changed key of its BMC fails no run.
func (pl *planner) judgeBehindNewKey(p PlanNode, m *observation.Machine) (_ PlanNode, needsNoBMC bool) {
	key := bmc.FindChangedKey(m.BMCErr)
	isOrdinary := m.System == observation.Configured && m.Conflict == "" && m.Known.Hold == nil && m.Stale() == nil
	if key == nil || !isOrdinary || p.Reinstall {
		return p, false
	}

	if action := pl.judgeConfigured(p, m).Action; action != api.ActionDone && action != api.ActionSkip {
		return p, false
	}

	p.Warnings = append(p.Warnings, key.Error()+"; "+classify(m.BMCErr).bmcHint())

	return p.decide(api.ActionSkip, "runs its installation at "+p.host+", and its BMC has a new key"), true
}

// admitted returns the node held or failed if no run may work with its machine. A silent BMC hides neither a hold nor stale
// etcd data.
func (p PlanNode) admitted(m *observation.Machine, interrupted bool) PlanNode {
	action := preflight.Adopt | preflight.Start
	if p.Reinstall {
		action = preflight.Adopt
	}
	if m.BMCErr != nil && !p.Manual && !interrupted && m.Known.Hold == nil && (p.Reinstall || m.Stale() == nil) {
		return p.refuse(classify(m.BMCErr))
	}
	return p.permitted(m, action, preflight.Consent{})
}

// judgeSystem decides by what runs on a machine that has no interrupted work.
func (pl *planner) judgeSystem(ctx context.Context, p PlanNode, m *observation.Machine, request Request, wipes bool) PlanNode {
	switch {
	case m.System == observation.Maintenance && (!wipes || m.TalosDisk() == ""): // only a wipe replaces an installed Talos
		return pl.judgeMaintenance(p, m, request)
	case wipes:
		if refusal := p.checkOrder(m, request); refusal != nil {
			return p.refuse(refusal)
		}
		return pl.judgeWipe(ctx, p, m, request)
	case m.RunsConfig():
		return pl.judgeConfigured(p, m)
	}
	return pl.judgeSilent(p, m, request)
}

// foundInstalledSince reports whether other work has found a silent machine installed after its run was interrupted. The run
// then no longer explains its silence (I2).
func foundInstalledSince(m *observation.Machine) bool {
	return m.System == observation.Silent && m.Known.ConfiguredBy != "" && m.Record.ConfiguredBy == "" && !m.Record.Reinstall
}

// overtaken reports whether a machine runs another installation than the one that an interrupted run was
// booting it away from. The record is then older than the machine, as after a restore.
func (pl *planner) overtaken(p PlanNode, m *observation.Machine) bool {
	state := lifecycle.State(m.Record.State)
	mayHaveFetched := state.InFlight() && pl.env.fetchesConfig(p.node, p.Until)
	former := m.Record.Reinstall && m.Running.SystemVolume == m.Record.FormerSystem
	return m.System == observation.Configured && beforeConfig(m.Record) && !mayHaveFetched && !former
}

// judgeInterrupted decides about a node that the unfinished run has begun to change.
func (pl *planner) judgeInterrupted(p PlanNode, m *observation.Machine, request Request) PlanNode {
	r := m.Record
	if r.Reinstall && !p.Reinstall && step(r.Step) == stepLeavingEtcd {
		f := held(api.CauseEtcd, "run %s started reinstalling it, and may have removed it from etcd; its power was not touched", r.Run)
		f.Hint = "to continue, pass it to --reinstall again"
		return p.refuse(f)
	}
	if r.Reinstall && !p.Reinstall && step(r.Step) == stepPoweringOff && p.installedBy != "" && switchedOff(m) {
		return p.refuseLeftOff(r)
	}
	reason := fmt.Sprintf("run %s left it in %s (%s)", r.Run, r.State, r.Message)
	wipes := p.Reinstall && r.ToldToWipe.IsZero() && lifecycle.State(r.State).Rank() < lifecycle.Maintenance.Rank()
	if lifecycle.State(r.State) == lifecycle.Armed && m.RunsConfig() && m.BMCErr == nil {
		action, consent := preflight.Install, pl.consentOf(p, request)
		if consent.Installation = r.FormerSystem; wipes {
			action = preflight.Reinstall
		}
		if p = p.permitted(m, action, consent); p.failure != nil {
			return p
		}
	}
	if p.Reinstall && !r.NoWipe {
		p, reason = describeResumedWipe(p, r, wipes, reason)
	}
	p.record = r
	return p.decide(api.ActionResume, reason)
}

// describeResumedWipe says whether the wipe of an interrupted run is still due.
func describeResumedWipe(p PlanNode, r store.Node, isDue bool, reason string) (PlanNode, string) {
	if !isDue {
		return p, reason + describeOrderedWipe(r)
	}
	if p.Destroys == nil {
		p.Destroys = []string{"all of its system disk, as that run was allowed to"}
	}

	return p, reason
}

// describeOrderedWipe only counts maintenance mode as proof, because the machine may have missed its wipe script.
func describeOrderedWipe(r store.Node) string {
	if lifecycle.State(r.State).Rank() < lifecycle.Maintenance.Rank() {
		return "; that run has ordered its wipe, and repeats it if the old installation still comes up"
	}
	return "; that run already wiped it and will not wipe it again"
}

// judgeMaintenance decides about a machine that waits for a config. Without one, only a new boot gives
// it its ip.
func (pl *planner) judgeMaintenance(p PlanNode, m *observation.Machine, request Request) PlanNode {
	if disk, runs := m.TalosDisk(), m.Probe.Version; disk != "" && runs != "" && p.TalosVersion != "" && runs != p.TalosVersion {
		f := held(api.CauseConfigured, "it is in maintenance mode with Talos %s on %s, and a machine config would not install %s over it", runs, disk, p.TalosVersion)
		f.Hint = "set its talosVersion to " + runs + ", and upgrade it once it has joined; or wipe that disk with --reinstall"
		return p.refuse(f)
	}
	if m.Known.Fallback != nil && m.TalosDisk() == "" && !p.Reinstall { // its new Talos may lack the driver, and see only other disks
		return p.refuse(held(api.CauseConfigured, "it is in maintenance mode since an upgrade, and does not see the disk that it was installed on"))
	}
	_, hasConfig, _ := pl.env.configOf(p.node)
	if pl.env.confirm(p.node, m.Probe) != "" || p.node.IP != "" && p.node.IP != m.Host && !hasConfig {
		return p.decide(api.ActionInstall, p.howFound())
	}
	p.state, p.hardware, p.talosFacts = lifecycle.Maintenance, hardwareOf(m.Probe, m.Record.Hardware, m.Known.HasBeenInstalled()), m.Probe.Facts
	reason := "already in maintenance mode at " + p.host + ", confirmed by its identity"
	if !p.Until.Installs() {
		if left := preflight.Losses(withoutInstaller(m), preflight.Sweep); p.Reinstall && m.TalosDisk() == "" && len(left) > 0 {
			f := held(api.CauseVolumes, "it is in maintenance mode, and still has old system volumes: %s", strings.Join(describeLosses(left), "; "))
			f.Hint = "wipe them with `talosctl wipe disk`, or pass it to --reinstall in a run that gives it its machine config"
			return p.refuse(f)
		}
		return p.decide(api.ActionDone, reason)
	}
	if p = p.permitted(m, preflight.Configure, pl.consentOf(p, request)); p.failure != nil {
		return p
	}
	if p = pl.judgeInstallDisk(p, m.Probe.Disks); p.failure != nil {
		return p
	}
	if disk := m.TalosDisk(); disk != "" {
		reason += "; keeps Talos and the volumes on " + disk
	}
	if len(replaced(m)) > 0 {
		reason += "; its install disk holds another system"
	}
	return p.decide(api.ActionConfigure, reason+"; gets its machine config")
}

// judgeSilent decides about a machine on which no Talos was found.
func (pl *planner) judgeSilent(p PlanNode, m *observation.Machine, request Request) PlanNode {
	if doubt := personNeeded(p); request.Automatic && doubt != "" {
		f := held(api.CauseIdentity, "it is powered on, and %s: installing it needs manual approval", doubt)
		f.Hint = "check who owns the machine; to install it, run " + advice.Install.Of(p.Cluster, p.Node).Inline()
		return p.refuse(f)
	}
	r := m.Record
	neverCameUp := lifecycle.State(r.State) == lifecycle.Failed && slices.Contains([]api.Cause{api.CauseNotInstalled, api.CauseNetworkAgain}, api.Cause(r.Cause))
	installing := lifecycle.State(r.State) == lifecycle.Configured || neverCameUp
	switch {
	case p.installedBy == "":
	case installing && p.Until.Installs():
		p.state = lifecycle.Configured
		return p.decide(api.ActionFollow, fmt.Sprintf("run %s applied its machine config, and it is installing", p.installedBy))
	case switchedOff(m):
		return p.refuseLeftOff(r)
	}
	p.unknown, p.lastCause = m.MayBeInUse(), api.Cause(r.Cause)
	if p = p.permitted(m, preflight.Install, pl.consentOf(p, request)); p.failure != nil {
		return p
	}
	reason := p.howFound()
	if p.MayBeInUse = p.unknown && !p.Manual; p.MayBeInUse {
		reason += ", no Talos responds: it may be in use"
	}
	return p.decide(api.ActionInstall, reason)
}

// howFound is the reason of a plain installation.
func (p PlanNode) howFound() string {
	if p.Manual {
		return "identified by " + string(p.IdentifiedBy)
	}
	return fmt.Sprintf("identified by %s, power %s", p.IdentifiedBy, p.Power)
}

// switchedOff reports whether an interrupted run left an installed machine off, and this run does
// not continue it. This happens if the machine's file was moved to another cluster meanwhile. Only
// a person knows whether the machine is still to be wiped.
func switchedOff(m *observation.Machine) bool {
	at := step(m.Record.Step)
	return m.Powered() == observation.No && lifecycle.State(m.Record.State) == lifecycle.Armed && (at == stepPoweringOff || at == stepOff || at == stepPoweringOn)
}

// refuseLeftOff holds an installed machine that a run has switched off, and says so.
func (p PlanNode) refuseLeftOff(r store.Node) PlanNode {
	f := held(api.CauseConfigured, "run %s powered it off to wipe and reinstall it, and was interrupted", r.Run)
	f.Hint = fmt.Sprintf("to keep what is on its disks, run %s; to wipe and reinstall it, pass it to --reinstall", advice.PowerOn.Of(p.Cluster, p.Node).Inline())
	p.poweredOffBy = "" // this failure says it already
	return p.refuse(f)
}

// judgeConfigured decides about a node whose Talos has a config (I2). If the cluster's certificate
// proves that it is this node, the run waits for it or is done with it. If an earlier run brought
// the node up, it is skipped. Every other node is held.
func (pl *planner) judgeConfigured(p PlanNode, m *observation.Machine) PlanNode {
	n, running, ours := p.node, m.Running, m.System == observation.Configured
	p.talosFacts = running.Facts
	switch {
	case m.InOtherCluster(): // it is held, whatever an earlier run has done with it
	case ours && n.IP != "" && n.IP != m.Host:
		return p.refuse(holdAtOtherAddress(n, m))
	case ours && p.Until.NeedsAccess() && (!stageInstalled[running.Stage] || !running.Install.Done()):
		p.state = lifecycle.Configured
		return p.decide(api.ActionFollow, fmt.Sprintf("has this cluster's config and is in stage %q at %s", running.Stage, p.host))
	case ours && p.Until == api.UntilReady && describeUnready(m) != "":
		p.state = pl.stateOnDisk(m)
		return p.decide(api.ActionFollow, "is installed at "+p.host+"; "+describeUnready(m))
	case ours && n.TalosVersion != "" && running.Version != n.TalosVersion:
		return p.decide(api.ActionSkip, describeOtherVersion(running.Version, n))
	case ours && p.Until.NeedsAccess():
		p.state = p.Until.State()
		return p.decide(api.ActionDone, fmt.Sprintf("already %s at %s, confirmed by its identity", p.state, p.host))
	case lifecycle.State(m.Record.State).Rank() >= lifecycle.Maintenance.Rank() && (n.IP == "" || n.IP == m.Host):
		return p.decide(api.ActionSkip, fmt.Sprintf("run %s brought it up, and it has been configured since", m.Record.Run))
	}
	return p.permitted(m, preflight.Install, preflight.Consent{})
}

// holdAtOtherAddress is for a node that has its cluster's config, and does not run at its ip.
func holdAtOtherAddress(n inventory.Node, m *observation.Machine) *Failure {
	if installingOn(m.Known) != nil && !showsEtcd(m.Running) { // `config apply` needs a cluster
		f := held(api.CauseConfigured, "it has not joined its cluster, and runs at %s and not at its ip %s", m.Host, n.IP)
		f.Hint = "to install it at that ip, run `" + reinstallCommand(n, Request{}) + "`; or set its ip to " + m.Host

		return f
	}

	f := held(api.CauseConfigured, "it is a member of its cluster, and runs at %s and not at its ip %s", m.Host, n.IP)
	f.Hint = "to move it to that ip, as after a swap of its NIC, run " + advice.ConfigApply.Of(n.Cluster, n.Name).Inline() + "; if it has moved on purpose, fix its ip in the inventory"

	return f
}

// consentOf returns what a request allows for a node.
func (pl *planner) consentOf(p PlanNode, request Request) preflight.Consent {
	return p.consentToData(preflight.Consent{
		Installation: p.installation(), Volumes: request.WipeVolumes, DataLoss: request.AcceptDataLoss || p.beforeEtcd,
		OtherDisks: p.Reinstall && pl.env.canSweep(p.node, p.Until), InUse: request.risksUse(),
	}, request)
}

// permitted returns the node with what an action destroys, or held if the preflight refuses the action.
func (p PlanNode) permitted(m *observation.Machine, action preflight.Action, consent preflight.Consent) PlanNode {
	if _, refusals := preflight.Check(m, action, consent); refusals != nil {
		return p.refuse(failureOf(refusals[0]))
	}
	p.losses = preflight.Losses(m, action)
	p.Destroys, p.disksRead = describeLosses(p.losses), m.Volumes != nil && action&(preflight.Reinstall|preflight.Configure) != 0
	p.Destroys = append(p.Destroys, preflight.DescribeData(m, action, consent)...)
	return p
}

// decide returns the node with an action and its reason.
func (p PlanNode) decide(action api.Action, reason string) PlanNode {
	p.Action, p.Reason = action, reason
	return p
}

// refuse returns the node with the action fail or hold. The refusal replaces the record of an interrupted run, so it
// is the last chance to say why the machine is off (I6).
func (p PlanNode) refuse(f *Failure) PlanNode {
	if p.poweredOffBy != "" {
		f = new(*f) // several nodes may share it
		f.Err = fmt.Errorf("%w; the machine is off, because run %s powered it off and was interrupted", f.Err, p.poweredOffBy)
	}
	p.Action = api.ActionFail
	if f.Hold {
		p.Action = api.ActionHold
	}
	p.failure, p.Cause, p.Reason, p.Hint, p.DataWipe = f, f.Cause, f.reason(), f.adviceFor(p.Cluster, p.Node), nil
	return p
}
