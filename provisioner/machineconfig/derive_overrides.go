package machineconfig

import (
	"slices"

	"github.com/talos-provision/provision/inventory"
)

// Override is a value or a deletion in a patch that another patch undoes. It has no value, because any may be secret (I9).
type Override struct {
	// Paths begin in the folder that contains the inventory. Line and ByLine are 0 if they are not known.
	File string `json:"file"`
	Line int    `json:"line,omitempty"`
	Key  string `json:"key"`
	// By is the patch that wins, and How is "overrides it", "deletes it" or the like.
	By     string `json:"by"`
	ByLine int    `json:"byLine,omitempty"`
	How    string `json:"how"`
}

// OverriddenBy returns what the last patches of a node take from the earlier ones. files are their paths, as for Preview.
func (c Config) OverriddenBy(n inventory.Node, files []string) (all []Override) {
	r := c.of().recipe
	if r == nil {
		return nil
	}
	documents, _ := documentsOf(c.Data()) // Parse has accepted them
	l := c.layering(n, r.parts, documents)
	isLast := func(p part) bool { return slices.Contains(files, p.file) }
	first := slices.IndexFunc(l.patches, isLast)
	for i, p := range l.patches[:max(0, first)] {
		add := func(s statement, w winner, lost bool) {
			if lost && isLast(w.part) {
				line, _ := origin{p, entry{line: s.line}}.position()
				if w.protected || w.refill != nil { // the text that was merged has other lines than the file
					w.line = 0
				}
				all = append(all, Override{r.nameOf(p, 0), line, l.keyOf(p, s), r.nameOf(w.part, 0), w.line, w.how})
			}
		}
		for _, s := range l.said[i].sets {
			w, lost := l.loss(i, s)
			if !lost {
				w, lost = l.repeater(i, s)
			}
			add(s, w, lost)
		}
		for _, s := range l.said[i].deletes {
			w, lost := l.restorer(i, s)
			add(s, w, lost)
		}
	}
	return slices.Compact(all)
}

// repeater returns the later patch that deletes the list of a statement, although the config has its value. Adoption does
// that to give a list the order that runs.
func (l layering) repeater(i int, s statement) (w winner, found bool) {
	if !s.listed {
		return w, false
	}
	w, found = l.lastWord(i+1, true, func(other statement) bool { return other.covers(s) })
	if !found || w.how != deletesIt {
		return w, false
	}
	w.how = "replaces the list to keep its order, so an edit has no effect until you reorder configPatches and delete that copy"
	return w, true
}

// restorer returns the first later patch that sets what a statement deletes.
func (l layering) restorer(i int, s statement) (w winner, found bool) {
	for ; i < len(l.said); i++ {
		if j := slices.IndexFunc(l.said[i].sets, s.covers); j >= 0 {
			return winner{l.patches[i], l.said[i].sets[j], "sets it again"}, true
		}
	}
	return w, false
}
