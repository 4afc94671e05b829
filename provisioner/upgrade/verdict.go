package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Verdict is how the upgrade of a node ended. Verdicts are stable, so that programs can read them.
type Verdict string

// The verdicts. Their comments are the text of docs/reference/rollouts.md.
const (
	VerdictUpgraded       Verdict = "upgraded"              // it has rebooted, runs the target with its schematic, and was running and ready three times in a row
	VerdictRolledBack     Verdict = "rolled back"           // it rebooted, but still runs the previous version
	VerdictNeverRebooted  Verdict = "never rebooted"        // it accepted the order to reboot, but did not reboot. With the legacy API, `--continue` also installs again
	VerdictInstaller      Verdict = "installer failed"      // the installer ended with an error; the message has its last lines
	VerdictUnanswered     Verdict = "installer unanswered"  // the call that installs broke off several times
	VerdictMaintenance    Verdict = "maintenance again"     // it booted into maintenance mode, without its config
	VerdictGone           Verdict = "gone"                  // it did not come back; the message has the power state from its BMC
	VerdictNotReady       Verdict = "not ready"             // it rebooted, but it or one of its static pods does not become ready
	VerdictWrongVersion   Verdict = "wrong version"         // it runs neither the previous version nor the target
	VerdictWrongSchematic Verdict = "wrong schematic"       // it runs the target with another schematic
	VerdictWrongCluster   Verdict = "wrong cluster"         // a node of another cluster answers at its address
	VerdictOtherMachine   Verdict = "other machine"         // another machine answers at its address, with another SMBIOS UUID
	VerdictCordon         Verdict = "cordon failed"         // Kubernetes did not accept the cordon
	VerdictDrain          Verdict = "drain failed"          // some pods were not evicted in time, or some volumes were not detached; the message names them. Nothing was installed
	VerdictUncordon       Verdict = "uncordon failed"       // it runs the target, but could not be uncordoned
	VerdictNetBoot        Verdict = "network boot failed"   // with `--method pxe`: it did not boot the target from the network
	VerdictComponent      Verdict = "component not up"      // a part of Kubernetes does not run in its new version in time, or the node refuses the change
	VerdictManifests      Verdict = "manifests not applied" // the nodes have their new Kubernetes or machine config, but the objects that Talos keeps in it are old
	VerdictRemoval        Verdict = "removal failed"        // a step of `provision remove` failed
	VerdictUndone         Verdict = "config undone"         // the node was not healthy with a machine config that it tried, or refused it; it is as it was
	VerdictStranded       Verdict = "config not undone"     // the node did not come back after the timer of a tried machine config
	VerdictConfig         Verdict = "config not applied"    // a machine config could not be kept or staged, or does not run after the reboot
	VerdictUnfit          Verdict = "cluster unfit"         // etcd or Kubernetes was not healthy in time, before or after the upgrade of the node
)

// remedy says what to do after a failure.
type remedy struct {
	hint string
	// resume is the state in which --continue resumes. Empty means the state that failed.
	resume State
}

// remedies are for every verdict that is a failure.
var remedies = map[Verdict]remedy{
	VerdictRolledBack:     {"the new version failed to boot, and Talos returned to the old one: look at the machine's console while it boots the new version; --continue installs it again", Drained},
	VerdictNeverRebooted:  {"something prevents the shutdown: look at the machine's console; --continue only reboots, and does not install again", Upgrading},
	VerdictInstaller:      {"the last lines of the installer say why; --continue installs again", Drained},
	VerdictUnanswered:     {"look at `talosctl logs machined` of the node; --continue installs again", Drained},
	VerdictMaintenance:    {"its config or its disk is lost: look at the machine's console, install it with `provision install --cluster NAME`, then use --continue", Verifying},
	VerdictGone:           {"look at the machine's console; if its firmware hangs, a power cycle helps, also with --bmc-rescue; --continue waits for it again", Rebooting},
	VerdictNotReady:       {"look at `talosctl get machinestatus` and `talosctl services` of the node; --continue waits for it again", Verifying},
	VerdictWrongVersion:   {"somebody else or an abandoned upgrade installed this version, or the node booted it from the network: look at its boot order; --continue installs again in an upgrade, and otherwise accepts it", Drained},
	VerdictWrongSchematic: {"the node got another image than the one that was ordered: look at the registry or its mirror; --continue installs again", Drained},
	VerdictWrongCluster:   {"another machine has taken its address, or somebody reinstalled it with other secrets; --continue looks again", Verifying},
	VerdictOtherMachine:   {"another machine has taken its address: look at DHCP and the inventory; --continue looks again", Verifying},
	VerdictCordon:         {"look at the Kubernetes API; --continue tries again", ""},
	VerdictDrain:          {"the named pods were not evicted in time, or the named volumes were not detached: look at the PodDisruptionBudgets of the pods, or at the driver of the volumes and `kubectl get volumeattachments`; --continue drains again", ""},
	VerdictUncordon:       {"it runs the new version, but is still cordoned; --continue uncordons it", ""},
	VerdictNetBoot:        {"its disk is unchanged, so a power cycle boots the previous version: look at the machine's console and the log of the boot services; --continue boots it from the network again", Drained},
	VerdictComponent:      {"look at `talosctl containers --kubernetes` and `talosctl logs kubelet` of the node; --continue tries again", ""},
	VerdictManifests:      {"the nodes have their change, but the objects that Talos keeps in Kubernetes are old: correct what the error names; `provision upgrade --continue`, or after a change of configs the next `provision config apply`, applies them again", ""},
	VerdictRemoval:        {"when that is fixed, run `provision remove` again", ""},
	VerdictUndone:         {"the node is as it was, and no further node gets the config: correct the patch, and apply it again", ""},
	VerdictStranded:       {"look at the machine's console; a power cycle boots the config that it has stored; --continue looks again", ""},
	VerdictConfig:         {"look at `provision config diff` and at `talosctl logs machined` of the node; --continue tries again", ""},
	VerdictUnfit:          {"make the cluster healthy first; --continue looks again", ""},
}

