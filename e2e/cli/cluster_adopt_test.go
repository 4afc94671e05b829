package cli_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/programs"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/setup/adopt"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// adoptSite is a running cluster whose files are outside of the project, as those of another tool are.
type adoptSite struct {
	upgradeSite
	dir, old string
}

func newAdoptSite(t *testing.T, config fleet.Config) adoptSite {
	t.Helper()
	config.Clusters = []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}}
	s := adoptSite{upgradeSite: newUpgradeSite(t, config), old: t.TempDir()}
	s.dir = filepath.Dir(s.ConfigFile())
	for from, to := range map[string]string{"nodes/prod": "nodes", "configs/prod": "configs"} {
		if err := os.Rename(filepath.Join(s.dir, from), filepath.Join(s.old, to)); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func (s adoptSite) provision(args ...string) result {
	s.t.Helper()
	return provision(s.t, append([]string{"--config", s.ConfigFile()}, args...)...)
}

func (s adoptSite) adopt(args ...string) result {
	s.t.Helper()
	return s.provision(append([]string{"cluster", "adopt", "--talosconfig", filepath.Join(s.old, "configs", "talosconfig")}, args...)...)
}

func (s adoptSite) put(name, text string) {
	s.t.Helper()
	file := filepath.Join(s.dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		s.t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		s.t.Fatal(err)
	}
}

// files returns the content of the inventory and of the configs.
func (s adoptSite) files() map[string]string {
	s.t.Helper()
	files := map[string]string{}
	for _, folder := range []string{"nodes", "configs"} {
		err := fs.WalkDir(os.DirFS(s.dir), folder, func(name string, entry fs.DirEntry, err error) error {
			if files[name] = ""; err != nil || !entry.Type().IsRegular() {
				return err
			}
			content, err := os.ReadFile(filepath.Join(s.dir, name))
			files[name] = string(content)
			return err
		})
		if err != nil {
			s.t.Fatal(err)
		}
	}
	return files
}

// writesNothing checks the result of an adoption, and that it has left all files alone.
func (s adoptSite) writesNothing(args []string, status int, texts ...string) {
	s.t.Helper()
	before := s.files()
	s.adopt(args...).says(s.t, status, texts...)
	if diff := gocmp.Diff(before, s.files()); diff != "" {
		s.t.Errorf("the files have changed:\n%s", diff)
	}
}

// isAdopted checks the inventory against the machines and their configs, and returns its nodes.
func (s adoptSite) isAdopted() []inventory.Node {
	s.t.Helper()
	s.provision("inventory", "validate").says(s.t, 0)
	s.provision("config", "diff", "--cluster", "prod").says(s.t, 0)
	s.provision("cluster", "health", "prod").says(s.t, 0)
	tree, _, err := inventory.Load(filepath.Join(s.dir, "nodes"))
	if err != nil || len(tree.Nodes) != len(s.Machines()) {
		s.t.Fatal(tree, err)
	}
	for i, m := range s.Machines() {
		n := tree.Nodes[i]
		w, _ := n.Network()
		if got, want := fmt.Sprint(n.ID(), w.Address, n.MachineType(), n.TalosVersion, n.UUID, n.Install), fmt.Sprint("prod/"+m.Name, m.IP.String()+"/16", m.Role, before, m.Hardware.UUID, false); got != want {
			s.t.Errorf("the inventory has %s, want %s", got, want)
		}
		running, errRunning := machineconfig.Parse(m.Disk.State().MachineConfig)
		wanted, _, errWanted := machineconfig.Source{Inventory: filepath.Join(s.dir, "nodes")}.Render(n)
		if drift, err := compare.Configs(running, wanted); errRunning != nil || errWanted != nil || err != nil || len(drift.Keys) > 0 {
			s.t.Errorf("%s differs in %v: %v %v %v", n.Name, drift.Keys, errRunning, errWanted, err)
		}
	}
	return tree.Nodes
}

// hasNoSecret checks texts for the token of the machines.
func (s adoptSite) hasNoSecret(texts map[string]string) {
	s.t.Helper()
	_, token, _ := strings.Cut(string(s.Machines()[0].Disk.State().MachineConfig), "token: ")
	token, _, _ = strings.Cut(token, "\n")
	for name, text := range texts {
		if strings.Contains(text, token) {
			s.t.Errorf("%s has a secret", name)
		}
	}
}

func TestARunningClusterIsAdoptedWithItsBMCsAndNotTouched(t *testing.T) {
	s := newAdoptSite(t, fleet.Config{})
	edit(t, s.Fleet, "nodes/_defaults.yaml", "install: false", "install: true\ninstallDisk: /dev/sdz\nmachineConfig: other.yaml\ntalosconfig: other\nextraConfigPatches: [other.yaml]\ngateway: 10.9.9.9")
	old, _, err := inventory.Load(filepath.Join(s.old, "nodes"))
	if err != nil {
		t.Fatal(err)
	}
	bmcs := []string{old.Nodes[2].BMC.Address, old.Nodes[0].BMC.Address}
	s.writesNothing([]string{"--dry-run"}, 0, "would write", "secrets.yaml")

	r := s.adopt("--bmc", strings.Join(bmcs, ","), "-o", "json")
	var plan adopt.Plan
	if r.says(t, 0); json.Unmarshal([]byte(r.out), &plan) != nil || len(plan.Nodes) != 3 || plan.VersionContract != "v1.13" {
		t.Fatalf("the result is %s", r.out)
	}
	for i, n := range s.isAdopted() {
		s.withState(func(state *store.Store) error {
			found, err := machines.At(state, n)
			if found.Installed() == "" || found.Role != s.Machines()[i].Role {
				t.Errorf("the state does not know that %s is installed: %+v", n.Name, found.Machine)
			}
			return err
		})
		if want := []string{bmcs[1], "", bmcs[0]}[i]; n.BMC.Address != want {
			t.Errorf("%s has the BMC %q, want %q", n.Name, n.BMC.Address, want)
		}
	}
	s.provision("plan", "--cluster", "prod").says(t, 0)
	if diff := gocmp.Diff(s.each(1), s.boots()); diff != "" {
		t.Errorf("boots:\n%s", diff)
	}
	files := s.files()
	t.Log(files["nodes/prod/_defaults.yaml"], files["nodes/prod/node-01.yaml"])
	if info, err := os.Stat(filepath.Join(s.dir, "configs/prod/secrets.yaml")); err != nil || info.Mode().Perm() != 0o600 || files["configs/prod/.gitignore"] != "/secrets.yaml\n" {
		t.Errorf("the bundle is not protected: %v, %v, %q", info, err, files["configs/prod/.gitignore"])
	}
	files["configs/prod/secrets.yaml"], files["the output"] = "", r.out+r.err
	s.hasNoSecret(files)
	s.writesNothing(nil, exitRefused, "secrets.yaml exists")
}

func TestAdoptionCompletesTheFilesOfItsMachinesAndReplacesNoValue(t *testing.T) {
	s := newAdoptSite(t, fleet.Config{})
	first := s.Machines()[0]
	s.put("nodes/prod/other-name.yaml", "uuid: "+first.Hardware.UUID+"\n")
	s.writesNothing(nil, exitRefused, "other-name.yaml", first.Name+".yaml")
	if err := os.Remove(filepath.Join(s.dir, "nodes/prod/other-name.yaml")); err != nil {
		t.Fatal(err)
	}
	own := "nodes/prod/" + first.Name + ".yaml"
	s.put(own, "uuid: "+s.Machines()[1].Hardware.UUID+"\n")
	s.writesNothing(nil, exitRefused, "node-01.yaml", "different machine")
	s.put(own, "talosVersion: v1.12.1\n")
	s.writesNothing(nil, exitRefused, first.Name+".yaml:1", "talosVersion")

	s.put(own, "# in the cellar\ninstall: true\nuuid: "+first.Hardware.UUID+"\n")
	s.put("nodes/prod/_defaults.yaml", "machineConfig: old.yaml\n")
	s.adopt().says(t, 0)
	s.isAdopted()
	if text := s.files()[own]; !strings.Contains(text, "# in the cellar") {
		t.Errorf("the file has lost its comment:\n%s", text)
	}
}

func TestAnAdoptionThatIsKilledBetweenItsFilesIsFinishedByTheNextRun(t *testing.T) {
	t.Parallel()
	s := newAdoptSite(t, fleet.Config{})
	git, err := exec.LookPath("git")
	if err != nil {
		t.Fatal(err)
	}
	clitest.RunGit(t, s.dir, "init")
	// The writer asks git before each secret, so this one kills it between the .gitignore and the bundle.
	bin := t.TempDir()
	script := fmt.Sprintf("#!/bin/sh\n[ -e %s/configs/prod/.gitignore ] && kill -9 $PPID\nexec %s \"$@\"\n", s.dir, git)
	if err := programs.WriteScript(filepath.Join(bin, "git"), script); err != nil {
		t.Fatal(err)
	}
	killed := bootedSite{t, s.dir}.apart([]string{"PATH=" + bin}, "cluster", "adopt", "--config", s.ConfigFile(), "--talosconfig", s.old+"/configs/talosconfig")
	if !fileset.IsUnfinished(filepath.Join(s.dir, "nodes")) {
		t.Fatalf("it was not killed while it wrote: %+v", killed)
	}
	s.adopt().says(t, exitDone, "provision config diff")
	s.isAdopted()
}

func TestKubernetesNamesTheWorkersOfAClusterWithoutDiscovery(t *testing.T) {
	s := newAdoptSite(t, fleet.Config{Kubernetes: true})
	access, err := talos.LoadAccess(filepath.Join(s.old, "configs", "talosconfig"), "")
	if err != nil {
		t.Fatal(err)
	}
	var read []string
	_, err = adopt.Reader{Admin: etcdOnly{talos.Admin{Access: access}}, Progress: func(line string) { read = append(read, line) }}.Read(t.Context())
	for _, m := range s.Machines() {
		if err != nil || !strings.Contains(strings.Join(read, "\n"), m.IP.String()+"  "+m.Name) {
			t.Errorf("%s was not read: %q, %v", m.Name, read, err)
		}
	}
}

// etcdOnly knows the members that a cluster without discovery lists.
type etcdOnly struct{ talos.Admin }

func (a etcdOnly) Members(ctx context.Context, host string) ([]talos.ClusterMember, error) {
	members, err := a.Admin.Members(ctx, host)
	return slices.DeleteFunc(members, func(m talos.ClusterMember) bool { return m.Role == fleet.RoleWorker }), err
}

func TestAdoptedSecretsAreEncryptedWhateverKeysTheRuleOfSopsNames(t *testing.T) {
	keys := needs.Sops(t)
	s := newAdoptSite(t, fleet.Config{})
	rule := "creation_rules:\n- path_regex: ^configs/.*\\.sops\\.yaml$\n  age: " + keys.Recipient + "\n"
	s.put(".sops.yaml", rule+"  unencrypted_regex: token\n")
	s.writesNothing(nil, exitRefused, "unencrypted")

	s.put(".sops.yaml", rule+"  encrypted_regex: ^(data|key)$\n")
	s.adopt().says(t, 0, "secrets.sops.yaml")
	s.isAdopted()
	s.hasNoSecret(s.files())
}

func TestAnAdoptionReplacesTheVersionThatInitHasGivenTheCluster(t *testing.T) {
	t.Parallel()

	const defaults = "prod/_defaults.yaml"
	s := newAdoptSite(t, fleet.Config{})
	s.put("nodes/"+defaults, "talosVersion: v1.12.1\n")

	s.adopt().says(t, exitDone)

	tree, _, err := inventory.Load(filepath.Join(s.dir, "nodes"))
	if err != nil {
		t.Fatal(err)
	}

	for _, n := range tree.Nodes {
		if from := n.Origin("talosVersion").File; n.TalosVersion != before || from != defaults {
			t.Errorf("%s has Talos %s from %s, want %s from %s", n.Name, n.TalosVersion, from, before, defaults)
		}
	}
}
