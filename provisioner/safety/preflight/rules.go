package preflight

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory/bmcaddr"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
)

const (
	everything = Adopt | Install | Reinstall | Wipe | Sweep | Configure | Bootstrap | Reboot | Remove | Manual | Reset | WipeData | Restore
	powers     = Install | Reinstall | Reboot | Manual
	wipes      = Reinstall | Wipe
	removes    = Remove | Reset
)

// rules are all reasons to leave a machine alone. A rule returns what it has found and the remedy, or
// nothing.
var rules = []struct {
	actions Action
	code    Code
	refuses func(request) (text, hint string)
}{
	{everything, CodeHeld, held},
	{everything, CodeWrongMachine, conflict},
	{Start | Install | Configure | Reboot, CodeStaleEtcd, staleEtcd},
	{Manual | Install | Reinstall, CodeHeld, outletOwnerHeld},
	{Start | Install | Reinstall, CodeStaleEtcd, outletOwnerStale},
	{powers, CodeBMC, silentBMC},
	{Install | wipes, CodeWrongMachine, anonymous},

	{Install | Reinstall | removes, CodeInstalled, memberOfOtherCluster},
	{Install, CodeInstalled, memberIsOff},
	{Install, CodeInstalled, runsConfig},
	{Install, CodeInstalled, installedBefore},
	{Install, CodeInstalled, listedByCluster},
	{Install, CodeInUse, mayBeInUse},

	{wipes, CodeInstalled, runsWithoutBMC},
	{Reinstall | removes | WipeData | Restore, CodeInstalled, anotherInstallation},
	{Wipe, CodeWrongMachine, stillAnswers},
	{Sweep | Configure, CodeInstalled, notInMaintenance},

	{Remove, CodeHeld, begunAsReset},
	{removes, CodeUnreachable, silentButNotDead},
	{removes, CodeAlive, deadButAnswers},
	{WipeData, CodeUnreachable, silent},
	{removes | WipeData, CodeWrongCluster, unproven},
	{Reinstall, CodeWrongCluster, secretsRefused},

	{wipes | removes, CodeSingleNode, onlyControlPlane},
	{wipes | removes, CodeEtcd, etcdNeedsIt},
	{Reinstall, CodeEtcd, controlPlaneAbsent},
	{Wipe, CodeEtcd, stillInEtcd},
	{Reboot, CodeEtcd, etcdNeedsItSince},
	{removes, CodeEtcdTwo, leavesOneCopy},
	{Bootstrap, CodeEtcd, etcdMayExist},
	{Reinstall | removes | WipeData | Restore, CodeUnreachable, untestedAndUnread},

	{Reinstall | removes | WipeData | Restore, CodeVolumes, volumesUnread},
	{Restore, CodeVolumes, etcdNotWipeable},
	{Reinstall | Configure, CodeVolumes, unusableMembers},
	{wipes | removes | Sweep | Configure | WipeData | Restore, CodeVolumes, unnamedData},
	{Reinstall | Sweep | Configure, CodeVolumes, oldSystemVolumes},
}

const reinstallHint = "to wipe and reinstall it, pass it to --reinstall"

func held(r request) (text, hint string) {
	n, hold := r.Node, r.Known.Hold
	switch {
	case r.action&Manual != 0 && r.consent.Held:
	case r.StateErr != nil:
		return "cannot determine whether it is on hold: " + r.StateErr.Error(), "to continue without the state, run this command at a terminal without --yes, and confirm it"
	case hold != nil && (r.action&(removes|WipeData) == 0 || !hold.Removed): // a removal holds the machine itself
		purpose := "to allow work on it again"
		if hold.Removed {
			purpose = "only if it is to be booted or installed again"
		}
		release := advice.Release.Of(cmp.Or(n.Cluster, hold.Cluster), cmp.Or(n.Name, hold.Node))
		return hold.Text(n.Cluster, n.Name), purpose + ": " + release.Inline()
	}
	return "", ""
}

