package servicecmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
)

// startFollowing opens the inventory as a daemon with a configuration does. It returns the commit in use, or "".
func startFollowing(t *testing.T, config string) (f *followed, commit, said string) {
	t.Helper()
	var errOut strings.Builder
	s, err := (&session.App{ErrOut: &errOut, Flags: session.Flags{Config: config, LogLevel: "error"}}).Open()
	if err != nil {
		t.Fatal(err)
	}
	f = &followed{session: s, settings: newDaemonSettings(s)}
	if err := f.open(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	g, _ := f.src.Load(t.Context())
	return f, g.ID, errOut.String()
}

// earlierDaemon has the checkouts that the source of ad17045 has left, before there was serve.git.allow, and their remote. Its
// inventory names a variable, a file of the host and a Job.
type earlierDaemon struct {
	folder
	first string
}

func newEarlierDaemon(t *testing.T) earlierDaemon {
	t.Helper()
	d := earlierDaemon{folder{t, t.TempDir()}, "54d2246e5576e2d30d65af1cd7313b60e824360e"}
	clitest.UnpackArchive(t, "../testdata/released/checkouts-without-allow.tar.gz", d.dir)
	meta := "state/inventory/current/meta.json"
	d.put(meta, strings.Replace(clitest.ReadFile(t, d.path(meta)), "/tmp/git-old", d.dir, 1))
	return d
}

// uses starts the daemon with more lines below serve.git, and returns what it says.
func (d earlierDaemon) uses(when, lines, want string) (said string) {
	d.t.Helper()
	lines = strings.ReplaceAll("\n"+lines, "\n", "\n    ")
	d.put("provision.yaml", "state: "+d.path("state")+"\nserve:\n  git:\n    path: nodes\n    url: file://"+d.path("repo")+lines)
	f, got, said := startFollowing(d.t, d.path("provision.yaml"))
	if got != want {
		d.t.Errorf("%s: the daemon uses %q, want %q; refused: %v", when, got, want, f.src.Status().Refusal)
	}
	return said
}

func (d earlierDaemon) commit(name, text string) string {
	d.t.Helper()
	d.put("repo/"+name, text)
	return clitest.CommitFolder(d.t, d.path("repo"))
}

func TestADaemonFromBeforeTheAllowListStarts(t *testing.T) {
	t.Parallel()
	d := newEarlierDaemon(t)
	if err := os.RemoveAll(d.path("repo")); err != nil {
		t.Fatal(err)
	}
	_, list, _ := strings.Cut(d.uses("without its remote", "", d.first), "\n")
	var told struct{ Allow map[string][]string }
	if err := yaml.Unmarshal([]byte(list), &told); err != nil || len(told.Allow) != 3 || told.Allow["bmc.passwordEnv"][0] != "BMC_PASSWORD" {
		t.Fatalf("the list to add is %q: %v", list, err)
	}
	if said := d.uses("with the list", list, d.first); said != "" {
		t.Errorf("with the list, it says %s", said)
	}
	d.uses("with an entry removed", strings.Replace(list, "BMC_PASSWORD", "OTHER", 1), "")
	d.uses("with the list removed", "", "")
}

func TestADaemonInheritsOnlyWhatItHadAccepted(t *testing.T) {
	t.Parallel()
	d := newEarlierDaemon(t)
	d.commit("nodes/prod/n2.yaml", "serial: A2\nbmc: {passwordEnv: CLOUD_TOKEN}\n")
	d.uses("a new variable while it was down", "", d.first)
	later := d.commit("nodes/prod/n2.yaml", "serial: A2\n")
	d.uses("a later commit", "", later)
	job := clitest.ReadFile(t, d.path("repo/jobs/noout.yaml"))
	d.commit("jobs/noout.yaml", strings.ReplaceAll(job, "name: a", "name: b"))
	d.uses("another Job", "", later)
	d.put("repo/jobs/noout.yaml", job)
	later = d.commit("nodes/prod/n2.yaml", "serial: A2\nbmc: {passwordEnv: RACK_2}\n")
	d.uses("an added entry", "allow: {bmc.passwordEnv: [RACK_2]}", later)
	d.uses("that entry removed", "", "")
	if err := os.Remove(allowlist.Inheritance(d.path("state/inventory")).File()); err != nil {
		t.Fatal(err)
	}
	d.uses("the inherited entries deleted", "allow: {bmc.passwordEnv: [RACK_2]}", "")
	d.uses("everything deleted", "", "")
}

func TestADaemonThatHasAnAllowListInheritsNothing(t *testing.T) {
	t.Parallel()
	d := newEarlierDaemon(t)
	d.uses("with a list that lacks entries", "allow: {bmc.passwordEnv: [BMC_PASSWORD]}", "")
	d.uses("without it afterwards", "", "")
}

// RunProvision runs a command that has to succeed. TestMain sets it, because only an external test may import package cli.
var RunProvision func(t *testing.T, args ...string)

func TestACommitRotatesTheEncryptedPassword(t *testing.T) {
	clitest.UseSopsWithEmptyHome(t)
	s := folder{t, t.TempDir()}
	t.Chdir(s.dir)
	s.put("provision.yaml", "inventory: "+s.path("nodes")+"\nstate: "+s.path("state")+"\n")
	s.put(".gitignore", "/bmc-password\n/state\n")
	s.put("bmc-password", "0123: #secret\n")
	s.put("nodes/_defaults.yaml", "bmc:\n  username: op\n  passwordFile: bmc-password\n")
	s.put("nodes/prod/n1.yaml", "serial: A1\nbmc:\n  address: 127.80.128.1\n")
	RunProvision(t, "init", "--sops")
	clitest.CommitFolder(t, s.dir)
	config := filepath.Join(t.TempDir(), "daemon.yaml")
	RunProvision(t, "serve", "config", "--out", config)
	host := t.TempDir()
	t.Chdir(host)
	f, _, _ := startFollowing(t, config)
	b := inventory.BMC{PasswordFile: "bmc-password.sops.yaml"}
	if got, err := f.password(t.Context(), b); got != "0123: #secret" {
		t.Errorf("the password is %q, %v", got, err)
	}

	t.Chdir(s.dir)
	if err := os.Remove(b.PasswordFile); err != nil {
		t.Fatal(err)
	}
	s.put("bmc-password", "rotated\n")
	defaults := clitest.ReadFile(t, "nodes/_defaults.yaml")
	s.put("nodes/_defaults.yaml", strings.Replace(defaults, b.PasswordFile, "bmc-password", 1))
	RunProvision(t, "init", "--sops")
	t.Chdir(host)
	follows := func() {
		t.Helper()
		commit := clitest.CommitFolder(t, s.dir)
		if g, err := f.src.Load(t.Context()); g.ID != commit {
			t.Fatalf("the commit is not used: %v, %v", err, f.src.Status().Refusal)
		}
	}
	follows()
	if got, err := f.password(t.Context(), b); got != "rotated" {
		t.Errorf("after the commit, the password is %q, %v", got, err)
	}

	// A job that began before must not fall back to a file of the host, which nobody has allowed.
	if err := os.Rename(s.path(b.PasswordFile), b.PasswordFile); err != nil {
		t.Fatal(err)
	}
	s.put("nodes/_defaults.yaml", strings.Replace(defaults, "  passwordFile: "+b.PasswordFile, "", 1))
	follows()
	if got, err := f.password(t.Context(), b); err == nil {
		t.Errorf("the host's password %q is used", got)
	}
}

type folder struct {
	t   *testing.T
	dir string
}

func (f folder) path(name string) string { return filepath.Join(f.dir, name) }

func (f folder) put(name, text string) {
	f.t.Helper()
	if err := os.MkdirAll(filepath.Dir(f.path(name)), 0o700); err != nil {
		f.t.Fatal(err)
	}
	clitest.WriteFile(f.t, f.path(name), text)
}
