package session

import (
	"fmt"
	"io"
	"path"
	"regexp"
)

// Trouble is a problem of one or more nodes, in words for a person.
type Trouble struct {
	Nodes        []string
	Reason, Hint string
}

// Whose returns the names of the nodes. Several names are counted and shortened.
func (t Trouble) Whose() string {
	if len(t.Nodes) == 1 {
		return t.Nodes[0]
	}
	return fmt.Sprintf("%d nodes, %s", len(t.Nodes), FoldNames(t.Nodes))
}

// PrintTroubles writes a paragraph for each trouble: whom it affects, its reason, and its remedy.
func PrintTroubles(w io.Writer, troubles []Trouble) {
	for _, t := range troubles {
		Say(w, "\n%s: %s\n  -> %s\n", t.Whose(), indented(t.Reason), t.Hint)
	}
}

// Gather puts the same troubles of several nodes together, such as a variable that is not set. If the
// texts differ only in the addresses and names of the nodes, it leaves these out.
func Gather(all []Trouble) []Trouble {
	var gathered, first []Trouble
	at := map[[2]string]int{}
	for _, t := range all {
		common := [2]string{withoutOwn(t.Reason, t.Nodes[0]), withoutOwn(t.Hint, t.Nodes[0])}
		i, known := at[common]
		if !known {
			at[common] = len(gathered)
			gathered, first = append(gathered, t), append(first, t)
			continue
		}
		g := &gathered[i]
		if t.Reason != first[i].Reason {
			g.Reason = common[0]
		}
		if t.Hint != first[i].Hint {
			g.Hint = SharedHint(first[i].Hint, g.Nodes[0])
		}
		g.Nodes = append(g.Nodes, t.Nodes...)
	}
	return gathered
}

// SharedHint returns the hint of one node as that of several. It stays whole, as an example, so that its commands work.
func SharedHint(hint, name string) string {
	if withoutOwn(hint, name) == hint {
		return hint
	}
	return "for " + name + ", and likewise for the others: " + hint
}

// ownFacts matches what differs between machines with the same trouble: addresses and durations.
var ownFacts = regexp.MustCompile(`https?://[^\s,;"']*[^\s,;"':.]|\b\d{1,3}(\.\d{1,3}){3}(:\d+)?\b|\b([0-9a-f]{2}:){5}[0-9a-f]{2}\b|\b(\d+h)?(\d+m)?\d+(\.\d+)?m?s\b`)

// withoutOwn returns the text without what only the named node has.
func withoutOwn(text, name string) string {
	if name == "" { // it is about the whole cluster
		return text
	}
	named := regexp.MustCompile(`\b` + regexp.QuoteMeta(path.Base(name)) + `\b`) // the name may be CLUSTER/NODE
	return ownFacts.ReplaceAllLiteralString(named.ReplaceAllLiteralString(text, "NODE"), "…")
}