// begunAsReset keeps a forgotten flag from wiping the disks that an earlier plan promised to keep (I16).
func begunAsReset(r request) (text, hint string) {
	if r.Known.Hold == nil || !r.Known.Hold.ToMaintenance || r.consent.Dead {
		return "", ""
	}
	return "its removal was started with --to-maintenance, which keeps its user volumes and its power",
		"add --to-maintenance; or, for another kind of removal, first run " + r.formatCommand(advice.Release)
}

func conflict(r request) (text, hint string) {
	hint = "fix the serials, ip or bmc.address in the inventory, or the cabling"
	if !r.Manual() && r.BMCErr == nil && r.Facts.Empty() {
		hint = bmcaddr.RemedyWithoutIdentity(r.Node.BMC.Address)
	}
	if r.action&Manual != 0 {
		hint += "; --address reaches a BMC without the inventory"
	}
	return r.Conflict, cmp.Or(observation.NodeIDHint(r.Node, r.Running.Facts), hint)
}

func silentBMC(r request) (text, hint string) {
	byPerson := r.Manual() && (r.action&(Install|Reinstall) != 0 || r.action&Manual != 0 && r.Node.Power.Driver != "")
	return when(r.BMCErr != nil && !byPerson, "its BMC does not report its machine's identity: %v", r.BMCErr), "check the BMC address, network and credentials"
}

func anonymous(r request) (text, hint string) {
	return when(r.Anonymous != "", "it has no BMC, and nothing identifies its machine: %s", r.Anonymous),
		"give the node its bmc.address, or a mac, uuid or boardSerial that only its machine has"
}

func runsConfig(r request) (text, hint string) {
	if text, hint = unanswered(r); text != "" {
		return text, hint
	}
	return when(r.RunsConfig(), "a configured Talos responds at %s", r.Host), reinstallHint
}

// unanswered stands in for the rules about an unproven machine. A timeout is no reason to wipe it, or to doubt the secrets (I14).
func unanswered(r request) (text, hint string) {
	return when(r.System == observation.Unproven && r.Running.Unanswered(),
			"a call to the configured Talos at %s timed out or lost its connection: %v", r.Host, r.Running.Err),
		"try again; if it happens again, check the load of this host and the network to the node"
}

// runsWithoutBMC leaves a running machine to its Talos API. A person would restart it long after etcd and
// its volumes were checked (I15).
func runsWithoutBMC(r request) (text, hint string) {
	if !r.Manual() || !r.RunsConfig() {
		return "", ""
	}
	return fmt.Sprintf("a configured Talos responds at %s, and it has no BMC that could boot it from the network", r.Host),
		"add its bmc.address; or wipe it with " + r.formatCommand(advice.Remove) + " and install it again; or power it off, and then pass it to --reinstall"
}

// installedBefore protects a machine that may be installing itself, or may be off with the data of a
// cluster on its disk (I2, I11).
func installedBefore(r request) (text, hint string) {
	run, host := r.Known.Installed(), cmp.Or(r.Host, "any known address")
	if run == "" || r.System != observation.Silent || r.consent.Begun {
		return "", ""
	}
	if doubt := r.Known.Doubt(); doubt != "" {
		return fmt.Sprintf("%s; run %s had installed it, and nothing responds at %s", doubt, run, host),
			"if it still has its old disks, power it on and wait until it responds; " + reinstallHint
	}
	if former := cmp.Or(r.Record.Address, r.Known.Address); former != "" && former != r.Host {
		host += ", its address; it was at " + former + " before"
	}
	hint = advice.AskDiagnosis(r.Node.Cluster)
	if !r.Known.Removed.IsZero() || !r.Known.InstalledInCluster() { // it is no member, so there is no diagnosis
		hint = reinstallHint
	}
	return fmt.Sprintf("run %s installed it, and it does not respond at %s", run, host), hint
}

// listedByCluster also ends the attempts of a run, because the machine may have joined its cluster since it
// was switched on. A cluster goes on listing a machine that is being reinstalled.
func listedByCluster(r request) (text, hint string) {
	reinstalling := r.consent.Begun && r.Record.Reinstall
	listed := r.Listed == observation.Yes || r.Membership.Cluster != ""
	return when(listed && r.System == observation.Silent && r.Powered() != observation.No && !reinstalling,
			"%s and does not respond, and its cluster lists a member with its name or address", r.power()),
		advice.AskDiagnosis(r.Node.Cluster)
}

