package cluster

import (
	"testing"

	"github.com/talos-provision/provision/provisioner/job/rollout"
)

// `cluster rotate` refuses a pass that comes with other changes, so only `config apply` carries that out.
func TestI24ASummaryNamesThePassThatARotationCanCarryOut(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		pass *rollout.RotationPass
		want string
	}{
		"no rotation":        {nil, ""},
		"a pass":             {&rollout.RotationPass{Pass: "accept"}, "accept"},
		"a pass and a patch": {&rollout.RotationPass{Pass: "accept", OtherChanges: true}, ""},
	} {
		if got := Summary(rollout.Plan{Software: rollout.SoftwareConfig, Rotation: tt.pass}).RotationPass; got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
