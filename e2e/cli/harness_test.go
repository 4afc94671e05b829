// Each poll of an emulated node is a TLS handshake, and ML-KEM makes that slower. The other packages of e2e keep it.
//go:debug tlsmlkem=0

// Package cli_test runs whole command lines, most of them against an emulated fleet.
package cli_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/loopback"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// asProvision is an environment variable that makes this test binary behave as the real program.
// Tests use it if they kill the process or send it signals.
const asProvision = "TEST_AS_PROVISION"

func TestMain(m *testing.M) {
	if os.Getenv(asProvision) != "" {
		if path := os.Getenv(failpointFile); path != "" {
			setFailpoint(path)
		}
		os.Exit(cli.Main("dev"))
	}
	os.Exit(clitest.RunWithOwnStateHome(m))
}

// startFleet starts an emulated fleet and stops it when the test ends.
func startFleet(t *testing.T, config fleet.Config) *fleet.Fleet {
	t.Helper()
	needs.Fleet(t)
	return startFleetAlways(t, config)
}

// startFleetAlways starts a fleet even in `make check`. It is for the test that generates a page from one.
func startFleetAlways(t *testing.T, config fleet.Config) *fleet.Fleet {
	t.Helper()
	if config.Kubernetes {
		kubeapi.Need(t)
	}
	config.Dir = t.TempDir()
	config.Network = loopback.Reserve(t, 100, 249)
	f, err := fleet.Start(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	return f
}

// result is what a user or a script sees of one command.
type result struct {
	status   int
	out, err string
}

// warnings returns the warnings and errors of standard error. A test cannot demand that nothing else is there, because a
// command tells its progress on a slow host.
func (r result) warnings() []string {
	return warningLine.FindAllString(r.err, -1)
}

var warningLine = regexp.MustCompile(`(?m)^(warning: |provision: |.*level=(WARN|ERROR) ).*$`)

// provision runs one command line in this process, without a user at a terminal.
func provision(t *testing.T, args ...string) result {
	t.Helper()
	return provisionAt(t, strings.NewReader(""), false, args...)
}

func provisionAt(t *testing.T, in io.Reader, terminal bool, args ...string) result {
	t.Helper()
	defer watchForks(t)()
	var out, errOut bytes.Buffer
	status := cli.Run(context.WithoutCancel(t.Context()), args, session.Caller{In: in, Out: &out, ErrOut: &errOut, Terminal: terminal}) // cleanups run commands too
	if t.Failed() || testing.Verbose() {
		t.Logf("provision %s: status %d\n%s%s", strings.Join(args, " "), status, out.String(), errOut.String())
	}
	r := result{status, out.String(), errOut.String()}
	checkAdvice(t, args, r)
	return r
}

// watchForks returns a function that waits until every child that is forked from now on has been executed. Until then, the
// child of a parallel test holds the sockets that a command has closed, and the next command could not bind their ports.
func watchForks(t *testing.T) (wait func()) {
	t.Helper()
	r, w, err := os.Pipe() // a child holds w as long as the sockets
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		err := errors.Join(w.Close(), r.SetReadDeadline(time.Now().Add(time.Minute)))
		_, errRead := io.Copy(io.Discard, r)
		if err := errors.Join(err, errRead, r.Close()); err != nil {
			t.Errorf("wait for forked children: %v", err)
		}
	}
}

// installDemo runs `provision --cluster demo --yes -o json` on a fleet. It returns the result and the
// last event of each node.
func installDemo(t *testing.T, f *fleet.Fleet) (result, map[string]store.Event) {
	t.Helper()
	r := provision(t, "--config", f.ConfigFile(), "--cluster", "demo", "--yes", "-o", "json")
	return r, lastEvents(t, r.out)
}

// lastEvents returns the last event of each node in the JSON output of a run.
func lastEvents(t *testing.T, out string) map[string]store.Event {
	t.Helper()
	last := map[string]store.Event{}
	for _, line := range strings.Split(strings.TrimSpace(out), "\n") {
		if line == "" {
			continue
		}
		e := eventOf(t, line)
		last[e.Node] = e
	}
	return last
}

func eventOf(t *testing.T, line string) (e store.Event) {
	t.Helper()
	if err := json.Unmarshal([]byte(line), &e); err != nil {
		t.Fatalf("output line %q: %v", line, err)
	}
	return e
}

// edit replaces a text in a file of a fleet.
func edit(t *testing.T, f *fleet.Fleet, name, old, replacement string) {
	t.Helper()
	path := filepath.Join(filepath.Dir(f.ConfigFile()), name)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(text), old) {
		t.Fatalf("%s does not contain %q", name, old)
	}
	put(t, f, name, strings.ReplaceAll(string(text), old, replacement))
}

func put(t *testing.T, f *fleet.Fleet, name, text string) {
	t.Helper()
	writeFile(t, filepath.Join(filepath.Dir(f.ConfigFile()), name), text)
}

// untouched fails the test if any of the machines was reset.
func untouched(t *testing.T, machines ...*fleet.Machine) {
	t.Helper()
	for _, m := range machines {
		if resets := m.BMC().Resets(); len(resets) > 0 {
			t.Errorf("%s was reset: %v", m.Name, resets)
		}
	}
}

// noSessions fails the test if a BMC session was left open.
func noSessions(t *testing.T, f *fleet.Fleet) {
	t.Helper()
	for _, m := range f.Machines() {
		if n := m.BMC().OpenSessions(); n > 0 {
			t.Errorf("%d sessions are open on the BMC of %s", n, m.Name)
		}
	}
}

// printedPlan has fields of `provision plan -o json`.
type printedPlan struct {
	api.Plan
	Rollouts   []api.Rollout
	Uncompared []string
	Unlisted   []string
	Summary    string
	Inventory  printedInventory
}

type printedInventory struct {
	Source, Commit   string
	Daemon, Unmerged bool
}

var (
	writeFile = clitest.WriteFile
	textOf    = clitest.ReadFile
)

// Scripts rely on these values, so the tests do not take them from the product.
const (
	exitDone        = 0
	exitFailed      = 1
	exitUsage       = 2
	exitRefused     = 3
	exitInterrupted = 130
	notRunYet       = "not run yet"
)

// userName returns the name under which the commands record the user of the test.
func userName() string {
	u, err := user.Current()
	if err != nil {
		return "somebody"
	}
	return system.CallerName(os.Getuid(), u.Username, system.SudoCaller())
}

const repositoryRoot = "../.."
