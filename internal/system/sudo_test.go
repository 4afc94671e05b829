package system_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/internal/system"
)

func TestOnlyRootIsBelievedWhoCalledSudo(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		uid                int
		user, caller, want string
	}{
		{0, "root", "alice", "alice (sudo)"},
		{0, "root", "alice@corp.example", "alice@corp.example (sudo)"},
		{0, "root", "", "root"},
		{0, "root", "root", "root"},
		{0, "root", "alice\x1b[2J", "root"},
		{0, "root", "certificate alice", "root"},
		{0, "root", strings.Repeat("a", 65), "root"},
		{999, "provision", "alice", "provision"},
	} {
		if got := system.CallerName(c.uid, c.user, c.caller); got != c.want {
			t.Errorf("%s for %q is named %q, want %q", c.user, c.caller, got, c.want)
		}
	}
}
