package cli_test

import (
	"bufio"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/talos-provision/provision/cmd/provision/cli"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// fullDisk fails every write, as /dev/full does.
type fullDisk struct{ wasWritten atomic.Bool }

func (d *fullDisk) Write([]byte) (int, error) {
	d.wasWritten.Store(true)

	return 0, syscall.ENOSPC
}

// checkLostOutput runs a command line into a full disk, and returns whether it had any output.
func checkLostOutput(t *testing.T, args ...string) bool {
	t.Helper()
	defer watchForks(t)()

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	var out fullDisk
	var errOut strings.Builder
	status := cli.Run(ctx, args, session.Caller{In: strings.NewReader(""), Out: &out, ErrOut: &errOut})

	hasFailed := status != exitDone && ctx.Err() == nil && strings.Count(errOut.String(), syscall.ENOSPC.Error()) == 1
	if out.wasWritten.Load() && !hasFailed {
		t.Errorf("%q has lost its output, and ends with status %d: %s", args, status, &errOut)
	}

	return out.wasWritten.Load()
}

func TestEveryCommandFailsIfItsOutputIsLost(t *testing.T) {
	t.Parallel()

	f := nastyFleet(t)
	broken := t.TempDir()
	writeFile(t, filepath.Join(broken, "n1.yaml"), "x: 1\n")
	asked := listInvocations(t, f, broken)

	var printing []string

	for _, c := range cli.ListCommands() {
		args := slices.Concat(strings.Fields(c.Path), asked[c.Path].args, []string{"--config", f.ConfigFile()})
		if c.SelectsCluster {
			args = append(args, "--cluster", "demo")
		}

		checkLostOutput(t, append(args, "--help")...)

		for _, format := range append([]string{"table"}, c.Formats...) {
			if checkLostOutput(t, append(args, "-o", format)...) {
				printing = append(printing, c.Path+" "+format)
			}
		}
	}

	for _, want := range []string{"events table", "events json", "events yaml", "status table", "plan markdown", "bmc info table"} {
		if !slices.Contains(printing, want) {
			t.Errorf("%s has printed nothing, so it was not tested", want)
		}
	}
}

func TestFollowingEndsWhenItsOutputIsLost(t *testing.T) {
	t.Parallel()

	f := startFleet(t, fleet.Config{Nodes: 1})
	resume := f.PausePOST()
	run := startProcess(t, f)
	run.await("the power cycle", reaches("PowerCycled", ""))

	if !checkLostOutput(t, "events", "--follow", "--config", f.ConfigFile()) {
		t.Error("there was no event")
	}

	resume()

	if status := run.end(); status != exitDone {
		t.Errorf("the job has status %d", status)
	}
}

func TestAClosedPipeFailsTheCommandButNotItsJob(t *testing.T) {
	t.Parallel()

	f := startFleet(t, fleet.Config{Nodes: 1})
	resume := f.PausePOST()

	run := exec.CommandContext(t.Context(), os.Args[0], "--config", f.ConfigFile(), "--cluster", "demo", "--yes", "-o", "json")
	run.Env = append(os.Environ(), asProvision+"=1")
	out, err := run.StdoutPipe()
	if err := errors.Join(err, run.Start()); err != nil {
		t.Fatal(err)
	}

	for lines := bufio.NewScanner(out); !strings.Contains(lines.Text(), "PowerCycled"); {
		if !lines.Scan() {
			t.Fatal("the job has ended before it powered the node on")
		}
	}

	if err := out.Close(); err != nil {
		t.Fatal(err)
	}
	resume()

	if err := run.Wait(); err == nil {
		t.Error("the command has succeeded without its output")
	}
	if states := status(t, f); states["node-01"] != "Maintenance" {
		t.Errorf("the job has left %v", states)
	}
}

func TestARenderedConfigReachesAPipeUnchanged(t *testing.T) {
	t.Parallel()

	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne})
	put(t, s.Fleet, "p.yaml", `machine: {files: [{path: /var/a, op: create, content: "##[section]\nWartungs\u00adfenster\u200c\n"}]}`)

	file := filepath.Join(t.TempDir(), "node.yaml")
	s.provision("config", "render", "node-02", "--out", file).says(t, exitDone)

	piped := s.provision("config", "render", "node-02").out
	if piped != textOf(t, file) || !strings.Contains(piped, "##[section]") {
		t.Error("the config in the pipe differs from that in the file, or lacks the patch")
	}

	if !checkLostOutput(t, "config", "diff", "--config", s.ConfigFile(), "--cluster", "prod") {
		t.Error("there was no difference")
	}
}

func TestOutReplacesNeitherANamedPipeNorALink(t *testing.T) {
	t.Parallel()

	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne})
	dir := t.TempDir()
	pipe, link, target := filepath.Join(dir, "pipe"), filepath.Join(dir, "link"), filepath.Join(dir, "target")
	if err := errors.Join(syscall.Mkfifo(pipe, 0o600), os.Symlink(target, link)); err != nil {
		t.Fatal(err)
	}

	for _, command := range []string{"config render node-02", "cluster kubeconfig --force"} {
		writeFile(t, target, "old")
		s.provision(append(strings.Fields(command), "--out", pipe)...).says(t, exitUsage)
		s.provision(append(strings.Fields(command), "--out", link)...).says(t, exitDone)

		if textOf(t, target) == "old" {
			t.Errorf("%q has not written to the target of the link", command)
		}
	}
	provision(t, "serve", "config", "--config", s.ConfigFile(), "--out", pipe).says(t, exitUsage, pipe)

	for file, want := range map[string]os.FileMode{pipe: os.ModeNamedPipe, link: os.ModeSymlink} {
		if info, err := os.Lstat(file); err != nil || info.Mode().Type() != want {
			t.Errorf("%s was replaced (%v)", file, err)
		}
	}
}

func TestYAMLHasTheValuesAsTheyWereSaid(t *testing.T) {
	t.Parallel()

	r := provision(t, "hold", "--config", nastyFleet(t).ConfigFile(), "-o", "yaml")

	var holds []store.Hold
	if err := yaml.Unmarshal([]byte(r.out), &holds); err != nil || len(holds) != 1 || holds[0].Reason != clitest.HostileText {
		t.Errorf("%v in %s%s", err, r.out, r.err)
	}
}

func TestAReasonIsShownAsItWasTyped(t *testing.T) {
	t.Parallel()

	const reason = "wait until `provision status --cluster prod` is clean"

	s := running(t, 1, 1, nil)
	wantReason := func(args ...string) {
		t.Helper()

		r := s.provision(args...)
		shown := r.out + r.err

		if typed := strings.Count(shown, reason); typed == 0 || typed != strings.Count(shown, "wait until `") {
			t.Errorf("%q does not show the reason as it was typed:\n%s", args, shown)
		}
	}

	s.provision("hold", "node-02", "--reason", reason).says(t, exitDone)
	wantReason("hold")
	wantReason("status")
	wantReason("describe", "node-02")
	wantReason("reboot", "--dry-run", "--no-drain")
	wantReason("bmc", "power", "off", "--node", "node-02", "--yes")

	s.provision("release", "node-02").says(t, exitDone)
	s.provision("suspend", "--reason", reason).says(t, exitDone)
	wantReason("status")
}
