package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/blang/semver/v4"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/diskinfo"
)

// Everything that can be checked is checked before a machine is wiped (I12). The preflight decides whether
// it may be wiped. This file finds out whether it can be installed afterwards: Render checks its config,
// judgeNICs the cards, checkFit the disk that this config selects, and pullInstaller the image.

// checkFit compares the machine config with the machine that is to be wiped, and notes its disks in m.
// unknown says what could not be checked.
func (pl *planner) checkFit(ctx context.Context, p PlanNode, m *observation.Machine) (refusal *Failure, unknown string) {
	if !p.Until.Installs() {
		return nil, ""
	}
	if remedy, err := p.config.CheckBoot(p.node); err != nil {
		refusal = held(api.CauseMachineConfig, "it was not wiped, because it would not come back: %w", err)
		refusal.Hint = remedy
		return refusal, ""
	}
	if m.System != observation.Configured {
		return nil, "its disks and its installer cannot be checked in advance, because there is no access to its Talos API"
	}
	return pl.env.findInstallDisk(ctx, p.config, m)
}

// findInstallDisk notes in m the disks of a configured node, and the one that a machine config selects.
func (env *environment) findInstallDisk(ctx context.Context, config machineconfig.Config, m *observation.Machine) (refusal *Failure, unknown string) {
	disks, err := env.adminOf(m.Node).Disks(ctx, m.Host)
	if err != nil {
		return nil, fmt.Sprintf("its disks cannot be checked in advance: %v", err)
	}
	target, err := config.SelectDisk(wiped(disks))
	if err == nil && target.DevPath != m.SystemDisk && diskinfo.NeedsInitiator(target) {
		err = fmt.Errorf("its install disk %s is a remote volume, which is missing in maintenance mode", target.DevPath)
	}
	if err != nil {
		return env.withDiskHint(m.Node, nil, held(api.CauseInstallDisk, "it was not wiped, because it could not be installed afterwards: %w", err)), ""
	}
	isMissingInMaintenance := func(d talos.Disk) bool { return d.DevPath != target.DevPath && diskinfo.NeedsInitiator(d) }
	lasting := slices.DeleteFunc(slices.Clone(disks), isMissingInMaintenance)
	if refusal := checkVolumeDisks(config, lasting, target, "it was not wiped"); refusal != nil {
		return refusal, ""
	}
	if m.Disks, m.InstallDisk = disks, target.DevPath; target.Members != nil {
		m.Mirror = target
	}
	return nil, ""
}

// wiped returns the disks as they will be after the wipe. Without a system, Talos activates nothing on them but arrays.
func wiped(disks []talos.Disk) []talos.Disk {
	for i, d := range disks {
		disks[i].System = false
		disks[i].Holders = slices.DeleteFunc(d.Holders, func(h talos.Holder) bool { return h.Kind != talos.RAIDArray })
	}
	return disks
}

// judgeWipe decides about a machine that was named with --reinstall.
func (pl *planner) judgeWipe(ctx context.Context, p PlanNode, m *observation.Machine, request Request) PlanNode {
	if refusal := cannotWipe(p.node); refusal != nil && (m.RunsConfig() || p.installedBy != "" || m.Role == observation.ControlPlane) {
		return p.refuse(refusal)
	}
	refusal, unknown := pl.checkFit(ctx, p, m)
	if refusal != nil {
		return p.refuse(refusal)
	}
	p.beforeEtcd = pl.awaitsFirstEtcd(ctx, m)
	m.Declared, p.InstallDisk = declaredVolumes(p.config.Data()), m.InstallDisk
	p = pl.lookInstead(p, m, request)
	if p = p.permitted(m, preflight.Reinstall, pl.consentOf(p, request)); p.failure != nil {
		return pl.explainEtcdHold(p, m)
	}
	reason := []string{"a configured Talos will be wiped: named with --reinstall"}
	if !m.RunsConfig() {
		reason[0] = "whatever is on its disk will be wiped: named with --reinstall"
	}
	switch {
	case p.noWipe:
		reason[0] = "nothing is wiped, because --wipe-volumes does not name the data that it had: it only reaches maintenance mode if its disks have no installation"
	case m.Volumes == nil:
		p.Destroys = slices.Insert(p.Destroys, 0, "all of its system disk, including any user volume on it, and old system volumes on other disks; they cannot be read in advance")
	}
	p.Warnings = append(p.Warnings, warnOfWipe(p, m)...)
	switch {
	case m.Role == observation.UnknownRole:
		p.Warnings = append(p.Warnings, "its role is unknown, so it may be a control plane, and etcd was not checked")
	case m.Role == observation.Worker:
	case p.beforeEtcd:
		reason = append(reason, "its cluster has never had an etcd")
	case request.AcceptDataLoss:
		reason = append(reason, "its copy of the cluster's data is lost, as --accept-data-loss allows")
	default:
		reason = append(reason, "it is removed from etcd first, and the other control planes wait for it")
	}
	if request.WipeDataDisks == "" {
		p.Warnings = append(p.Warnings, warnOfSurvivingBootDisks(m)...)
	}
	p.Warnings = append(p.Warnings, pl.vipWarnings(ctx, m, !request.AcceptDataLoss)...)
	if unknown != "" {
		reason = append(reason, unknown)
	}
	return p.decide(api.ActionInstall, strings.Join(reason, "; "))
}

