package dashboard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// noState is the state of a node on which no run has worked.
const noState = "New"

// group is a set of states that mean the same to a person.
type group struct {
	Key  string // in URLs and styles
	Name string
	Mark string // a symbol for people who cannot see the colour
}

var (
	groupFailed = group{"failed", "failed", "✕"}
	groupHeld   = group{"held", "held", "‖"}
	groupBusy   = group{"busy", "in progress", "◐"}
	groupUp     = group{"up", "in maintenance", "◆"}
	groupDone   = group{"done", "installed", "●"}
	groupNew    = group{"new", "not run yet", "○"}

	// groupOver is for runs that ended without failures. Nodes never have it.
	groupOver = group{groupDone.Key, groupDone.Name, "✓"}
)

// groups has the order of bars and legends. Groups that need a person come first.
var groups = []group{groupDown, groupDegraded, groupFailed, groupJobFailed, groupHeld, groupBusy, groupUp, groupDone, groupHealthy, groupUnknown, groupNew}

func groupOf(state string) group {
	switch s := lifecycle.State(state); {
	case s == lifecycle.Failed:
		return groupFailed
	case s == lifecycle.Held:
		return groupHeld
	case s.Standing() == lifecycle.Up:
		return groupUp
	case s.Standing() == lifecycle.Done:
		return groupDone
	case state == noState:
		return groupNew
	}
	return groupBusy
}

// share is the part of a bar for one group.
type share struct {
	group
	Count    int // nodes
	X, Width int // in thousandths of the bar
}

// bar shows how many nodes are in each group.
type bar struct {
	Total  int
	Shares []share // without empty groups
}

// barOf returns the bar for the number of nodes in each state.
func barOf(counts map[string]int) bar {
	perGroup := map[group]int{}
	for state, n := range counts {
		perGroup[groupOf(state)] += n
	}
	return barOfGroups(perGroup)
}

func barOfGroups(perGroup map[group]int) bar { return barInOrder(groups, perGroup) }

func barInOrder(order []group, perGroup map[group]int) bar {
	b := bar{}
	for _, n := range perGroup {
		b.Total += n
	}
	before := 0
	for _, g := range order {
		n := perGroup[g]
		if n == 0 {
			continue
		}
		x := before * 1000 / b.Total
		before += n
		b.Shares = append(b.Shares, share{group: g, Count: n, X: x, Width: before*1000/b.Total - x})
	}
	return b
}

// barOfNodes returns the bar of how nodes are now.
func barOfNodes(nodes []nodeRow) bar {
	perGroup := map[group]int{}
	for _, n := range nodes {
		perGroup[n.group()]++
	}
	return barOfGroups(perGroup)
}

func countStates(nodes []nodeRow) map[string]int {
	counts := map[string]int{}
	for _, n := range nodes {
		counts[n.Job().Text]++
	}
	return counts
}

// Text returns the bar in words.
func (b bar) Text() string {
	parts := make([]string, 0, len(b.Shares))
	for _, s := range b.Shares {
		parts = append(parts, fmt.Sprintf("%s %s", number(s.Count), s.Name))
	}
	return strings.Join(parts, ", ")
}

// stateCount is how many nodes are in a state.
type stateCount struct {
	State string
	Count int
}

// stateCounts counts the nodes in each state. The most frequent states come first.
func stateCounts(nodes []nodeRow) []stateCount {
	counts := countStates(nodes)
	list := make([]stateCount, 0, len(counts))
	for state, n := range counts {
		list = append(list, stateCount{state, n})
	}
	slices.SortFunc(list, func(a, b stateCount) int { return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.State, b.State)) })
	return list
}

// jobState returns a stored node state in the words of the kind of job that it belongs to.
func jobState(kind, state, message string) outcome {
	return outcome{groupOf(state), kinds.Of(kind).Label(state, message)}
}
