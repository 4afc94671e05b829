package cli

import (
	"fmt"
	"io"
	"path"
	"regexp"
)

// trouble is a problem of one or more nodes, in words for a person.
type trouble struct {
	nodes        []string
	reason, hint string
}

// whose returns the names of the nodes. Several names are counted and shortened.
func (t trouble) whose() string {
	if len(t.nodes) == 1 {
		return t.nodes[0]
	}
	return fmt.Sprintf("%d nodes, %s", len(t.nodes), foldNames(t.nodes))
}

func printTroubles(w io.Writer, troubles []trouble) {
	for _, t := range troubles {
		say(w, "\n%s: %s\n  -> %s\n", t.whose(), indented(t.reason), t.hint)
	}
}

// gather puts the same troubles of several nodes together, such as a variable that is not set. If the
// texts differ only in the addresses and names of the nodes, it leaves these out.
func gather(all []trouble) []trouble {
	var gathered, first []trouble
	at := map[[2]string]int{}
	for _, t := range all {
		common := [2]string{withoutOwn(t.reason, t.nodes[0]), withoutOwn(t.hint, t.nodes[0])}
		i, known := at[common]
		if !known {
			at[common] = len(gathered)
			gathered, first = append(gathered, t), append(first, t)
			continue
		}
		g := &gathered[i]
		if t.reason != first[i].reason {
			g.reason = common[0]
		}
		if t.hint != first[i].hint {
			g.hint = sharedHint(first[i].hint, g.nodes[0])
		}
		g.nodes = append(g.nodes, t.nodes...)
	}
	return gathered
}

// sharedHint returns the hint of one node as that of several. It stays whole, as an example, so that its commands work.
func sharedHint(hint, name string) string {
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
