package rollout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Verdict is how the upgrade of a node ended. Verdicts are stable, so that programs can read them.
type Verdict string

// The verdicts. Their comments are the text of docs/reference/rollouts.md.
const (
	VerdictUpgraded       Verdict = "upgraded"              // it has rebooted, runs the target with its schematic, and was running and ready three times in a row
	VerdictRolledBack     Verdict = "rolled back"           // it rebooted, but still runs the previous version
	VerdictNeverRebooted  Verdict = "never rebooted"        // it accepted the reboot request, but did not reboot. With the legacy API, `resume` also installs if the node has not done so
	VerdictInstaller      Verdict = "installer failed"      // the installer exited with an error; the message has its last lines
	VerdictUnanswered     Verdict = "installer unanswered"  // the install call was interrupted several times
	VerdictUnbooted       Verdict = "unbooted installation" // it has installed another image without booting it, so an installer would delete the version that it runs
	VerdictMaintenance    Verdict = "maintenance again"     // it booted into maintenance mode, without its config
	VerdictGone           Verdict = "gone"                  // it did not come back; the message has what its BMC reports: the power state, the boot stage, a firmware update, faults and events
	VerdictNotReady       Verdict = "not ready"             // it rebooted, but it or one of its static pods does not become ready
	VerdictWrongVersion   Verdict = "wrong version"         // it runs neither the previous version nor the target
	VerdictWrongSchematic Verdict = "wrong schematic"       // it runs the target with another schematic
	VerdictIncomplete     Verdict = "incomplete image"      // it runs the target, but lacks an extension or a kernel argument that the plan has promised
	VerdictWrongCluster   Verdict = "wrong cluster"         // a node of another cluster responds at its address
	VerdictOtherMachine   Verdict = "other machine"         // another machine responds at its address, with another SMBIOS UUID
	VerdictCordon         Verdict = "cordon failed"         // Kubernetes did not accept the cordon
	VerdictDrain          Verdict = "drain failed"          // the drain made no progress for its timeout; the message names the pods that stay. Nothing was installed, and the node was uncordoned
	VerdictUncordon       Verdict = "uncordon failed"       // it runs the target, but could not be uncordoned
	VerdictNetBoot        Verdict = "network boot failed"   // with `--method pxe`: it did not boot the target from the network
	VerdictComponent      Verdict = "component not up"      // a Kubernetes component did not start at its new version before the timeout, or the node rejected the change
	VerdictRotation       Verdict = "pass not finished"     // a step of a rotation of secrets has failed, such as the restart of a pod or a check
	VerdictManifests      Verdict = "manifests not applied" // the nodes have their new Kubernetes or machine config, but the Talos bootstrap manifests are out of date
	VerdictRemoval        Verdict = "removal failed"        // a step of `provision remove` failed
	VerdictUndone         Verdict = "config undone"         // the node was not healthy with a machine config in try mode, or rejected it; it runs its previous config
	VerdictStranded       Verdict = "config not undone"     // the node did not come back after the try mode timeout
	VerdictConfig         Verdict = "config not applied"    // a machine config could not be confirmed or staged, or does not run after the reboot
	VerdictWipe           Verdict = "wipe failed"           // `provision wipe` could not wipe a disk, or Talos still finds something on it
	VerdictDefrag         Verdict = "defrag failed"         // an etcd member could not be defragmented, or NOSPACE could not be disarmed
	VerdictWorkloads      Verdict = "workload not ready"    // the node is healthy with its change, but a workload that had a Ready pod there has fewer than before; the message names the pod
	VerdictStorage        Verdict = "storage not recovered" // the node is healthy with its change, but replicated data is less redundant than before; the message names it
	VerdictUnfit          Verdict = "cluster unfit"         // etcd or Kubernetes did not become healthy within the timeout, before or after the node's change
)

// remedy says what to do after a failure.
type remedy struct {
	hint advice.Hint
	// resume is the state in which the turn resumes. Empty means the state that failed.
	resume lifecycle.State
}