// power describes a machine that is not known to be off.
func (r request) power() string {
	if r.Manual() {
		return "it has no BMC, may be powered on"
	}
	return "it is powered on"
}

func mayBeInUse(r request) (text, hint string) {
	if !r.MayBeInUse() || r.consent.InUse || r.consent.Begun {
		return "", ""
	}
	return r.power() + ", no Talos responds, and the state does not know what it runs: it may be in use",
		"check what it runs; to install it, run " + r.formatCommand(advice.Install)
}

func anotherInstallation(r request) (text, hint string) {
	if r.consent.Dead && r.action&removes != 0 { // deadButAnswers refuses that
		return "", ""
	}
	if r.RunsConfig() && r.consent.Installation == "" && r.Running.SystemVolume != "" {
		return "it runs a configured Talos at " + r.Host + " now, which was not seen when its wipe was confirmed",
			"if it works again, it needs no wipe; " + advice.Health.Of(r.Node.Cluster).Inline() + " shows how to keep it, and how to wipe it anyway"
	}

	return when(r.RunsConfig() && r.Running.SystemVolume != r.consent.Installation, "the installation that runs at %s is not the one that was to be wiped", r.Host),
		"check what it runs; to wipe this installation too, give the job up, and run the command again"
}

// stillAnswers finds a BMC at the wrong address when nothing else could. The machine that asks for its
// script runs no Talos.
func stillAnswers(r request) (text, hint string) {
	return when(r.System == observation.Configured || r.System == observation.Unproven && r.Host == r.Node.IP,
			"a configured Talos still responds at %s, so the BMC at %s has restarted another machine, which was not wiped", r.Host, r.Node.BMC.Address),
		"fix bmc.address or ip in the inventory"
}

func notInMaintenance(r request) (text, hint string) {
	return when(r.System != observation.Maintenance, "it does not respond in maintenance mode at %s", r.Host), "check the server console and retry"
}

func silentButNotDead(r request) (text, hint string) {
	anotherAnswers := r.Running.Reached && r.Conflict != "" // conflict refuses that, and --dead is no remedy
	return when(r.System == observation.Silent && !anotherAnswers && !r.consent.Dead && !r.consent.Begun, "nothing responds at %s: %v", cmp.Or(r.Host, "any known address"), r.Probe.Err),
		"bring it back first, or add --dead if it will not come back"
}

func silent(r request) (text, hint string) {
	hint = "power it on and check its network: only Talos can wipe its disks"
	if !r.Known.Removed.IsZero() && r.Known.Installed() == "" {
		boot := advice.Install.Of(r.Node.Cluster, r.Node.Name).With("--until", "maintenance")
		hint = "its removal has left no system on it, and only Talos can wipe its disks: run " + r.formatCommand(advice.Release) + ", and boot it from the network with " + boot.Inline() + ", which sends it no config"
	}
	return when(r.System == observation.Silent, "it does not respond at %s", cmp.Or(r.Host, "any known address")), hint
}

// deadButAnswers also stops a removal that has begun, because nobody has confirmed the wipe of a node that has come back (I16).
func deadButAnswers(r request) (text, hint string) {
	isAlive := r.RunsConfig() || r.System != observation.Silent && !r.consent.Begun

	return when(isAlive && r.consent.Dead, "the node is not dead: its Talos API responds at %s", r.Host),
		"omit --dead: a live node leaves the cluster gracefully"
}

func unproven(r request) (text, hint string) {
	if text, hint = unanswered(r); text != "" {
		return text, hint
	}
	if r.Running.Reached {
		return when(r.System == observation.Unproven, "the machine at %s cannot be distinguished from others", r.Host),
			cmp.Or(observation.NodeIDHint(r.Node, r.Running.Facts), "give the node its uuid or mac in the inventory")
	}
	return when(r.System == observation.Unproven, "a node responds, but authentication failed: %v", r.Running.Err),
		cmp.Or(r.rotatedHint(), "fix its address in the inventory, or the talosconfig of its cluster")
}

