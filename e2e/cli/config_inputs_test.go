package cli_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/inventory"
)

func (s adoptSite) move(from, to string) {
	s.t.Helper()
	if err := os.Rename(filepath.Join(s.dir, from), filepath.Join(s.dir, to)); err != nil {
		s.t.Fatal(err)
	}
}

func TestI20AnAdoptedClusterLosesNothingToAMissingInput(t *testing.T) {
	t.Parallel()
	s := newAdoptSite(t, fleet.Config{})
	old, _, err := inventory.Load(filepath.Join(s.old, "nodes"))
	if err != nil {
		t.Fatal(err)
	}
	s.adopt("--bmc", old.Nodes[2].BMC.Address).says(t, exitDone)
	refused := func(text string) {
		t.Helper()
		for _, args := range [][]string{{"config", "apply", "--no-drain", "--yes", "--single-node"}, {"install", "--reinstall", "node-03", "--no-drain", "--yes"}} {
			r := s.provision(append(args, "--cluster", "prod")...)
			if r.says(t, r.status, text); r.status == exitDone {
				t.Errorf("%s succeeds", args)
			}
		}
	}
	edit(t, s.Fleet, "nodes/prod/node-03.yaml", "install: false", "install: true")

	s.put("configs/prod/.gitignore", "/secrets.yaml\n/all/40-secrets.yaml\n")
	s.provision("inventory", "validate").says(t, exitDone, "all/40-secrets.yaml")
	s.provision("config", "diff", "--cluster", "prod").says(t, exitFailed, "all/40-secrets.yaml")
	refused("all/40-secrets.yaml")
	s.put("configs/prod/.gitignore", "/secrets.yaml\n")

	s.move("configs/prod/node", "deleted")
	refused("node/node-03 has no patches")
	s.move("deleted", "configs/prod/node")

	s.put("configs/prod/worker/50-more.yaml", "machine: {sysctls: {vm.a: b}}")
	r := s.provision("install", "--dry-run", "--cluster", "prod", "--reinstall", "node-03", "--no-drain")
	r.says(t, exitDone, "node-03: its new machine config differs from the running one: machine.sysctls.vm.a added")

	s.put("configs/prod/worker/tuning.patch", "machine: {sysctls: {vm.b: c}}")
	refused("worker/tuning.patch")
	s.move("configs/prod/worker/tuning.patch", "configs/prod/worker/tuning.bak")

	s.move("nodes/prod/node-02.yaml", "nodes/prod/crane-02.yaml")
	s.provision("inventory", "validate").says(t, exitUsage, "node/node-02/")
	r = s.provision("config", "apply", "--cluster", "prod", "--node", "crane-02", "--no-drain", "--yes")
	if r.says(t, r.status, "node/node-02/"); r.status == exitDone {
		t.Error("the renamed node is changed")
	}
	s.move("configs/prod/node/node-02", "configs/prod/node/crane-02")
	s.provision("inventory", "validate").says(t, exitDone)
	for _, m := range s.Machines() {
		if modes(m) != "" || len(m.Boots()) != 1 {
			t.Errorf("%s got %q, and booted %d times", m.Name, modes(m), len(m.Boots()))
		}
	}
}

func TestNoExecRunsNoProgramOfTheInventory(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne})
	mark := filepath.Join(t.TempDir(), "ran")
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "../../p.yaml", "'exec:touch "+mark+"'")
	provision(t, "inventory", "validate", "--no-exec", "--config", s.ConfigFile()).says(t, exitDone, "output of touch")
	s.provision("plan", "--no-exec").says(t, exitUsage, "configPatches.exec")
	if _, err := os.Stat(mark); err == nil {
		t.Error("the command has run")
	}
}
