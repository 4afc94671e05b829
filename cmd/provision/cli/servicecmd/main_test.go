package servicecmd_test

import (
	"os"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli"
	"github.com/talos-provision/provision/cmd/provision/cli/servicecmd"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

func TestMain(m *testing.M) {
	servicecmd.RunProvision = func(t *testing.T, args ...string) {
		t.Helper()

		var out, errOut strings.Builder

		status := cli.Run(t.Context(), args, session.Caller{In: strings.NewReader(""), Out: &out, ErrOut: &errOut})
		clitest.CheckResult(t, status, out.String()+errOut.String(), session.ExitDone)
	}

	os.Exit(clitest.RunWithOwnStateHome(m))
}