// rotatedHint returns "" unless a machine that was installed in this cluster rejects the inventory's credentials.
func (r request) rotatedHint() string {
	if !r.Running.WrongPKI || !r.Known.InstalledInCluster() {
		return ""
	}
	return verdict.RotatedTalosCAHint.For(advice.Subject{Cluster: r.Node.Cluster})
}

// secretsRefused finds the secrets of another cluster. With them, the node's volumes cannot be read, and it would get keys
// with which it cannot join.
func secretsRefused(r request) (text, hint string) {
	return when(len(r.Refusing) > 0 && !r.consent.DataLoss, "the control planes of its cluster reject the inventory's secrets: %s", strings.Join(r.Refusing, ", ")),
		cmp.Or(r.rotatedHint(), "fix secretsBundle or talosconfig of the cluster") + "; to replace the whole cluster with these secrets, use --accept-data-loss"
}

const dataLossHint = "bring the other control planes back first; --accept-data-loss reinstalls it anyway, and may permanently lose the cluster's data"

// guardsEtcd reports whether etcd may lose a member that it needs. No flag lifts this for a removal,
// because the node does not come back.
func (r request) guardsEtcd() bool {
	return r.Role == observation.ControlPlane && r.System != observation.Maintenance && r.Etcd.Member != observation.No && (r.action&removes != 0 || !r.consent.DataLoss) ||
		r.action&removes != 0 && r.Etcd.Member == observation.Yes
}

func onlyControlPlane(r request) (text, hint string) {
	if hint = dataLossHint; r.action&removes != 0 {
		hint = "add another control plane first: removing the last one would destroy the cluster"
	}
	return when(r.guardsEtcd() && r.Etcd.Last, "it is the only control plane and has the only copy of the cluster's data"), hint
}

func etcdNeedsIt(r request) (text, hint string) {
	if !r.guardsEtcd() || r.Etcd.Last || r.Etcd.Member == observation.Yes && len(r.Etcd.Findings) == 0 {
		return "", ""
	}
	against := make([]string, 0, len(r.Etcd.Findings))
	for _, f := range r.Etcd.Findings {
		against = append(against, strings.TrimSpace(f.Node+" "+f.Text))
	}
	return cmp.Or(strings.Join(against, "; "), "etcd was not queried"), dataLossHint
}

// etcdNeedsItSince guards a further attempt to boot a node, which may run unseen. Its rollout asked etcd only before the first.
func etcdNeedsItSince(r request) (text, hint string) {
	if r.consent.Begun {
		text, _ = etcdNeedsIt(r)
	}
	return text, "check this node's console and address, bring the other control planes back, and continue the rollout"
}

func controlPlaneAbsent(r request) (text, hint string) {
	return when(r.guardsEtcd() && len(r.Etcd.Absent) > 0, "these control planes are not etcd members: %s", strings.Join(r.Etcd.Absent, ", ")), dataLossHint
}

func stillInEtcd(r request) (text, hint string) {
	return when(r.guardsEtcd() && r.Etcd.Member == observation.Yes, "it is still an etcd member"), "pass it to --reinstall again, which removes the member first"
}

func leavesOneCopy(r request) (text, hint string) {
	return when(r.Etcd.Member == observation.Yes && r.Etcd.Left == 1 && !r.consent.DataLoss, "etcd has two members: without this one, only one copy of the cluster's data remains"),
		"add a third control plane first, or use --accept-data-loss to accept that only one copy remains"
}

func etcdMayExist(r request) (text, hint string) {
	return when(r.System != observation.Configured || r.Role != observation.ControlPlane || r.Etcd.Empty != observation.Yes,
		"could not verify that this control plane and all others are waiting for a bootstrap"), "check that every control plane responds, then retry"
}

// when returns a text if a condition holds, and otherwise "".
func when(condition bool, format string, args ...any) string {
	if !condition {
		return ""
	}
	return fmt.Sprintf(format, args...)
}
