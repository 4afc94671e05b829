package board

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Node is what a board shows of a node.
type Node struct {
	Cluster, Name string
	State         string
	// Goal is the state in which the node's part of a run has ended, or "" if it is unknown.
	Goal string
	// Since is when the node entered State. It is zero if that is unknown.
	Since time.Time
	// Attempts counts the power cycles of the run.
	Attempts                    int
	Message, Error, Hint, Cause string
	// Held says who holds the node and why. It is "" if nobody holds it.
	Held string
	// Usual says how long machines of this model usually stay in State. It is "" if that is unknown.
	Usual string
	Facts []Fact
}

// Usual says in words how long a machine usually stays in a state.
type Usual struct{ State, Text string }

// Fact is something that is known of a node's machine, such as its vendor.
type Fact struct{ Label, Value string }

// ID returns cluster/name.
func (n Node) ID() string { return n.Cluster + "/" + n.Name }

// States that the board treats specially.
const (
	stateFailed  = string(lifecycle.Failed)
	stateHeld    = string(lifecycle.Held)
	stateReady   = string(lifecycle.Ready)
	statePending = string(lifecycle.Pending)
	stateCycled  = string(lifecycle.PowerCycled)
)

// rank returns the position of a state in lists. Failed and held nodes come first, then the others by
// their progress.
func rank(state string) int { return stored(state).Rank() }

// stored returns the state behind a label. Each kind of rollout has its own words for some states.
func stored(label string) lifecycle.State { return lifecycle.State(kinds.State(label)) }

// done returns true if the node has reached the goal of its run.
func (n Node) done() bool {
	if n.State == stateFailed || n.State == stateHeld {
		return false
	}
	if n.Goal != "" {
		return n.State == stateReady || stored(n.State) == lifecycle.Upgraded || rank(n.State) >= rank(n.Goal)
	}
	standing := stored(n.State).Standing()
	return standing == lifecycle.Up || standing == lifecycle.Done
}

// underway returns true if the run still has something to do with the node.
func (n Node) underway() bool {
	return n.State != stateFailed && n.State != stateHeld && !n.done()
}

// keptEvents is how many of the newest events of a node are kept.
const keptEvents = 40

// row is a node with its events.
type row struct {
	Node
	run      string
	progress *store.Progress
	events   []store.Event
	lookedUp []Fact // found by Options.Lookup
	matches  string // the text that a filter searches, in lower case
}

// Fleet has the nodes of a run, and counts them. It is not safe for concurrent use.
type Fleet struct {
	rows    []*row
	byID    map[string]*row
	version uint64 // increases with every change
}

// NewFleet returns a fleet with the nodes of a run.
func NewFleet(nodes []Node) *Fleet {
	f := &Fleet{byID: make(map[string]*row, len(nodes))}
	for _, n := range nodes {
		f.Set(n)
	}
	return f
}

// recall adds an earlier event of a node. It does not change the node's state.
func (f *Fleet) recall(e store.Event) {
	if e.Health != "" {
		return // the board shows jobs
	}
	r := f.row(e.Cluster, e.Node)
	r.run = e.Run
	r.progress = nil
	if e.State == r.State {
		r.progress = e.Progress
	}
	r.note(e)
	f.changed(r)
}

// Set replaces a node. Its events are kept.
func (f *Fleet) Set(n Node) {
	r := f.row(n.Cluster, n.Name)
	r.Node = n
	f.changed(r)
}

// Apply adds an event, and changes the state of its node. It adds the node if it is new.
func (f *Fleet) Apply(e store.Event) {
	if e.Node == "" || e.Health != "" {
		return // the event is about the cluster as a whole, or is no step of a job
	}
	r := f.row(e.Cluster, e.Node)
	if e.Run != r.run && r.run != "" {
		r.Attempts = 0 // each run counts its own attempts
	}
	r.run = e.Run
	if e.State != r.State || e.Previous != e.State || r.Since.IsZero() {
		r.Since = e.Time
	}
	if e.State != r.State {
		r.Usual = ""
	}
	if e.State == stateCycled && e.Previous != stateCycled {
		r.Attempts++
	}
	r.State, r.Message, r.Error, r.Hint, r.Cause, r.progress = e.State, e.Message, e.Error, e.Hint, e.Cause, e.Progress
	r.note(e)
	f.changed(r)
}

