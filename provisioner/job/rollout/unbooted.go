package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Talos' installer keeps the boot entry that is the default, and deletes the other one. After one installation, the other
// one is the version that runs, and the only one that a failed boot can roll back to. So a node gets at most one
// installation between two boots.

// foreignImage stands for the image of an installer that somebody else has started.
const foreignImage = "an unknown image"

// orderNotes has the last order to install for each host.
type orderNotes map[string]record.InstallOrder

// find returns the note of a node's boot. That may be under another host, because a lease can change without a reboot.
func (notes orderNotes) find(host, bootID string) record.InstallOrder {
	if notes[host].BootID == bootID {
		return notes[host]
	}

	for _, note := range notes {
		if note.BootID == bootID && note.Image != "" {
			return note
		}
	}

	return record.InstallOrder{}
}

// installOrders returns no notes if the store keeps none.
func (r *Runner) installOrders(ctx context.Context) (orderNotes, error) {
	notes, err := r.o.Store.InstallOrders(ctx)
	if err != nil {
		return nil, &lifecycle.StoreError{Err: err}
	}
	return notes, nil
}

// noteOrder stores the image that the node may have installed in a boot, or "" for none.
func (n *node) noteOrder(ctx context.Context, bootID, image string) error {
	if err := n.r.o.Store.NoteInstallOrder(context.WithoutCancel(ctx), record.InstallOrder{Host: n.record.Host, BootID: bootID, Image: image}); err != nil {
		return &lifecycle.StoreError{Err: err}
	}
	n.ordered = image
	return nil
}

// orderedIn returns the image that a node may have installed in a boot, or "". Released versions wrote no note, so then
// the record says it.
func orderedIn(bootID string, note record.InstallOrder, r Record) string {
	switch {
	case bootID == "":
	case note.BootID == bootID:
		return note.Image
	case r.BootID == bootID && cmp.Or(r.FailedStep, r.Step) == string(stepInstalling) && r.Verdict != VerdictInstaller:
		return r.Image
	}
	return ""
}

// nextBoot is what is known about the system that a node boots next.
type nextBoot struct {
	// unbooted is the default boot entry, if that is not the one that runs. unknown is true if the node does not show
	// whether it has one, as with GRUB.
	unbooted string
	unknown  bool
	// ordered is the image that the node may have installed in this boot.
	ordered string
	// isSuspect means that ordered is an earlier upgrade, from which the node has not come back by itself.
	isSuspect bool
}

// orSuspect treats a default entry that may be a failed upgrade like an installation in this boot. image may be "".
func (b nextBoot) orSuspect(image string) nextBoot {
	if image != "" && b.ordered == "" {
		b.ordered = image
		b.isSuspect = true
	}

	return b
}

// nextBootOf compares the entry that a node has booted with the one that it boots next.
func nextBootOf(seen talos.Running, d talos.Details, ordered string) nextBoot {
	unbooted, unknown := verdict.FindUnbooted(seen.Version, d)
	return nextBoot{unbooted: unbooted, unknown: unknown, ordered: ordered}
}

// entryVersion reads the name of a UKI.
func entryVersion(entry string) (release.Version, bool) {
	tag, isTalos := verdict.EntryTag(entry)
	v, _ := release.ParseVersion(tag) // another tag is no version that a node runs, or that is a target
	return v, isTalos
}

// needsOnlyReboot reports whether an image is installed, or may be. The name of an entry has no schematic, so only our own
// order proves that it is this image.
func (b nextBoot) needsOnlyReboot(image string, target release.Version) bool {
	v, _ := entryVersion(b.unbooted)
	return b.ordered == image && (b.unknown || b.unbooted != "" && v == target)
}

func adviseResume(cluster string) string { return "run " + advice.Resume.Of(cluster).Inline() }

