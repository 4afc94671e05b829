package cli_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/cmd/provision/cli/servicecmd"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
)

// printedConfig loads the output of a command in another folder.
func printedConfig(t *testing.T, r result) settings.File {
	t.Helper()
	file := filepath.Join(t.TempDir(), "provision.yaml")
	writeFile(t, file, r.out)
	c, err := settings.Load(file, settings.Overrides{})
	if err != nil {
		t.Fatalf("%v\n%s%s", err, r.out, r.err)
	}
	return c
}

// committedSite has its inventory below the top of the repository. No server is behind its remotes.
func committedSite(t *testing.T, config string) (s bootedSite, args []string) {
	t.Helper()
	s = bootedSite{t, t.TempDir()}
	s.put("site/provision.yaml", "inventory: nodes\n"+config)
	s.put("site/nodes/prod/n1.yaml", "serial: A1\nbmc: {address: 192.0.2.1, username: op, passwordEnv: RACK_1}\n")
	s.put("site/token", "secret")
	clitest.CommitFolder(t, s.dir)
	return s, []string{"serve", "config", "--config", s.path("site/provision.yaml")}
}

func TestServeConfigKeepsTheSettingsAndAllowsWhatIsNeeded(t *testing.T) {
	t.Parallel()
	s, args := committedSite(t, "# ours\nadmin: {tokenFile: token}\npower: {parallel: 3}\nstate: etcd://127.0.0.1:1/a\nserve:\n  git:\n    poll: 5s\n"+
		"    allow: {bmc.address: [192.0.2.0/24], bmc.passwordEnv: [UNUSED], machineConfig: [/unused]}\n")
	remote := t.TempDir()
	clitest.RunGit(t, remote, "init", "-q", "--bare")
	clitest.RunGit(t, s.dir, "remote", "add", "forge", remote)
	clitest.RunGit(t, s.dir, "push", "-q", "-u", "forge", "main:live")
	r := provision(t, append(args, "--auto", "install,upgrade")...)
	r.says(t, exitDone, "# ours")
	want := settings.Default()
	want.Inventory, want.State, want.Admin.TokenFile, want.Power.Parallel = s.path("site/nodes"), "etcd://127.0.0.1:1/a", s.path("site/token"), 3
	want.Serve = settings.Serve{AutoInstall: true, AutoUpgrade: true, ProbeInterval: want.Serve.ProbeInterval, Git: settings.Git{
		URL: "file://" + remote, Branch: "live", Path: "site/nodes", Poll: 5e9, Allow: map[string][]string{"bmc.address": {"192.0.2.0/24"}, "bmc.passwordEnv": {"RACK_1"}},
	}}
	got := printedConfig(t, r)
	if diff := cmp.Diff([]any{want.Inventory, want.State, want.Admin, want.Power, want.Serve}, []any{got.Inventory, got.State, got.Admin, got.Power, got.Serve}); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}

	out := s.path("daemon.yaml")
	for range 2 {
		provision(t, append(args, "--auto", "install,upgrade", "--out", out)...).says(t, exitDone)
	}
	host, _ := os.Hostname()
	if named, err := controllers.ReadDaemons(s.path("site/nodes")); !slices.Equal(named, []controllers.Daemon{{Host: host, Config: out}}) {
		t.Errorf("the inventory names the daemons %+v: %v", named, err)
	}
	if textOf(t, out) != r.out {
		t.Errorf("the file has\n%s", textOf(t, out))
	}
	provision(t, append(args, "--out", s.path("site/provision.yaml"))...).says(t, exitRefused, "--force")
	provision(t, append(args, "--auto", "reboot")...).says(t, exitUsage, "--auto")
	provision(t, append(args, "--branch", "main")...).says(t, exitFailed, "no branch main")
	clitest.CommitFolder(t, s.dir)
	provision(t, args...).says(t, exitDone, "push")
}

