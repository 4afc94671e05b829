package statuscmd

import (
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestANodeKeepsItsLabelWithinAStateAndJSONHasNone(t *testing.T) {
	t.Parallel()
	for asJSON, want := range map[bool]string{false: "Undrained", true: "Drained"} {
		s := &session.Session{App: &session.App{}}
		s.AsJSON = asJSON
		labels := LabelsOf(s, session.Daemon{})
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
