package cli_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	agekey "filippo.io/age"
	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/inventory"
)

func TestARerunOfServeConfigKeepsChoicesAndTakesWhatTheSourceHasChanged(t *testing.T) {
	t.Parallel()
	const hook = "webhooks: [{format: slack, url: 'https://chat.example/hunter2'}]\n"
	s, args := committedSite(t, "power: {parallel: 3, perRack: 2}\nbudgets: {attempts: 5}\nserve: {git: {allow: {bmc.address: [192.0.2.0/24]}}}\n"+hook)
	out := filepath.Join(t.TempDir(), "daemon.yaml")
	args = append(args, "--out", out)
	load := func() settings.File {
		c, err := settings.Load(out, settings.Overrides{})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	provision(t, append(args, "--auto", "install,upgrade")...).says(t, exitDone)
	writeFile(t, out, strings.NewReplacer("perRack: 2", "perRack: 7", "[RACK_1]", "[RACK_1, SPARE]").Replace(textOf(t, out))+"site: east # mine\n")
	s.put("site/provision.yaml", "inventory: nodes\npower: {parallel: 4, perRack: 2}\nserve: {git: {allow: {bmc.address: [192.0.2.0/24]}}}\n"+strings.Replace(hook, "hunter2", "hunter2b", 1))
	s.put("site/nodes/prod/n1.yaml", "serial: A1\nbmc: {address: 192.0.2.1, username: op, passwordEnv: RACK_2}\n")
	clitest.CommitFolder(t, s.dir)

	r := provision(t, args...)
	if r.says(t, exitDone, "-power: {parallel: 3", "+power: {parallel: 4", "restart"); strings.Contains(r.out, "hunter2") {
		t.Errorf("the diff has a secret:\n%s", r.out)
	}
	c, want := load(), []any{4, 7, settings.Default().Budgets.Attempts, "east", true, true, map[string][]string{"bmc.address": {"192.0.2.0/24"}, "bmc.passwordEnv": {"RACK_2", "SPARE"}}}
	if diff := cmp.Diff(want, []any{c.Power.Parallel, c.Power.PerRack, c.Budgets.Attempts, c.Site, c.Serve.AutoInstall, c.Serve.AutoUpgrade, c.Serve.Git.Allow}); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	before := textOf(t, out)
	for _, source := range [][]string{args, {"serve", "config", "--config", out, "--out", out}} {
		if provision(t, source...).says(t, exitDone, "up to date"); textOf(t, out) != before || !strings.Contains(before, "# mine") {
			t.Errorf("%v has made\n%s\nof\n%s", source, textOf(t, out), before)
		}
	}
	if provision(t, append(args, "--auto", "install")...).says(t, exitDone); !load().Serve.AutoInstall || load().Serve.AutoUpgrade {
		t.Errorf("--auto install has left %+v", load().Serve)
	}
	if provision(t, append(args, "--force")...).says(t, exitDone); load().Site != "" || load().Serve.AutoInstall {
		t.Errorf("--force has left\n%s", textOf(t, out))
	}
}

// runQuotedCommand runs the command in the backticks of a text in a shell.
func runQuotedCommand(t *testing.T, text string) {
	t.Helper()
	command := regexp.MustCompile("`([^`]+)`").FindStringSubmatch(text)
	if command == nil {
		t.Fatalf("%q has no command", text)
	}
	shell := exec.CommandContext(t.Context(), "sh", "-c", command[1])
	shell.Dir, shell.Env = t.TempDir(), operatorEnv(t)
	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", command[1], err, out)
	}
}

// generatedSite has a daemon whose settings `serve config` has made from shared, the provision.yaml of its repository.
type generatedSite struct {
	*fleet.Fleet
	d      *daemonProcess
	laptop bootedSite
	shared string
	push   func() result
}