func TestI9ServeConfigPrintsNoLoginAndNamesWhatARemoteNeeds(t *testing.T) {
	t.Parallel()
	s, args := committedSite(t, "")
	clitest.RunGit(t, s.dir, "remote", "add", "origin", "none")
	token, ssh := []string{"--git-token-file", s.path("site/token")}, []string{"--ssh-key", s.path("site/token"), "--known-hosts", s.path("site/token")}
	for _, tt := range []struct {
		remote, url string
		status      int
		remedy      []string
	}{
		{"https://127.0.0.1:1/a.git", "https://127.0.0.1:1/a.git", exitDone, token},
		{"https://ann:hunter2@127.0.0.1:1/a.git", "https://127.0.0.1:1/a.git", exitFailed, token},
		{"https://hunter2@127.0.0.1:1/a.git?token=hunter2", "https://127.0.0.1:1/a.git", exitFailed, token},
		{"git@127.0.0.1:a/b.git", "git@127.0.0.1:a/b.git", exitFailed, ssh},
		{"ssh://git:hunter2@127.0.0.1:1/a.git", "ssh://git@127.0.0.1:1/a.git", exitFailed, ssh},
		{"http://ann:hunter2@127.0.0.1:1/a.git", "", exitUsage, []string{"--url", s.dir}},
		{"https://ann:hunter2%@127.0.0.1:1/a.git", "", exitUsage, []string{"--url", s.dir}},
		{"ann:hunter2@127.0.0.1:a.git", "", exitUsage, []string{"--url", s.dir}},
	} {
		clitest.RunGit(t, s.dir, "remote", "set-url", "origin", tt.remote)
		r := provision(t, args...)
		r.says(t, tt.status, tt.remedy[0])
		if got := printedConfig(t, r).Serve.Git.URL; got != tt.url || strings.Contains(r.out+r.err, "hunter2") {
			t.Errorf("%s: the URL is %q:\n%s%s", tt.remote, got, r.out, r.err)
		}
		r = provision(t, append(args, tt.remedy...)...)
		r.says(t, exitDone)
		if _, err := servicecmd.NewGitSource(printedConfig(t, r).Serve.Git, t.TempDir(), source.Options{}); err != nil {
			t.Errorf("%s with %q: %v", tt.remote, tt.remedy, err)
		}
	}
}

func TestServeConfigForSignedCommitsAllowsNothingAndChecksTheSignature(t *testing.T) {
	t.Parallel()
	repository := newSignedRepository(t)
	s := bootedSite{t, repository.dir}
	s.put("nodes/prod/n1.yaml", "serial: A1\nbmc: {address: 192.0.2.1, username: op, passwordEnv: RACK_1}\n")
	s.put("provision.yaml", "inventory: nodes\nserve: {git: {url: 'file://"+s.dir+"', path: nodes, verifyKeys: ["+repository.signer+"]}}\n")
	for _, signed := range []bool{false, true} {
		repository.commit("Add a node", signed)
		r := provision(t, "serve", "config", "--config", s.path("provision.yaml"))
		if g := printedConfig(t, r).Serve.Git; g.Allow != nil || len(g.VerifyKeys) != 1 || (r.status == exitDone) != signed {
			t.Errorf("signed: %t: %+v", signed, r)
		}
	}
}

func TestServeConfigNamesAnIgnoredSecretAndItsRemedyWorks(t *testing.T) {
	clitest.UseSopsWithEmptyHome(t)
	s, _ := plainSite(t)
	provision(t, "serve", "config").says(t, exitUsage, "git init")
	clitest.CommitFolder(t, s.dir)
	provision(t, "serve", "config").says(t, exitFailed, "configs/prod/secrets.yaml", "provision init --sops")
	provision(t, "init", "--sops").says(t, exitDone)
	provision(t, "serve", "config").says(t, exitFailed, "committed")
	clitest.CommitFolder(t, s.dir)
	r := provision(t, "serve", "config")
	r.says(t, exitDone)
	if diff := cmp.Diff(map[string][]string{"sops": {"*"}}, printedConfig(t, r).Serve.Git.Allow); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestTheDaemonStartsFromServeConfigAndReachesTheBMCs(t *testing.T) {
	clitest.UseSopsWithEmptyHome(t)
	f := startFleet(t, fleet.Config{Nodes: 1})
	s := bootedSite{t, folderOf(f)}
	edit(t, f, "nodes/_defaults.yaml", s.path("bmc-password"), "bmc-password")
	s.apart(nil, "init", "--sops").says(t, exitDone)
	clone := s.clone()
	clone.apart(nil, "serve", "config", "--inventory", "nodes", "--out", f.ConfigFile(), "--force").says(t, exitDone)
	if err := os.RemoveAll(clone.dir); err != nil {
		t.Fatal(err)
	}
	d := startDaemon(t, f)
	if info := d.inventory(); info.Generation != clitest.RunGit(t, s.dir, "rev-parse", "HEAD") || info.Refused != nil {
		t.Errorf("in use: %+v", info)
	}
	answer, err := d.Plan(t.Context(), api.RunRequest{Cluster: "demo"})
	if err != nil || len(answer.Plan.Nodes) != 1 || answer.Plan.Nodes[0].Action != "install" {
		t.Errorf("the plan is %+v, %v", answer, err)
	}
}
