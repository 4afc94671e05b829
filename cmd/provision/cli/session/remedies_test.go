package session

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestAnEndingDoesNotRepeatItsState(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	PrintEnding(&out, Alike[Ending]{Names: []string{"n1"}, Key: EndingOf(store.Node{State: "Held", Cause: string(api.CauseHeld), Error: "fans"})})
	if n := strings.Count(out.String(), "held"); n != 1 {
		t.Errorf("it says held %d times: %s", n, out.String())
	}
}
