package derive

import (
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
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
func OverriddenBy(c machineconfig.Config, n inventory.Node, files []string) (all []Override) {
	r := c.Of().Recipe
	if r == nil {
		return nil
	}
	documents, _ := machineconfig.DocumentsOf(c.Data()) // Parse has accepted them
	l := c.Layering(n, r.Parts, documents)
	isLast := func(p machineconfig.Part) bool { return slices.Contains(files, p.File) }
	first := slices.IndexFunc(l.Patches, isLast)
	for i, p := range l.Patches[:max(0, first)] {
		add := func(s machineconfig.Statement, w machineconfig.Winner, lost bool) {
			if lost && isLast(w.Part) {
				line, _ := machineconfig.Origin{Part: p, Entry: machineconfig.Entry{Line: s.Line}}.Position()
				if w.Protected || w.Refill != nil { // the text that was merged has other lines than the file
					w.Line = 0
				}
				all = append(all, Override{r.NameOf(p, 0), line, l.KeyOf(p, s), r.NameOf(w.Part, 0), w.Line, w.How})
			}
		}
		for _, s := range l.Said[i].Sets {
			w, lost := l.Loss(i, s)
			if !lost {
				w, lost = repeater(l, i, s)
			}
			add(s, w, lost)
		}
		for _, s := range l.Said[i].Deletes {
			w, lost := restorer(l, i, s)
			add(s, w, lost)
		}
	}
	return slices.Compact(all)
}

// repeater returns the later patch that deletes the list of a statement, although the config has its value. Adoption does
// that to give a list the order that runs.
func repeater(l machineconfig.Layering, i int, s machineconfig.Statement) (w machineconfig.Winner, found bool) {
	if !s.Listed {
		return w, false
	}
	w, found = l.LastWord(i+1, true, func(other machineconfig.Statement) bool { return other.Covers(s) })
	if !found || w.How != machineconfig.DeletesIt {
		return w, false
	}
	w.How = "replaces the list to keep its order, so an edit has no effect until you reorder configPatches and delete that copy"
	return w, true
}

// restorer returns the first later patch that sets what a statement deletes.
func restorer(l machineconfig.Layering, i int, s machineconfig.Statement) (w machineconfig.Winner, found bool) {
	for ; i < len(l.Said); i++ {
		if j := slices.IndexFunc(l.Said[i].Sets, s.Covers); j >= 0 {
			return machineconfig.Winner{Part: l.Patches[i], Statement: l.Said[i].Sets[j], How: "sets it again"}, true
		}
	}
	return w, false
}
