package cli_test

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/status/health"
)

const (
	knownTalos    = "v1.15.0"
	untestedTalos = "v1.16.0"
	distantTalos  = "v1.18.0"

	futureKey      = "machine." + talosnode.FutureKey
	futureDocument = "---\napiVersion: v1alpha1\nkind: " + talosnode.FutureKind + "\nsetting: stays\n"
)

// moveAhead does what an operator does with talosctl: it gives every node a newer Talos, and a config that only that can read.
func (s upgradeSite) moveAhead(version string) {
	s.t.Helper()

	for _, m := range s.Machines() {
		err := m.Disk.Update(func(d *talosnode.DiskState) {
			config := strings.Replace(string(d.MachineConfig), "\nmachine:\n", "\nmachine:\n    "+talosnode.FutureKey+": stays\n", 1)
			d.MachineConfig = []byte(config + futureDocument)
			d.Version = version
		})
		if err != nil {
			s.t.Fatal(err)
		}

		s.onNode("bmc", m.Name, "power", "cycle", "--yes").says(s.t, exitDone)
		s.eventually(m.Name+" to run "+version, func() bool { return s.running()[m.Name] == version })
	}

	s.eventually("a healthy cluster", func() bool {
		var report health.Report
		err := json.Unmarshal([]byte(s.provision("cluster", "health", "-o", "json").out), &report)

		return err == nil && report.Status == verdict.Healthy
	})
}

func (s upgradeSite) wantFutureKept(job string) {
	s.t.Helper()

	for _, m := range s.Machines() {
		for _, config := range [][]byte{m.ActiveConfig(), m.StoredConfig()} {
			if got := bytes.Count(config, []byte(": stays")); got != 2 {
				s.t.Errorf("after %s, %s has %d of its 2 unknown settings", job, m.Name, got)
			}
		}
	}
}

func (s upgradeSite) plannedCodes(args ...string) (codes []finding.Code) {
	s.t.Helper()

	var plan rollout.Plan
	r := s.command(append(args, "--single-node", "--dry-run", "-o", "json")...)
	if err := json.Unmarshal([]byte(r.out), &plan); err != nil {
		s.t.Fatalf("%v: %+v", err, r)
	}

	for _, f := range plan.All() {
		codes = append(codes, f.Code)
	}

	return codes
}

func TestADaemonLeavesTheFirstUpgradeToAnUntestedTalosToAnOperator(t *testing.T) {
	t.Parallel()
	s := newGitSite(t, fleet.Config{Clusters: oneAndTwoWorkers, TalosVersion: knownTalos}, "  autoUpgrade: true\n", "")

	edit(t, s.Fleet, "nodes/_defaults.yaml", "talosVersion:", "kubernetesVersion: v1.39.0\ntalosVersion:")
	s.pushTalos(knownTalos, untestedTalos)
	s.d.untilCondition("out of sync", func(c api.Condition) bool { return c.Status == api.ConditionOutOfSync })
	s.command("--node", "node-03", "--yes").says(t, exitDone)
	s.d.untilCondition("still out of sync", func(c api.Condition) bool { return c.Status == api.ConditionOutOfSync })
	s.d.stays("the other nodes", func() bool { return s.machine("node-02").Installers()+s.machine("node-01").Installers() == 0 })

	pasteNext(t, s.Fleet, s.provision("status"))
	s.allRun(untestedTalos)

	s.d.untilCondition("the Kubernetes upgrade", func(c api.Condition) bool {
		return c.Status == api.ConditionOutOfSync && c.Blockers[0].Reason == "kubernetes"
	})
	pasteNext(t, s.Fleet, s.provision("status"))
	s.untilReady()

	s.pushTalos(untestedTalos, "v1.16.1")
	s.d.until("the patch release", func() bool { return s.running()["node-01"] == "v1.16.1" })
}

