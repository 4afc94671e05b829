package install

import (
	"testing"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// Every state that does not end a run has one handler, and at least one next state.
func TestEveryStateHasAHandlerAndAWayOut(t *testing.T) {
	t.Parallel()
	left := map[lifecycle.State]bool{}
	for _, m := range Moves() {
		if m.To != m.From {
			left[m.From] = true
		}
	}
	handled := newPipeline(&node{}, PlanNode{}, nil, nil).listPhases()
	states := lifecycle.Installation()
	for _, state := range states {
		if state == lifecycle.Ready {
			continue
		}
		if handled[state] == nil || !left[state] {
			t.Errorf("%s has a handler: %t; a way out: %t", state, handled[state] != nil, left[state])
		}
	}
	if len(handled) != len(states)-1 {
		t.Errorf("%d handlers for %d states", len(handled), len(states)-1)
	}
}

// If a handler asks for a move that the table does not list, it is refused, and no power is
// touched.
func TestAMoveThatTheTableDoesNotListIsRefused(t *testing.T) {
	t.Parallel()
	allowed := allowedMoves()
	for _, tt := range []struct {
		from, to lifecycle.State
		refused  bool
	}{
		{lifecycle.Pending, lifecycle.Identified, false},
		{lifecycle.Pending, lifecycle.Armed, true},
		{lifecycle.Identified, lifecycle.PowerCycled, true},
		{lifecycle.Maintenance, lifecycle.PowerCycled, true},
		{lifecycle.Maintenance, lifecycle.Pending, true},
		{lifecycle.Ready, lifecycle.Pending, true},
		{lifecycle.Booting, lifecycle.Maintenance, false},
		{lifecycle.Pending, "", true},
	} {
		if err := allowed.check(tt.from, transition{State: tt.to}); (err != nil) != tt.refused {
			t.Errorf("%s to %q: %v, want it refused: %t", tt.from, tt.to, err, tt.refused)
		}
	}
}
