package condition_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

func TestI24ARevertIsOnlyOfferedWhileTheBundleCannotBeInItsLastPass(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		rotation record.Rotation
		offered  bool
	}{
		{record.Rotation{Pass: "accept", Done: true}, true},
		{record.Rotation{Pass: "use"}, true},
		{record.Rotation{Pass: "use", Done: true}, false},
		{record.Rotation{Pass: "drop"}, false},
	} {
		f := ready()
		f.Rotation = &tc.rotation
		if hint := condition.Of(f).Blockers[0].Hint; strings.Contains(hint, "--revert") != tc.offered {
			t.Errorf("%+v: %s", tc.rotation, hint)
		}
	}
}
