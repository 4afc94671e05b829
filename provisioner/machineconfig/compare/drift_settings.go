package compare

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// changesTo returns the settings that differ from those of the running config, except for the installer.
func (c comparison) changesTo(form effective.Form) []effective.Change {
	return slices.DeleteFunc(effective.Diff(c.before.Form, form), func(change effective.Change) bool {
		return machineconfig.Within(machineconfig.InstallerImages, machineconfig.Place{Kind: change.Kind, Path: change.Path})
	})
}

// editedKey is a difference between the texts of two configs, with the settings that it may decide.
type editedKey struct {
	difference
	settings []effective.Place
	// verdict is that of the settings that it changes, or nil.
	verdict *verdict
	// explained is true if a key has been named for it, and staged if it must wait for a reboot.
	explained, staged bool
}

func newEditedKey(d difference) *editedKey {
	written := effective.Place{Kind: d.Kind, Name: d.name, Path: d.Path}
	return &editedKey{difference: d, settings: append(effective.Settings(written), written)}
}

func (e *editedKey) decides(c effective.Change) bool {
	return slices.ContainsFunc(e.settings, func(p effective.Place) bool { return p.Overlaps(c) })
}

// spells reports whether the edit shows a change that it decides. A whole document may only imply it.
func (e *editedKey) spells(c effective.Change) bool {
	if isLinkKind(e.Kind) && !e.decides(c) { // it may have another name for the link, but does not show that other NICs lose DHCP
		return e.Kind == c.Kind && (len(c.Path) > 0 || len(e.Path) == 0 && (e.after == nil) == (c.After == nil))
	}
	if e.Kind == machineconfig.MainKind || e.Kind != c.Kind || len(e.Path) >= len(c.Path) || effective.SameSection(e.Kind, c.Kind) {
		return true
	}
	below := c.Path[len(e.Path):]
	return machineconfig.Find(e.before, below...) != nil || machineconfig.Find(e.after, below...) != nil
}

func isLinkKind(kind string) bool { return effective.SameSection(kind, "LinkConfig") }

// touchesLinks reports whether Talos may set links up again for the edit. It does so even for another name of the same link.
func (e *editedKey) touchesLinks() bool {
	return slices.ContainsFunc(e.settings, func(p effective.Place) bool { return isLinkKind(p.Kind) })
}

// movesTo reports whether a setting may go from one edit to another. A list may lose or gain some of its items.
func (e *editedKey) movesTo(other *editedKey) bool {
	return (e.after == nil || len(machineconfig.Items(e.before)) > 0) && (other.before == nil || len(machineconfig.Items(other.after)) > 0)
}

// movingKinds returns the kinds of documents whose settings come from the v1alpha1 document, or go there.
func movingKinds(edits []*editedKey) map[string]bool {
	moving := map[string]bool{}
	for _, legacy := range edits {
		for _, other := range edits {
			if legacy.Kind == machineconfig.MainKind && other.Kind != machineconfig.MainKind && legacy.decides(effective.Change{Kind: other.Kind}) {
				moving[other.Kind] = moving[other.Kind] || legacy.movesTo(other) || other.movesTo(legacy)
			}
		}
	}
	return moving
}

// explanation says what the differences between two texts mean.
type explanation struct {
	// found are the keys to name, each with its verdict.
	found    []difference
	verdicts []verdict
	// moved is the number of settings that only move.
	moved int
	// movesLinks is true if some of them belong to links.
	movesLinks bool
	// staged are the differences that must wait for a reboot, and live the changes that need not.
	staged []difference
	live   []effective.Change
}

func (x *explanation) add(d difference, v verdict) {
	x.found, x.verdicts = append(x.found, d), append(x.verdicts, v)
}

func (x *explanation) hasDocument(id machineconfig.DocumentID) bool {
	return slices.ContainsFunc(x.found, func(d difference) bool { return d.id() == id })
}

// explain names each changed setting by the key that was edited for it. One that moves as well, or that neither config
// spells out, is named by its place in the documents.
func (c comparison) explain(written []difference, changes []effective.Change) (x explanation) {
	edits := make([]*editedKey, 0, len(written))
	for _, d := range written {
		edits = append(edits, newEditedKey(d))
	}
	moving := movingKinds(edits)
	x.movesLinks = slices.ContainsFunc(edits, func(e *editedKey) bool { return moving[e.Kind] && e.touchesLinks() })
	var implied explanation
	for _, change := range changes {
		d := difference{Place: machineconfig.Place{Kind: change.Kind, Path: change.Path}, name: change.Name, before: change.Before, after: change.After, implied: true}
		v := c.verdictOf(d)
		if v.staged == nil {
			x.live = append(x.live, change)
		}
		if !attribute(edits, change, v, moving[change.Kind] || x.movesLinks && isLinkKind(change.Kind)) {
			implied.add(d, v)
		}
	}
	isMove := slices.ContainsFunc(edits, func(e *editedKey) bool { return moving[e.Kind] })
	moved := map[bool]int{}
	for _, e := range edits {
		c.judgeSpelling(e)
		switch {
		case e.verdict != nil:
			x.add(e.difference, *e.verdict)
		case e.touchesLinks() && !x.movesLinks:
			x.add(e.difference, c.verdictOf(e.difference))
		case !isMove && e.after == nil && implied.hasDocument(e.id()): // a default takes its place, and its removal would contradict what follows
		case !isMove: // it states a default, or the node ignores it
			x.add(e.difference, verdict{effect: EffectNow})
		case !e.explained:
			moved[e.Kind == machineconfig.MainKind]++
		}
		if e.staged {
			x.staged = append(x.staged, e.difference)
		}
	}
	x.found, x.verdicts, x.moved = append(x.found, implied.found...), append(x.verdicts, implied.verdicts...), max(moved[false], moved[true])
	return x
}

// judgeSpelling stages a key that the node does not let change at all. One that waits for a reboot anyway needs no version.
func (c comparison) judgeSpelling(e *editedKey) {
	if e.verdict != nil && e.verdict.staged != nil {
		return
	}
	if v := c.verdictOfWritten(e.difference); v.staged != nil {
		e.verdict, e.staged = e.verdict.with(v), true
	}
}

// attribute gives the verdict on a change to the edits that cause it. It reports whether one of them shows the change.
func attribute(edits []*editedKey, change effective.Change, v verdict, moves bool) (shown bool) {
	causes := func(e *editedKey) bool { return e.decides(change) }
	if !slices.ContainsFunc(edits, causes) {
		causes = func(e *editedKey) bool { return effective.SameSection(e.Kind, change.Kind) }
	}
	for _, e := range edits {
		if v.staged != nil && (causes(e) || e.decides(effective.Change{Kind: change.Kind, Name: change.Name, Path: v.staged.Path})) {
			e.staged = true
		}
		if !causes(e) {
			continue
		}
		if e.explained = true; !moves && e.spells(change) {
			e.verdict, shown = e.verdict.with(v), true
		}
	}
	return shown
}
