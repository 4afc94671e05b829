package cli_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
)

const patched, broken = "v1.13.9", "v1.13.8"

// gitSite is a cluster with a Kubernetes API, whose daemon follows a remote of the site's folder.
type gitSite struct {
	upgradeSite
	d *daemonProcess
	// gate is a file. Without it, a hook keeps every node from its turn.
	gate string
	// backups is the folder of its snapshots, if it has one.
	backups string
}

func newGitSite(t *testing.T, config fleet.Config, serve, more string) *gitSite {
	t.Helper()
	config.Kubernetes = true
	s := &gitSite{upgradeSite: newPatchedSite(t, config), gate: filepath.Join(t.TempDir(), "gate")}
	remote, dir := t.TempDir(), folderOf(s.Fleet)
	writeFile(t, s.gate, "")
	s.policy("{singleNode: true}")
	edit(t, s.Fleet, "provision.yaml", "upgrade:\n", fmt.Sprintf(`%sserve:
  git: {url: 'file://%s', branch: main, path: nodes, poll: 200ms, allow: {%s}}
  probeInterval: 500ms
%supgrade:
  tryTimeout: 20s
  hooks:
  - {name: gate, around: node, before: {program: [sh, -c, 'until [ -e %s ]; do sleep 0.1; done']}}
`, more, remote, allowBMCFiles(s.Fleet), serve, s.gate))
	put(t, s.Fleet, ".gitignore", "/*\n!/nodes\n!/configs\n!/secrets\n!/*.yaml\n!/talosconfig*\n")
	s.nameNoInstaller()
	clitest.CommitFolder(t, dir)
	clitest.RunGit(t, remote, "init", "-q", "--bare", "-b", "main")
	clitest.RunGit(t, dir, "remote", "add", "origin", remote)
	clitest.RunGit(t, dir, "push", "-q", "-u", "origin", "main")
	s.d = startDaemon(t, s.Fleet)
	s.untilReady()
	return s
}

// nameNoInstaller lets talosVersion change without the complete machine configs.
func (s *gitSite) nameNoInstaller() {
	s.t.Helper()
	files, _ := filepath.Glob(filepath.Join(folderOf(s.Fleet), "*", "*", "*.yaml")) // the pattern is valid
	installer := regexp.MustCompile(`(?m)^ +image: \S*installer\S*\n`)
	for _, file := range files {
		if text, err := os.ReadFile(file); err == nil && installer.Match(text) {
			writeFile(s.t, file, installer.ReplaceAllString(string(text), ""))
		}
	}
}

// push commits the changes of tracked files, and waits until the daemon has seen the commit.
func (s *gitSite) push() {
	s.t.Helper()
	dir := folderOf(s.Fleet)
	clitest.RunGit(s.t, dir, "commit", "-q", "-a", "--allow-empty", "-m", "Change the fleet")
	clitest.RunGit(s.t, dir, "push", "-q")
	head := clitest.RunGit(s.t, dir, "rev-parse", "HEAD")
	s.d.until("the commit", func() bool {
		info := s.d.inventory()
		return info.Generation == head || info.Refused != nil && info.Refused.Generation == head
	})
}

func (s *gitSite) pushTalos(from, to string) {
	s.t.Helper()
	edit(s.t, s.Fleet, "nodes/_defaults.yaml", from, to)
	s.push()
}

func (s *gitSite) untilReady() {
	s.t.Helper()
	s.d.untilCondition("Ready", func(c api.Condition) bool { return c.Status == api.ConditionReady })
}

func (s *gitSite) closeGate() (open func()) {
	s.t.Helper()
	if err := os.Remove(s.gate); err != nil {
		s.t.Fatal(err)
	}
	return func() { writeFile(s.t, s.gate, "") }
}