func TestANodeOfTheNextTalosKeepsWhatIsUnknownThroughEveryJob(t *testing.T) {
	t.Parallel()
	s := &gitSite{upgradeSite: newPatchedSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndTwoWorkers, TalosVersion: knownTalos})}
	s.policy("{singleNode: true}")
	s.nameNoInstaller()
	s.moveAhead(untestedTalos)

	if codes := s.plannedCodes(); !slices.Contains(codes, finding.CodeTalosTooNew) || slices.Contains(codes, finding.CodeDowngrade) {
		t.Errorf("with the old version in the inventory, the plan has %v", codes)
	}

	edit(t, s.Fleet, "nodes/_defaults.yaml", knownTalos, untestedTalos)

	var diffs []health.ConfigDiff
	r := s.provision("config", "diff", "-o", "json")
	if err := json.Unmarshal([]byte(r.out), &diffs); err != nil || r.status != exitDone {
		t.Fatalf("%v: %+v", err, r)
	}
	if diff := cmp.Diff([]string{futureKey, talosnode.FutureKind}, diffs[0].NotCompared); diff != "" {
		t.Errorf("not compared (-want +got):\n%s", diff)
	}

	put(t, s.Fleet, "p.yaml", "machine: {sysctls: {vm.swappiness: '10'}, env: {NEEDS: reboot}}\n")

	for _, job := range [][]string{
		{"config", "apply"}, {"reboot"}, {"upgrade", "--to", "v1.16.1"}, {"upgrade", "--kubernetes", "v1.39.0"},
	} {
		s.provision(append(job, "--yes")...).says(t, exitDone)
		s.wantFutureKept(strings.Join(job, " "))
	}

	if codes := s.plannedCodes("--to", knownTalos, "--downgrade"); !slices.Contains(codes, finding.CodeConfigRefused) {
		t.Errorf("the older Talos could not read the config, but the plan has only %v", codes)
	}

	edit(t, s.Fleet, "nodes/_defaults.yaml", "talosVersion:", "kubernetesVersion: v1.38.0\ntalosVersion:")
	if r := s.provision("plan"); !strings.Contains(r.out, string(finding.CodeKubernetesDowngrade)) || strings.Contains(r.out, "-> v1.38.0") {
		t.Errorf("after a revert of Kubernetes, the plan is:\n%s", r.out)
	}

	s.provision("upgrade", "--kubernetes", "v1.40.0", "--dry-run").says(t, exitRefused)

	if codes := s.plannedCodes("--to", "v1.17.0"); !slices.Contains(codes, finding.CodeTalosTooNew) {
		t.Errorf("two minor versions ahead, the plan has %v", codes)
	}
}

func TestANodeThatIsFarAheadStaysManageable(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndTwoWorkers, TalosVersion: knownTalos})
	enableBackups(t, s.Fleet, "keep: 2")
	s.moveAhead(distantTalos)

	for _, view := range []string{"plan", "status"} {
		if r := s.provision(view); strings.Contains(r.out, "--downgrade") || strings.Contains(r.out, "-> "+knownTalos) {
			t.Errorf("%s proposes a downgrade:\n%s", view, r.out)
		}
	}

	if codes := s.plannedCodes("--downgrade"); slices.ContainsFunc(codes, func(c finding.Code) bool { return c != finding.CodeTalosTooNew }) {
		t.Errorf("the plan of a downgrade has %v", codes)
	}

	s.onNode("hold", "node-02", "--reason", "repair").says(t, exitDone)
	s.onNode("release", "node-02").says(t, exitDone)
	s.onNode("reboot", "node-02", "--yes").says(t, exitDone)
	s.backup("take", "prod").says(t, exitDone)

	put(t, s.Fleet, "p.yaml", "machine: {sysctls: {vm.swappiness: '10'}}\n")
	s.provision("config", "apply", "--yes").says(t, exitDone)
	s.wantFutureKept("a config change")

	edit(t, s.Fleet, "nodes/_defaults.yaml", knownTalos, distantTalos)
	s.onNode("reboot", "node-02", "--yes").says(t, exitDone)
	s.remove("node-03", "--yes").says(t, exitDone)
	if diff := cmp.Diff([]string{"node-01", "node-02"}, s.nodeObjects()); diff != "" {
		t.Errorf("Nodes (-want +got):\n%s", diff)
	}
}

func TestARotationRefusesAConfigThatItCannotRead(t *testing.T) {
	t.Parallel()
	s := newRotationSite(t, fleet.Config{TalosVersion: knownTalos}, 1)
	s.moveAhead(untestedTalos)

	s.upgradeSite.provision("cluster", "rotate", "--single-node", "--yes").says(t, exitRefused, futureKey)
	s.wantPass("")
}

func TestAClusterOfTheNextTalosIsInstalled(t *testing.T) {
	t.Parallel()
	s := upgradeSite{t, startFleet(t, fleet.Config{Clusters: oneAndTwoWorkers, MachineConfigs: true, TalosVersion: untestedTalos})}

	s.provision("install", "--yes").says(t, exitDone)
	s.allRun(untestedTalos)
}

func TestI12ARestoreWipesNoUntestedTalosThatHidesItsEtcdMembership(t *testing.T) {
	t.Parallel()

	for name, isHidden := range map[string]bool{"hidden": true, "reported": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			s := newRestoreSite(t, fleet.Config{TalosVersion: untestedTalos, Adjust: func(m *fleet.Machine) { m.Faults.NoEtcdMembership = isHidden }})

			if isHidden {
				s.refuses(string(preflight.CodeUnreachable), "--accept-data-loss")
				return
			}

			s.restore("--accept-data-loss", "--yes").says(t, exitDone)
			s.isRestored("backed up", 1, threePlanes...)
		})
	}
}