// Hold sets who holds which nodes, by ID. Nobody holds the others.
func (f *Fleet) Hold(held map[string]string) {
	for id, r := range f.byID {
		if r.Held != held[id] {
			r.Held = held[id]
			f.changed(r)
		}
	}
}

// Usual sets how long nodes usually stay in their present states, by ID.
func (f *Fleet) Usual(usual map[string]Usual) {
	for id, r := range f.byID {
		text := ""
		if u := usual[id]; u.State == r.State { // otherwise the node has changed its state meanwhile
			text = u.Text
		}
		if r.Usual != text {
			r.Usual = text
			f.changed(r)
		}
	}
}

// statusText returns who holds the node, how long its state usually takes, and the last message.
func (n Node) statusText() string {
	text := n.Message
	if n.Usual != "" {
		text = n.Usual + "; " + text
	}
	if n.Error != "" {
		sentence, _, _ := strings.Cut(n.Error, "\n  ") // the node's events show the table that may follow
		text += ": " + sentence
	}
	if n.Held == "" || strings.Contains(text, n.Held) { // the message about a run that the hold stopped names it already
		return text
	}
	return strings.TrimSuffix("HELD: "+n.Held+"; "+text, "; ")
}

// note adds an event. Of a download, only the newest event is kept.
func (r *row) note(e store.Event) {
	if n := len(r.events); n > 0 && e.Progress != nil {
		if last := r.events[n-1].Progress; last != nil && last.File == e.Progress.File {
			r.events[n-1] = e
			return
		}
	}
	if len(r.events) == keptEvents {
		r.events = slices.Delete(r.events, 0, 1)
	}
	r.events = append(r.events, e)
}

func (f *Fleet) row(cluster, name string) *row {
	id := cluster + "/" + name
	r := f.byID[id]
	if r == nil {
		r = &row{Node: Node{Cluster: cluster, Name: name}}
		f.byID[id] = r
		f.rows = append(f.rows, r)
	}
	return r
}

func (f *Fleet) changed(r *row) {
	f.version++
	r.matches = strings.ToLower(strings.Join([]string{r.Cluster, r.Name, r.State, r.Cause, r.statusText()}, "\n"))
}

// knows returns true if the node is part of the fleet.
func (f *Fleet) knows(cluster, name string) bool { return f.byID[cluster+"/"+name] != nil }

// Len returns the number of nodes.
func (f *Fleet) Len() int { return len(f.rows) }

// count is the number of nodes in a state.
type count struct {
	State string
	Nodes int
}

// Counts returns the number of nodes in each state that occurs. Failed nodes come first, then the others
// in the order of a run.
func (f *Fleet) Counts() []count {
	nodes := map[string]int{}
	for _, r := range f.rows {
		nodes[r.State]++
	}
	counts := make([]count, 0, len(nodes))
	for state, n := range nodes {
		counts = append(counts, count{state, n})
	}
	slices.SortFunc(counts, func(a, b count) int {
		return cmp.Or(cmp.Compare(rank(a.State), rank(b.State)), cmp.Compare(a.State, b.State))
	})
	return counts
}

// longest returns the node that has been in its state for the longest time, of those that the run still
// works on. It returns false if there is none.
func (f *Fleet) longest() (Node, bool) {
	var found *row
	for _, r := range f.rows {
		if r.underway() && !r.Since.IsZero() && (found == nil || r.Since.Before(found.Since)) {
			found = r
		}
	}
	if found == nil {
		return Node{}, false
	}
	return found.Node, true
}

// Sentence returns the state of the fleet in one line, such as "1 Failed, 3 Booting, 8 Maintenance;
// longest: node-07 Booting for 2m31s".
func (f *Fleet) Sentence(now time.Time) string {
	counts := f.Counts()
	words := make([]string, 0, len(counts))
	for _, c := range counts {
		words = append(words, fmt.Sprintf("%d %s", c.Nodes, c.State))
	}
	text := strings.Join(words, ", ")
	if n, found := f.longest(); found {
		text += fmt.Sprintf("; longest: %s %s for %s", clean(n.Name), n.State, wording.Span(now.Sub(n.Since)))
	}
	return text
}
