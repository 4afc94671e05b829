package board

import (
	"fmt"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/state/store"
)

// I11: whoever watches sees who holds a node and why, also after the next event, until
// it is released.
func TestI11TheBoardShowsWhoHoldsANode(t *testing.T) {
	t.Parallel()
	m := newModel(Options{Began: noon, Nodes: []Node{
		{Cluster: "demo", Name: "node-01", State: "Maintenance", Message: "up"},
		{Cluster: "demo", Name: "node-02", State: "Held", Message: "held by a person", Error: "mei holds it: fans"},
	}})
	m.resize(100, 20)
	lineOf := func(name string) string {
		for line := range strings.Lines(m.view(noon)) {
			if strings.Contains(line, name) {
				return strings.TrimSpace(line)
			}
		}
		return ""
	}
	m.fleet.Hold(map[string]string{"demo/node-01": "mei holds it: fans", "demo/node-02": "mei holds it: fans", "demo/gone": "mei holds it"})
	if got := lineOf("node-01"); !strings.HasSuffix(got, "HELD: mei holds it: fans; up") {
		t.Errorf("held, its line is %q", got)
	}
	if got := lineOf("node-02"); strings.Count(got, "mei holds it") != 1 {
		t.Errorf("what a run said already is said again: %q", got)
	}
	m.fleet.Hold(nil)
	if got := lineOf("node-01"); strings.Contains(got, "HELD") || !strings.HasSuffix(got, " up") {
		t.Errorf("released, its line is %q", got)
	}
}

func TestTheBoardShowsHowLongAStateUsuallyTakes(t *testing.T) {
	t.Parallel()
	m := newModel(Options{Began: noon, Nodes: []Node{{Cluster: "demo", Name: "node-01", State: "Booting", Message: "iPXE was loaded"}}})
	m.resize(100, 20)
	says := func(want string) {
		t.Helper()
		if screen := m.view(noon); !strings.Contains(screen, want) {
			t.Errorf("the board lacks %q:\n%s", want, screen)
		}
	}
	m.fleet.Usual(map[string]Usual{"demo/node-01": {State: "Booting", Text: "usually 4 min"}})
	says(" usually 4 min; iPXE was loaded")
	m.fleet.Apply(store.Event{Cluster: "demo", Node: "node-01", State: "Maintenance", Previous: "Booting", Message: "up"})
	m.fleet.Usual(map[string]Usual{"demo/node-01": {State: "Booting", Text: "usually 4 min"}}) // it was asked before
	if screen := m.view(noon); strings.Contains(screen, "usually") {
		t.Errorf("the board shows what belongs to the state before:\n%s", screen)
	}
}

func TestTheBoardSaysHowMuchIsBelowTheScreen(t *testing.T) {
	t.Parallel()
	nodes := make([]Node, 0, 20)
	for i := range 20 {
		nodes = append(nodes, Node{Cluster: "demo", Name: fmt.Sprintf("node-%02d", i+1), State: "Booting"})
	}
	m := newModel(Options{Began: noon, Nodes: nodes})
	m.resize(80, 14) // three lines of head, one of foot
	if screen := m.view(noon); !strings.Contains(screen, "10 more below") {
		t.Errorf("ten nodes are hidden:\n%s", screen)
	}
	m.resize(80, 24)
	if screen := m.view(noon); strings.Contains(screen, "more below") {
		t.Errorf("no node is hidden:\n%s", screen)
	}
}