func newGeneratedSite(t *testing.T) generatedSite {
	t.Helper()
	f := startFleet(t, fleet.Config{Nodes: 1})
	laptop, clone, remote := bootedSite{t, t.TempDir()}, bootedSite{t, t.TempDir()}, t.TempDir()
	if err := os.Rename(filepath.Join(folderOf(f), "nodes"), laptop.path("nodes")); err != nil {
		t.Fatal(err)
	}
	shared := regexp.MustCompile(`(?m)^inventory:.*$`).ReplaceAllString(textOf(t, f.ConfigFile()), "inventory: nodes")
	laptop.put("provision.yaml", shared)
	clitest.CommitFolder(t, laptop.dir)
	clitest.RunGit(t, remote, "init", "-q", "--bare", "-b", "main")
	clitest.RunGit(t, laptop.dir, "remote", "add", "origin", remote)
	clitest.RunGit(t, laptop.dir, "push", "-q", "-u", "origin", "main")
	clitest.RunGit(t, clone.dir, "clone", "-q", remote, ".")
	clone.apart(nil, "serve", "config", "--auto", "upgrade", "--out", f.ConfigFile(), "--force").says(t, exitDone)
	d := startDaemon(t, f)
	push := func() result {
		clitest.CommitFolder(t, laptop.dir)
		clitest.RunGit(t, laptop.dir, "push", "-q")
		return provision(t, "reload", "--config", f.ConfigFile(), "--commit", clitest.RunGit(t, laptop.dir, "rev-parse", "HEAD"))
	}
	return generatedSite{f, d, laptop, shared, push}
}

func TestTheDaemonSaysHowItsSettingsFollowTheRepository(t *testing.T) {
	t.Parallel()
	s := newGeneratedSite(t)
	f, d, laptop, shared, push := s.Fleet, s.d, s.laptop, s.shared, s.push
	if drift := d.inventory().Settings; drift != nil {
		t.Fatalf("fresh settings differ: %+v", drift)
	}

	const line = "true --version 1.2.3 --include-crds"
	laptop.put("nodes/demo/_defaults.yaml", textOf(t, laptop.path("nodes/demo/_defaults.yaml"))+"bootstrap: [{name: cni, program: ['true', --version, 1.2.3, --include-crds]}]\n")
	var plan printedPlan
	if r := laptop.apart(nil, "plan", "--cluster", "demo", "--state", t.TempDir(), "-o", "json"); json.Unmarshal([]byte(r.out), &plan) != nil || !slices.Equal(plan.Unlisted, []string{"bootstrap.program: " + line}) {
		t.Errorf("the plan does not show the new command: %s%s", r.out, r.err)
	}
	laptop.apart(nil, "plan", "--cluster", "demo", "--state", t.TempDir(), "-o", "markdown").says(t, exitDone, "reject", "include-crds")
	push().says(t, exitFailed, line)
	findings := d.inventory().Refused.Findings
	runQuotedCommand(t, findings[slices.IndexFunc(findings, func(f inventory.Finding) bool { return f.Rule == inventory.RuleNotAllowed })].Hint)
	if info := d.inventory(); info.Refused != nil || info.Settings != nil {
		t.Fatalf("after the remedy: %+v, %+v", info.Refused, info.Settings)
	}

	key, err := agekey.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	laptop.put("provision.yaml", shared+"backup: {recipients: ["+key.Recipient().String()+"]}\n")
	push().says(t, exitDone, "backup.recipients")
	provision(t, "cluster", "backup", "take", "demo", "--config", f.ConfigFile()).says(t, exitUsage, f.ConfigFile())
	drift := d.inventory().Settings
	if drift == nil || drift.File != f.ConfigFile() || drift.Source != "provision.yaml" || !slices.Equal(drift.Keys, []string{"backup.recipients"}) {
		t.Fatalf("the daemon reports %+v", drift)
	}
	runQuotedCommand(t, drift.Remedy)
	if left := d.inventory().Settings; left == nil || left.Source != "" || !left.Since.Equal(drift.Since) {
		t.Errorf("before its restart, the daemon reports %+v", left)
	}
	d.stop()
	c, err := settings.Load(f.ConfigFile(), settings.Overrides{})
	if left := startDaemon(t, f).inventory().Settings; left != nil || err != nil || !c.Backup.IsConfigured() || !c.Serve.AutoUpgrade {
		t.Errorf("after its restart, the daemon reports %+v, and has %+v: %v", left, c.Serve, err)
	}
}
