package cluster

import (
	"testing"

	"github.com/talos-provision/provision/provisioner/upgrade"
)

// `cluster rotate` refuses a pass that comes with other changes, so only `config apply` carries that out.
func TestI24ASummaryNamesThePassThatARotationCanCarryOut(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		pass *upgrade.RotationPass
		want string
	}{
		"no rotation":        {nil, ""},
		"a pass":             {&upgrade.RotationPass{Pass: "accept"}, "accept"},
		"a pass and a patch": {&upgrade.RotationPass{Pass: "accept", OtherChanges: true}, ""},
	} {
		if got := Summary(upgrade.Plan{Software: upgrade.SoftwareConfig, Rotation: tt.pass}).RotationPass; got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