// remedies are for every verdict that is a failure.
var remedies = map[Verdict]remedy{
	VerdictRolledBack:     {advice.Format("the new version failed to boot, and Talos rolled back to the old one: check the machine's console while it boots the new version; %s installs it again", finding.ResumeHint), lifecycle.Drained},
	VerdictNeverRebooted:  {advice.Format("something prevents the shutdown: check the machine's console; %s only reboots, and does not install again; if the shutdown hangs again, %s power cycles it", finding.ResumeHint, advice.Resume.OnCluster("--bmc-rescue")), lifecycle.Upgrading},
	VerdictInstaller:      {advice.Format("the last lines of the installer say why; %s installs again", finding.ResumeHint), lifecycle.Drained},
	VerdictUnanswered:     {advice.Format("check %s; %s only installs again if the node has not installed the target", advice.Talosctl("logs", "machined"), finding.ResumeHint), lifecycle.Drained},
	VerdictUnbooted:       {advice.Format("run the `talosctl` command that the failure names; %s then installs the target", finding.ResumeHint), lifecycle.Drained},
	VerdictMaintenance:    {advice.Format("its config or its disk is lost: check the machine's console, install it with %s, then run %s", advice.Install.OnCluster(), finding.ResumeHint), lifecycle.Verifying},
	VerdictGone:           {advice.Format("check the machine's console; if its firmware hangs, a power cycle helps, also with --bmc-rescue; %s waits for it again", finding.ResumeHint), lifecycle.Rebooting},
	VerdictNotReady:       {advice.Format("check %s and %s; %s waits for it again", advice.Talosctl("get", "machinestatus"), advice.Talosctl("services"), finding.ResumeHint), lifecycle.Verifying},
	VerdictWrongVersion:   {advice.Format("someone else or an abandoned upgrade installed this version, or the node booted it from the network: check its boot order; %s installs again in an upgrade, and otherwise accepts it", finding.ResumeHint), lifecycle.Drained},
	VerdictWrongSchematic: {advice.Format("the node got a different image from the one requested: check the registry or its mirror; %s installs again", finding.ResumeHint), lifecycle.Drained},
	VerdictIncomplete:     {advice.Format("check %s and %s, and correct the schematic; %s accepts it, also for the other nodes", advice.Talosctl("get", "extensions"), advice.Talosctl("get", "cmdline"), finding.ResumeHint), lifecycle.Verifying},
	VerdictWrongCluster:   {advice.Format("another machine has taken its address, or someone reinstalled it with other secrets; %s checks again", finding.ResumeHint), lifecycle.Verifying},
	VerdictOtherMachine:   {advice.Format("another machine has taken its address: check DHCP and the inventory; %s checks again", finding.ResumeHint), lifecycle.Verifying},
	VerdictCordon:         {advice.Format("check the Kubernetes API; %s retries", finding.ResumeHint), ""},
	VerdictDrain:          {advice.Format("the error says what keeps each pod or volume on the node; when that has changed, %s drains again", finding.ResumeHint), ""},
	VerdictUncordon:       {advice.Format("it is still cordoned; %s finishes its turn, and uncordons it", finding.ResumeHint), ""},
	VerdictNetBoot:        {advice.Format("its disk is unchanged, so a power cycle boots the previous version: check the machine's console and the log of the boot services; %s boots it from the network again", finding.ResumeHint), lifecycle.Drained},
	VerdictComponent:      {advice.Format("check %s and %s; %s retries", advice.Talosctl("containers", "--kubernetes"), advice.Talosctl("logs", "kubelet"), finding.ResumeHint), ""},
	VerdictManifests:      {manifestsHint(finding.ResumeHint), ""},
	VerdictRotation:       {advice.Format("fix the reported error; %s continues the rotation, and its --keep-pods leaves the restart of pods to you", advice.Rotate.OnCluster()), ""},
	VerdictRemoval:        {advice.Format("when that is fixed, %s continues the removal", finding.ResumeHint), ""},
	VerdictUndone:         {advice.Format("the node runs its previous config, and no further node gets the config: fix the patch; %s tries the same config again", finding.ResumeHint), ""},
	VerdictStranded:       {advice.Format("check the machine's console; a power cycle boots the config that it has stored; %s checks again", finding.ResumeHint), ""},
	VerdictConfig:         {advice.Format("check %s and %s; %s retries", advice.ConfigDiff.OnNode(), advice.Talosctl("logs", "machined"), finding.ResumeHint), ""},
	VerdictWipe:           {advice.Format("when that is fixed, %s continues the wipe", finding.ResumeHint), ""},
	VerdictDefrag:         {advice.Format("check %s and %s, and run %s again", advice.Talosctl("etcd", "status"), advice.Talosctl("logs", "etcd"), advice.Defrag.OnCluster()), ""},
	VerdictWorkloads:      {advice.Format("once the workload is fixed or accepted, %s continues without rebooting this node again", finding.ResumeHint), ""},
	VerdictStorage:        {advice.Format("repair the storage; %s waits for it again, and does not reboot this node again; to go on with fewer copies, run %s", finding.ResumeHint, advice.Resume.OnCluster("--accept-degraded-storage")), ""},
	VerdictUnfit:          {advice.Format("make the cluster healthy first; %s checks again", finding.ResumeHint), ""},
}

