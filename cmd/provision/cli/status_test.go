package cli

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
)

func TestTheVersionIsAFlagToo(t *testing.T) {
	t.Parallel()
	flag, command := provision(t, "--version"), provision(t, "version")
	if flag.out != command.out || !strings.HasPrefix(flag.out, "provision ") || flag.status != session.ExitDone {
		t.Errorf("--version says %q with status %d, the command %q", flag.out, flag.status, command.out)
	}
}
