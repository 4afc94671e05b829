package talos

import (
	"slices"
	"testing"
)

func TestAConditionKeepsItsNameWhateverItsReasonSays(t *testing.T) {
	t.Parallel()

	want := []Condition{{ConditionTime, "not synced: nodeReady: no server"}, {ConditionNodeReady, ""}}
	if got := ParseUnmet([]string{want[0].String(), want[1].String()}); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
