package lifecycle

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTheStatesOfEachWayAreInTheirOrder(t *testing.T) {
	t.Parallel()
	install := []State{Pending, Identified, Armed, PowerCycled, Booting, Maintenance, Configured, Installed, Ready}
	if diff := cmp.Diff(install, Installation()); diff != "" {
		t.Errorf("an installation (-want +got):\n%s", diff)
	}
	upgrade := []State{Pending, Gated, Cordoned, Drained, Upgrading, Rebooting, Verifying, Uncordoned, Upgraded}
	if diff := cmp.Diff(upgrade, Upgrade()); diff != "" {
		t.Errorf("an upgrade (-want +got):\n%s", diff)
	}
	for _, way := range [][]State{install, upgrade} {
		for i, state := range way {
			if i > 0 && state.Rank() <= way[i-1].Rank() {
				t.Errorf("%s does not come after %s", state, way[i-1])
			}
		}
	}
	for state, want := range map[State]Standing{Failed: Lost, Held: Lost, Booting: Busy, "New": Busy, Maintenance: Up, Ready: Done, Upgraded: Done} {
		if got := state.Standing(); got != want {
			t.Errorf("%s stands at %d, want %d", state, got, want)
		}
	}
	if Failed.Rank() != 0 || State("New").Rank() != 0 {
		t.Errorf("what is no step of a life has the ranks %d and %d", Failed.Rank(), State("New").Rank())
	}
}

func TestARangeOfStatesHasNeitherItsEndNorNodesThatWereGivenUp(t *testing.T) {
	t.Parallel()
	var got []string
	for _, s := range append(All(), "", "Unheard") {
		if s.Between(Pending, PowerCycled) {
			got = append(got, string(s))
		}
	}
	if want := []string{"Pending", "Identified", "Armed"}; !slices.Equal(got, want) {
		t.Errorf("states %v, want %v", got, want)
	}
}
