package cli

import (
	"testing"

	"github.com/talos-provision/provision/provisioner/web"
)

func TestI16ResumeKeepsTheNodesThatTheRolloutExcluded(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ stored, flag, want string }{
		{"", "", ""},
		{"node-[01,02]", "", "node-[01,02]"},
		{"", "node-03", "node-03"},
		{"node-[01,02]", "node-03", "node-[01,02],node-03"},
	} {
		if got := amendRequest(web.UpgradeRequest{Exclude: c.stored}, web.UpgradeRequest{Exclude: c.flag}).Exclude; got != c.want {
			t.Errorf("%q with --exclude %q excludes %q, want %q", c.stored, c.flag, got, c.want)
		}
	}
}