// warnOfWipe says what is doubtful about the machine, whatever its role is.
func warnOfWipe(p PlanNode, m *observation.Machine) (warnings []string) {
	if warning := preflight.WarnOfUnreadClaims(m); warning != "" {
		warnings = append(warnings, warning)
	}
	if m.System == observation.Unproven && m.Powered() == observation.No {
		warnings = append(warnings, "its BMC reports that it is off, so the Talos at its address may run on another machine; nothing is wiped while that Talos responds")
	}
	if isOlder(p.node.TalosVersion, m.Running.Version) {
		warnings = append(warnings, fmt.Sprintf("it runs Talos %s, and will get the older %s from the inventory: fix talosVersion to keep its version", m.Running.Version, p.node.TalosVersion))
	}

	return warnings
}

// isOlder reports whether both versions are known, and the first one is older.
func isOlder(version, than string) bool {
	a, errA := semver.ParseTolerant(version)
	b, errB := semver.ParseTolerant(than)
	return errA == nil && errB == nil && a.LT(b)
}

// checkSameMachine refuses to go on with a reinstallation if the node's BMC has another machine than the one
// that the unfinished run began with. A daemon names the node again without a person (I15).
func (pl *planner) checkSameMachine(p PlanNode, m *observation.Machine, unfinished string) *Failure {
	if !p.Reinstall || unfinished == "" {
		return nil
	}
	before, errMachine := machines.At(pl.env.opts.Store, p.node)
	r, errRecord := before.Record(pl.env.opts.Store)
	switch err := errors.Join(errMachine, errRecord); {
	case err != nil:
		return held(api.CauseInternal, "read which machine run %s was reinstalling: %w", unfinished, err)
	case before.ID == m.Known.ID || r.Run != unfinished || !r.Reinstall || !touched(r):
		return pl.checkApprovedName(p, m)
	}
	f := held(api.CauseIdentity, "run %s started reinstalling it, and its BMC at %s now reports another machine", unfinished, p.BMC)
	f.Hint = "fix bmc.address or the cabling; to wipe this machine, pass it to --reinstall again"
	return f
}

// checkApprovedName refuses a repeated command whose node name has since passed to another machine (I11).
func (pl *planner) checkApprovedName(p PlanNode, m *observation.Machine) *Failure {
	run, _, err := pl.env.opts.Store.UnfinishedRun(p.Cluster, pl.env.opts.Site)
	if err != nil {
		return held(api.CauseInternal, "read the unfinished run of %s: %w", p.Cluster, err)
	}
	approved := cmp.Or(run.Approved, &approval.Plan{})
	byName, _ := approved.Find(p.Node, "")
	byMachine, _ := approved.Find(p.Node, m.Known.ID)
	isApproved := !m.Known.New && slices.Contains(byMachine.Changes, approval.Reinstall)
	if isApproved || !slices.Contains(byName.Changes, approval.Reinstall) {
		return nil
	}
	known, err := pl.env.opts.Store.Machines()
	if err != nil {
		return held(api.CauseInternal, "read which machine run %s was reinstalling: %w", run.ID, err)
	}
	if !slices.ContainsFunc(known, func(k store.Machine) bool { return k.ID == byName.ID }) { // the run died before it stored one
		return nil
	}
	f := held(api.CauseIdentity, "run %s was to reinstall another machine, which had the name %s then", run.ID, p.Node)
	f.Hint = "check whether node files were swapped or renamed, and pass the present name of the machine that you mean to --reinstall"
	return f
}

// awaitsWipe reports whether the unfinished run was to reinstall a running machine, and has not begun.
func awaitsWipe(m *observation.Machine, unfinished string) bool {
	r := m.Record
	return r.Run == unfinished && r.Reinstall && m.RunsConfig() && r.ToldToWipe.IsZero() && !touched(r) && !reinstalledAlready(r, unfinished)
}

// pullInstaller lets a node that is to be wiped pull the installer of its config. A wrong tag or a
// registry out of reach would otherwise be found when the node is gone.
func (idn *identification) pullInstaller(ctx context.Context) error {
	n := idn.node

	image := n.config.Install().Image
	if idn.pulled || n.begun || !n.reinstall || image == "" || n.snapshot().FormerSystem == "" {
		return nil
	}
	if err := n.tell("pulling its installer before the wipe: " + image); err != nil {
		return err
	}
	err := n.admin.Pull(ctx, n.plannedHost, image, nil)
	if idn.pulled = true; err == nil || errors.Is(err, talos.ErrNotSupported) || ctx.Err() != nil {
		return ctx.Err()
	}
	return held(api.CauseInstaller, "it was not wiped, because it cannot pull its installer: %w", err)
}

// isFormer reports whether the running installation is the one that the run had to wipe. A new
// installation can have the same version, schematic, name and disk, but it has new partitions.
func (n *node) isFormer(running talos.Running) bool {
	former := n.snapshot().FormerSystem
	return former != "" && running.SystemVolume == former
}

// reinstalledAlready reports whether the unfinished run has already wiped and installed the
// machine. Repeating the command must not wipe it again (I8).
func reinstalledAlready(r store.Node, unfinished string) bool {
	return unfinished != "" && r.Run == unfinished && r.Reinstall && lifecycle.State(r.State).Rank() >= lifecycle.Configured.Rank()
}
