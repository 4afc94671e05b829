package cli

import (
	"testing"

	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestANodeKeepsItsLabelWithinAStateAndJSONHasNone(t *testing.T) {
	t.Parallel()
	for asJSON, want := range map[bool]string{false: "Undrained", true: "Drained"} {
		s := &session{app: &app{}}
		s.asJSON = asJSON
		labels := s.labelsOf(daemonClient{})
		for _, e := range []store.Event{
			{Node: "n1", Previous: "Cordoned", State: "Drained", Message: kinds.NotDrained},
			{Node: "n1", Previous: "Drained", State: "Drained", Message: "installing"},
		} {
			if got := labels.labelEvent(t.Context(), e).State; got != want {
				t.Errorf("%q is shown as %s, want %s", e.Message, got, want)
			}
		}
	}
}
