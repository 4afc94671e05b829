package statuscmd

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
)

func TestI26AStaleCloneIsNotToldToRemoveTheNodesThatItLacks(t *testing.T) {
	t.Parallel()
	member := api.UnmanagedMember{Name: "n4", Command: "provision remove n4 --cluster prod"}
	for _, isStale := range []bool{false, true} {
		var out strings.Builder
		a := &session.App{Out: &out}
		a.CloneIsStale.Store(isStale)
		printUnmanaged(a, []api.UnmanagedMember{member})
		if strings.Contains(out.String(), member.Command) == isStale {
			t.Errorf("stale=%t: %s", isStale, &out)
		}
	}
}