// untilCondition waits for a condition of the daemon's only cluster.
func (d *daemonProcess) untilCondition(what string, holds func(api.Condition) bool) (c api.Condition) {
	d.t.Helper()
	defer func() {
		if d.t.Failed() {
			d.t.Logf("the last condition: %+v", c)
		}
	}()
	d.until("the condition to be "+what, func() bool {
		all, err := d.Conditions(d.t.Context(), "")
		if err != nil || len(all) != 1 {
			d.t.Fatalf("the conditions are %+v: %v", all, err)
		}
		c = all[0]
		return holds(c)
	})
	return c
}

// shownCondition returns the condition of the cluster of node-01 that a daemon has, or else the one that follows from the state.
// It asks no machine.
func shownCondition(t *testing.T, f *fleet.Fleet) (c api.Condition) {
	t.Helper()

	a := session.NewApp(t.Context(), nil, session.Caller{Out: io.Discard, ErrOut: io.Discard}, func() {})
	a.Rule = session.RuleOf("describe")
	a.Flags.Config, a.Flags.Output, a.Flags.LogLevel = f.ConfigFile(), "json", "warn"

	s, err := a.Open()
	if err != nil {
		t.Fatal(err)
	}

	need := session.Need{Duty: daemon.Reads, Read: func() (err error) {
		s.Tree, _, err = session.ReadInventory(a, s.Config)

		return err
	}}

	err = s.WithDaemon(t.Context(), need, func(ctx context.Context, d session.Daemon) error {
		nodes, err := d.Fleet(ctx, "")
		if err != nil {
			return err
		}

		cluster := "prod"
		if i := slices.IndexFunc(nodes, func(n api.InventoryNode) bool { return n.Node == "node-01" }); i >= 0 {
			cluster = nodes[i].Cluster
		}

		found, err := s.Condition(ctx, d, cluster)
		if found != nil {
			c = *found
		}

		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	return c
}

// pasteNext runs the next command of a screen as an operator does who types yes at every question.
func pasteNext(t *testing.T, f *fleet.Fleet, screen result) {
	t.Helper()
	found := regexp.MustCompile(`(?m)^  (?:next|then): ((?:provision|git|cd|rm) .*)$`).FindStringSubmatch(screen.out)
	if found == nil {
		t.Fatalf("no next command is printed:\n%s", screen.out)
	}
	if found[1] == "provision cluster health prod --config "+f.ConfigFile() && !strings.Contains(screen.out, "nodes with problems") {
		pasteNext(t, f, provision(t, strings.Fields(found[1])[1:]...))
		return
	}
	arguments, isOurs := strings.CutPrefix(found[1], "provision ")
	script := found[1]
	if isOurs { // the shell only splits it, because the command needs a terminal
		script = `printf '%s\n' ` + arguments
	}
	shell := exec.CommandContext(t.Context(), "sh", "-c", script)
	shell.Dir = folderOf(f)
	shell.Env = operatorEnv(t)
	out, err := shell.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", found[1], err, out)
	}
	if isOurs {
		if r := provisionAt(t, agreeing{}, true, strings.Split(strings.TrimSpace(string(out)), "\n")...); r.status != exitDone {
			t.Fatalf("%s: status %d\n%s%s", found[1], r.status, r.out, r.err)
		}
	}
}

// agreeing is a keyboard that answers every read with one yes.
type agreeing struct{}

func (agreeing) Read(p []byte) (int, error) { return copy(p, "yes\n"), nil }

// operatorEnv returns the environment of a shell in which provision and git work.
func operatorEnv(t *testing.T) []string {
	t.Helper()
	bin := t.TempDir()
	program, err := os.Executable()
	if err == nil {
		err = os.Symlink(program, filepath.Join(bin, "provision"))
	}
	if err != nil {
		t.Fatal(err)
	}
	return append(os.Environ(), asProvision+"=1", "PATH="+bin+":"+os.Getenv("PATH"), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1",
		"GIT_AUTHOR_NAME=Ann", "GIT_AUTHOR_EMAIL=ann@example.com", "GIT_COMMITTER_NAME=Ann", "GIT_COMMITTER_EMAIL=ann@example.com")
}
