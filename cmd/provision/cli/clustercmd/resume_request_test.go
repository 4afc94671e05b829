package clustercmd

import (
	"testing"

	"github.com/talos-provision/provision/provisioner/api"
)

func TestI16ResumeKeepsTheNodesThatTheRolloutExcluded(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ stored, flag, want string }{
		{"", "", ""},
		{"node-[01,02]", "", "node-[01,02]"},
		{"", "node-03", "node-03"},
		{"node-[01,02]", "node-03", "node-[01,02],node-03"},
	} {
		if got := amendRequest(api.UpgradeRequest{Exclude: c.stored}, api.UpgradeRequest{Exclude: c.flag}).Exclude; got != c.want {
			t.Errorf("%q with --exclude %q excludes %q, want %q", c.stored, c.flag, got, c.want)
		}
	}
}
