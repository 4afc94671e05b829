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

// The verdicts.
const (
	VerdictUpgraded       Verdict = "upgraded"
	VerdictRolledBack     Verdict = "rolled back"
	VerdictNeverRebooted  Verdict = "never rebooted"
	VerdictInstaller      Verdict = "installer failed"
	VerdictUnanswered     Verdict = "installer unanswered"
	VerdictMaintenance    Verdict = "maintenance again"
	VerdictGone           Verdict = "gone"
	VerdictNotReady       Verdict = "not ready"
	VerdictWrongVersion   Verdict = "wrong version"
	VerdictWrongSchematic Verdict = "wrong schematic"
	VerdictWrongCluster   Verdict = "wrong cluster"
	VerdictOtherMachine   Verdict = "other machine"
	VerdictCordon         Verdict = "cordon failed"
	VerdictDrain          Verdict = "drain failed"
	VerdictUncordon       Verdict = "uncordon failed"
	VerdictNetBoot        Verdict = "network boot failed"
	VerdictComponent      Verdict = "component not up"
	VerdictManifests      Verdict = "manifests not applied"
	VerdictRemoval        Verdict = "removal failed"
	VerdictUnfit          Verdict = "cluster unfit"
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
	VerdictMaintenance:    {"its config or its disk is lost: look at the machine's console, install it with `provision --cluster NAME`, then use --continue", Verifying},
	VerdictGone:           {"look at the machine's console; if its firmware hangs, a power cycle helps, also with --bmc-rescue; --continue waits for it again", Rebooting},
	VerdictNotReady:       {"look at `talosctl get machinestatus` and `talosctl services` of the node; --continue waits for it again", Verifying},
	VerdictWrongVersion:   {"somebody else installed this version, or the node booted it from the network: look at its boot order; --continue installs again", Drained},
	VerdictWrongSchematic: {"the node got another image than the one that was ordered: look at the registry or its mirror; --continue installs again", Drained},
	VerdictWrongCluster:   {"another machine has taken its address, or somebody reinstalled it with other secrets; --continue looks again", Verifying},
	VerdictOtherMachine:   {"another machine has taken its address: look at DHCP and the inventory; --continue looks again", Verifying},
	VerdictCordon:         {"look at the Kubernetes API; --continue tries again", ""},
	VerdictDrain:          {"the named pods were not evicted in time, or the named volumes were not detached: look at the PodDisruptionBudgets of the pods, or at the driver of the volumes and `kubectl get volumeattachments`; --continue drains again", ""},
	VerdictUncordon:       {"it runs the new version, but is still cordoned; --continue uncordons it", ""},
	VerdictNetBoot:        {"its disk is unchanged, so a power cycle boots the previous version: look at the machine's console and the log of the boot services; --continue boots it from the network again", Drained},
	VerdictComponent:      {"look at `talosctl containers --kubernetes` and `talosctl logs kubelet` of the node; --continue tries again", ""},
	VerdictManifests:      {"every node runs the new version, but the objects that Talos keeps in Kubernetes are old; --continue applies them again", ""},
	VerdictRemoval:        {"when that is fixed, run `provision remove` again", ""},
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
		return s.Stage != stageRunning || !s.Ready || s.Version == "" || s.BootID == "" || s.Err != nil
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
