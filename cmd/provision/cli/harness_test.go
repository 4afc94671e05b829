package cli

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

const repositoryRoot = "../../.."

func TestMain(m *testing.M) { os.Exit(clitest.RunWithOwnStateHome(m)) }

// result is what a user or a script sees of one command.
type result struct {
	status   int
	out, err string
}

// provision runs a command line that needs no machine. The tests with a fleet are in e2e/cli.
func provision(t *testing.T, args ...string) result {
	t.Helper()
	return provisionAt(t, strings.NewReader(""), false, args...)
}

func provisionAt(t *testing.T, in io.Reader, terminal bool, args ...string) result {
	t.Helper()
	var out, errOut strings.Builder
	status := Run(t.Context(), args, session.Caller{In: in, Terminal: terminal, Out: &out, ErrOut: &errOut})
	return result{status, out.String(), errOut.String()}
}

func (r result) says(t *testing.T, status int, texts ...string) {
	t.Helper()
	clitest.CheckResult(t, r.status, r.out+r.err, status, texts...)
}