// failure is the error of a node whose upgrade failed.
type failure struct {
	verdict Verdict
	err     error
}

func (f *failure) Error() string { return fmt.Sprintf("%s: %v", f.verdict, f.err) }
func (f *failure) Unwrap() error { return f.err }

// Failure returns an error that ends the upgrade of a node with a verdict.
func Failure(verdict Verdict, format string, args ...any) error {
	return &failure{verdict: verdict, err: fmt.Errorf(format, args...)}
}

// rule says which verdict follows from what a node reports after its reboot.
type rule struct {
	verdict Verdict
	// conclusive is true if the verdict stays the same once it was seen a few times in a row. Other verdicts may
	// change by themselves.
	conclusive bool
	holds      func(r Record, seen talos.Running) bool
}

// rules are in order, and the first one that holds counts. They only look at the node. The answers of earlier calls
// do not matter (home-operations/tuppr#213).
var rules = []rule{
	{VerdictMaintenance, true, func(_ Record, s talos.Running) bool { return s.State == talos.Maintenance }},
	{VerdictWrongCluster, false, func(_ Record, s talos.Running) bool { return s.WrongPKI }},
	{VerdictGone, false, func(_ Record, s talos.Running) bool { return !s.Reached }},
	{VerdictOtherMachine, true, func(r Record, s talos.Running) bool {
		return r.UUID != "" && s.Facts.UUID != "" && !sameUUID(r.UUID, s.Facts.UUID)
	}},
	{VerdictNeverRebooted, false, func(r Record, s talos.Running) bool { return s.BootID != "" && s.BootID == r.BootID }},
	{VerdictNotReady, false, func(_ Record, s talos.Running) bool {
		return unready(s) != "" || s.Version == "" || s.BootID == "" || s.Err != nil
	}},
	{VerdictRolledBack, true, func(r Record, s talos.Running) bool {
		return sameVersion(s.Version, r.From) && r.From != r.Target
	}},
	{VerdictWrongVersion, true, func(r Record, s talos.Running) bool { return !sameVersion(s.Version, r.Target) }},
	{VerdictWrongSchematic, true, func(r Record, s talos.Running) bool { return s.Schematic != r.Schematic }},
	{VerdictUpgraded, true, func(Record, talos.Running) bool { return true }},
}

// judge returns the rule that holds for what a node reports. The last rule always holds.
func judge(r Record, seen talos.Running) rule {
	return rules[slices.IndexFunc(rules, func(j rule) bool { return j.holds(r, seen) })]
}

// sameUUID ignores the byte order, because a new version of Talos or of the firmware may report the other one.
func sameUUID(a, b string) bool {
	normal := identity.NormalizeUUID(a)
	return strings.EqualFold(a, b) || normal != "" && normal == identity.NormalizeUUID(b)
}

func sameVersion(text string, v Version) bool {
	parsed, err := ParseVersion(text)
	return err == nil && parsed == v
}

// booted says whether the node answers and has rebooted.
func booted(r Record, seen talos.Running) bool {
	return seen.Reached && seen.BootID != "" && seen.BootID != r.BootID
}

// unready says why a node that answers is not back at work, or returns "". Talos' own readiness is not enough for a
// control plane, whose API server may not have started.
func unready(seen talos.Running) string {
	switch {
	case seen.Stage != stageRunning || !seen.Ready:
		return strings.TrimSpace(fmt.Sprintf("its stage is %q and ready: %t %s", seen.Stage, seen.Ready, strings.Join(seen.Unmet, ", ")))
	case len(seen.UnreadyPods) > 0:
		return fmt.Sprintf("its static pods %v are not ready (see `talosctl get staticpodstatus`)", seen.UnreadyPods)
	}
	return ""
}