// refusal returns the reason why a node can neither install an image nor just reboot into it. then says how to go on after the remedy.
func (b nextBoot) refusal(cluster, node, host, image string, target release.Version, then string) (f finding.Finding, refused bool) {
	const harm = "another installation would delete the version that it runs"
	switch {
	case b.needsOnlyReboot(image, target):
		return f, false
	case b.unbooted != "":
		f = finding.Find(finding.CodeUnbooted, node, "it has installed %s without booting it, and that is not known to be %s; %s", b.unbooted, image, harm)
		f.Hint = finding.DiscardHint.For(advice.Subject{Host: host})
	case b.isSuspect:
		f = finding.Find(finding.CodeUnbooted, node, "its default boot entry may still be %s, from which it has not come back; %s", b.ordered, harm)
		f.Hint = verdict.SuspectHint.For(advice.Subject{Cluster: cluster, Node: node, Host: host})
	case b.unknown && b.ordered != "":
		f = finding.Find(finding.CodeUnbooted, node, "it may have installed %s without booting it; %s", b.ordered, harm)
		// If nothing was installed, a rollback would boot an older version.
		f.Hint = finding.BootHint.For(advice.Subject{Host: host})
	default:
		return f, false
	}
	f.Hint += "; then " + then
	return f, true
}

func (m Machine) nextBoot() nextBoot {
	return nextBootOf(m.Running, m.Details, orderedIn(m.Running.BootID, m.orderNote, m.Last)).orSuspect(verdict.FindSuspectDefault(m.Boot, m.Running))
}

// checkUnbooted holds a node whose running version an installer would delete.
func checkUnbooted(p planner, m Machine, n *PlanNode) []finding.Finding {
	if len(n.Stops) == 0 {
		return noteUnbooted(p, m, n)
	}
	return m.installFindings(p.Cluster, n.Image, n.next())
}

// noteUnbooted says that a node on which nothing is installed will still boot another system.
func noteUnbooted(_ planner, m Machine, _ *PlanNode) []finding.Finding {
	var f finding.Finding

	switch b := m.nextBoot(); {
	case b.unbooted != "":
		f = finding.Find(finding.CodeUnbooted, m.Name, "it has installed %s, and starts that at its next reboot", b.unbooted)
		f.Hint = finding.DiscardHint.For(advice.Subject{Host: m.Host})
	case b.isSuspect:
		f = finding.Find(finding.CodeUnbooted, m.Name, "its next reboot may start %s, from which it has not come back before", b.ordered)
		f.Hint = verdict.RollbackHint.For(advice.Subject{Host: m.Host})
	default:
		return nil
	}

	f.Blocks = finding.ScopeNote

	return []finding.Finding{f}
}

// resumeFindings are those of a task that resumes before or in its installation. It comes first, so a refusal blocks the run.
func (p planner) resumeFindings(m Machine) []finding.Finding {
	early := slices.Contains([]lifecycle.State{lifecycle.Gated, lifecycle.Cordoned, lifecycle.Drained}, cmp.Or(m.Last.FailedIn, m.Last.State))
	if !early || m.Last.NetBooted || p.Software.kind().Version != kinds.TalosVersion {
		return nil
	}
	found := m.installFindings(p.Cluster, m.Last.Image, m.Last.Target)
	if len(blocking(found, finding.ScopeNode)) > 0 {
		found[0].Blocks = finding.ScopeRun
	}
	return found
}

// installFindings returns at most one finding.
func (m Machine) installFindings(cluster, image string, target release.Version) []finding.Finding {
	if !m.Running.Reached || m.DetailsErr != nil {
		return nil
	}
	b := m.nextBoot()
	f, refused := b.refusal(cluster, m.Name, m.Host, image, target, finding.RepeatHint)
	switch {
	case refused:
	case b.needsOnlyReboot(image, target):
		f = finding.Finding{Code: finding.CodeUnbooted, Blocks: finding.ScopeNote, Node: m.Name, Text: b.describeReboot(target)}
	case m.Details.DefaultEntryUnreadable:
		f = finding.Finding{
			Code: finding.CodeUnbooted, Blocks: finding.ScopeNote, Node: m.Name, Hint: "if somebody has upgraded it without a reboot, reboot it first",
			Text: "it does not report its default boot entry, so only the installations of provision are known",
		}
	default:
		return nil
	}
	return []finding.Finding{f}
}

// describeReboot says why a node gets no installer.
func (b nextBoot) describeReboot(target release.Version) string {
	if b.unknown {
		return fmt.Sprintf("it may have installed %s already, so it is rebooted first, and only installs if it does not run that then", target)
	}
	return fmt.Sprintf("it has installed %s already, so it is only rebooted", b.unbooted)
}