func manifestsHint(retry advice.Hint) advice.Hint {
	return advice.Format("the nodes have their change, but the Talos bootstrap manifests are out of date: fix the reported error; "+
		"%s retries them; add --manifests skip to finish without them", retry)
}

// failure is the error of a node whose upgrade failed.
type failure struct {
	verdict Verdict
	err     error
	hint    advice.Hint // replaces that of the verdict
}

func (f *failure) Error() string { return fmt.Sprintf("%s: %v", f.verdict, f.err) }
func (f *failure) Unwrap() error { return f.err }

// Advise implements advice.Adviser, for the reference.
func (f *failure) Advise(s advice.Subject) string { return f.chooseHint(Record{}).For(s) }

func (f *failure) chooseHint(r Record) advice.Hint {
	switch {
	case f.hint != nil:
		return f.hint
	case f.verdict == VerdictMaintenance && r.Fallback != "":
		return advice.Format("%s; if its disk is there and only its config is lost, install it with %s, then run %s", advice.Text(r.fallback().Remedy(true)), advice.Install.OnCluster(), finding.ResumeHint)
	case f.verdict == VerdictNetBoot && r.Recovers:
		return advice.Format("its disk is unchanged: check the machine's console and the log of the boot services; %s boots it from the network again; or, %s", finding.ResumeHint, advice.Text(r.fallback().Remedy(false)))
	case f.verdict == VerdictManifests && r.Config != "": // that job has ended
		return manifestsHint(advice.ConfigApply.OnCluster())
	}
	return remedies[f.verdict].hint
}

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
	{VerdictOtherMachine, true, Record.isOtherMachine},
	{VerdictNeverRebooted, false, func(r Record, s talos.Running) bool { return s.BootID != "" && s.BootID == r.BootID }},
	{VerdictRolledBack, true, func(r Record, s talos.Running) bool { return r.runsOldVersion(s) && r.hasFailedToInstall() }},
	{VerdictRolledBack, false, func(r Record, s talos.Running) bool { // a staged upgrade boots it once more, to install
		return r.runsOldVersion(s) && r.unready(s) != ""
	}},
	{VerdictNotReady, false, func(r Record, s talos.Running) bool {
		return r.unready(s) != "" || s.Version == "" || s.BootID == "" || s.Err != nil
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

// runsOldVersion reports whether a node has rebooted into the version that its turn was to replace.
func (r Record) runsOldVersion(seen talos.Running) bool {
	return booted(r, seen) && r.From != r.Target && sameVersion(seen.Version, r.From)
}

// hasFailedToInstall reports whether the node has told of the failure of its own upgrade.
func (r Record) hasFailedToInstall() bool {
	return r.API == talos.Legacy && !r.Staged && len(r.Lines) > 0
}

// sameUUID ignores the byte order, because a new version of Talos or of the firmware may report the other one.
func sameUUID(a, b string) bool {
	normal := identity.NormalizeUUID(a)
	return strings.EqualFold(a, b) || normal != "" && normal == identity.NormalizeUUID(b)
}

func sameVersion(text string, v release.Version) bool {
	parsed, err := release.ParseVersion(text)
	return err == nil && parsed == v
}

// booted says whether the node answers and has rebooted.
func booted(r Record, seen talos.Running) bool {
	return seen.Reached && seen.BootID != "" && seen.BootID != r.BootID
}

// unready says why a node that responds is not back at work, or returns "". Kubernetes cannot work while etcd is full.
func (r Record) unready(seen talos.Running) string {
	if r.Relieves {
		return verdict.EtcdDown(seen)
	}
	return verdict.Unready(seen)
}
