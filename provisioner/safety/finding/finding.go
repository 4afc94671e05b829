// Package finding has the reasons for which a job refuses to change a node or a cluster, each with its code and its remedy.
package finding

import (
	"fmt"
	"maps"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
)

// Code names a reason not to upgrade. Codes are stable, so that programs can read them.
type Code string

// Scope says what a reason prevents.
type Scope string

// The scopes.
const (
	ScopeRun  Scope = "run"  // the whole run does not begin
	ScopeNode Scope = "node" // this node is held, and the others are upgraded
	ScopeNote Scope = "note" // nothing is prevented
)

// Finding is a reason that applies to a cluster or a node.
type Finding struct {
	Code   Code  `json:"code"`
	Blocks Scope `json:"blocks"`
	// Node names the node. It is empty if the finding concerns the whole cluster.
	Node string `json:"node,omitempty"`
	// Text is what was found, and Hint what a person can do.
	Text string `json:"text"`
	Hint string `json:"hint,omitempty"`
}

// String formats the finding for people.
func (f Finding) String() string {
	blocks := map[Scope]string{ScopeRun: "refused", ScopeNode: "held", ScopeNote: "note"}
	text := f.Text
	if f.Node != "" {
		text = f.Node + ": " + text
	}
	text = fmt.Sprintf("%s (%s): %s", blocks[f.Blocks], f.Code, text)
	if f.Hint != "" {
		text += "\n  -> " + f.Hint
	}
	return text
}

// Find makes a finding. Its scope and hint follow from the code.
func Find(code Code, node, format string, args ...any) Finding {
	r := reasons[code]
	return Finding{Code: code, Blocks: r.blocks, Node: node, Text: fmt.Sprintf(format, args...), Hint: r.hint.For(advice.Subject{Node: node})}
}

// About gives a finding the usual hint of its code for a cluster, which Find does not know. A more specific hint stays.
func (f Finding) About(cluster, host string) Finding {
	usual := reasons[f.Code].hint
	if f.Hint == usual.For(advice.Subject{Node: f.Node}) {
		f.Hint = usual.For(advice.Subject{Cluster: cluster, Node: f.Node, Host: host})
	}
	return f
}

// Codes returns all codes, sorted.
func Codes() []Code { return slices.Sorted(maps.Keys(reasons)) }
