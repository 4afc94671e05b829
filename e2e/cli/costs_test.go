package cli_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/internal/generated"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/api"
)

// newCountingSite returns the running control plane node-01 and three workers, whose configs are generated.
func newCountingSite(t *testing.T) upgradeSite {
	t.Helper()

	s := upgradeSite{t, startFleet(t, fleet.Config{
		Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 3}}, PerChassis: 1, TalosVersion: generated.TalosVersion,
		Installed: true, Kubernetes: true,
		Supply: generated.Supply("prod", map[string]string{"a.yaml": "machine: {sysctls: {vm.a: '1'}}\n"}),
	})}

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	if err := s.AwaitReady(ctx); err != nil {
		t.Fatal(err)
	}

	return s
}

func TestACommandConnectsOnceToEachNode(t *testing.T) {
	t.Parallel()

	s := newCountingSite(t)

	for line, want := range map[string]fleet.Connections{
		"plan": {Talos: 1, BMC: 1}, "cluster health": {Talos: 1}, "config diff": {Talos: 1},
	} {
		before := map[string]fleet.Connections{}
		for _, m := range s.Machines() {
			before[m.Name] = m.Connections()
		}

		s.provision(strings.Fields(line)...).says(t, exitDone)

		for _, m := range s.Machines() {
			now := m.Connections()
			if got := (fleet.Connections{Talos: now.Talos - before[m.Name].Talos, BMC: now.BMC - before[m.Name].BMC}); got != want {
				t.Errorf("%s: %s has accepted %+v, want %+v", line, m.Name, got, want)
			}
		}
	}
}

func TestACommandOnlyRendersTheWorkersThatItNeeds(t *testing.T) {
	t.Parallel()

	s := newCountingSite(t)
	script, log := filepath.Join(folderOf(s.Fleet), "count.sh"), filepath.Join(folderOf(s.Fleet), "rendered")

	// Each config now differs from the running one, and its rendering leaves a line.
	writeFile(t, log, "")
	writeFile(t, script, "echo $1 >>'"+log+"'\necho 'machine: {sysctls: {vm.a: \"2\"}}'\n")
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "all/]", "all/, 'exec:sh "+script+" {{ .name }}']")

	expectWorkers := func(after string, want ...string) {
		t.Helper()

		text, err := os.ReadFile(log)
		workers := slices.DeleteFunc(strings.Fields(string(text)), func(name string) bool { return name == "node-01" })

		if err != nil || !slices.Equal(slices.Compact(workers), want) {
			t.Errorf("after %s, the workers %q are rendered, want %q: %v", after, workers, want, err)
		}
	}

	s.provision("cluster", "kubeconfig", "--out", "-").says(t, exitDone)
	expectWorkers("cluster kubeconfig")

	r := s.provision("plan", "--node", "node-03", "-o", "json")
	r.says(t, exitDone)
	expectWorkers("plan", "node-03")

	var plan struct {
		Rollouts   []api.Rollout
		Uncompared []string
	}

	err := json.Unmarshal([]byte(r.out), &plan)
	if err != nil || len(plan.Uncompared) > 0 || len(plan.Rollouts) != 1 {
		t.Fatalf("the plan is %+v: %v", plan, err)
	}

	if config := plan.Rollouts[0]; len(config.Nodes) != 1 || config.Nodes[0].Node != "node-03" || len(config.Obstacles) > 0 {
		t.Errorf("the rollout is %+v", config)
	}
}

func TestAClusterStaysReadyWithACommitThatChangesNoInput(t *testing.T) {
	t.Parallel()

	s := newGitSite(t, fleet.Config{Clusters: oneAndOne}, "", "")
	first := s.d.inventory()

	s.push()

	second := s.d.inventory()
	if !second.LastChange("prod").Equal(first.Loaded) {
		t.Errorf("the inventory was loaded at %v, and is now %+v", first.Loaded, second)
	}

	s.d.untilCondition("Ready", func(c api.Condition) bool { return c.Status == api.ConditionReady && c.Commit == second.Generation })

	put(t, s.Fleet, "p.yaml", "machine: {sysctls: {vm.a: '1'}}")
	s.push()
	s.d.untilCondition("OutOfSync", func(c api.Condition) bool { return c.Status == api.ConditionOutOfSync })
}

func TestACommandInAnEmergencyDoesNotWaitForAFetch(t *testing.T) {
	t.Parallel()

	s := newGitSite(t, fleet.Config{Clusters: oneAndOne}, "", "")
	s.d.stop()
	edit(t, s.Fleet, "provision.yaml", "poll: 200ms", "poll: 1h")
	s.d = startDaemon(t, s.Fleet)

	// An ordinary release waits for a fetch, so the daemon's first one cannot see the push.
	s.provision("hold", "node-02", "--reason", "dimm").says(t, exitDone)
	s.provision("release", "node-02").says(t, exitDone)
	s.provision("hold", "node-02", "--reason", "dimm").says(t, exitDone)

	inUse := s.d.inventory().Generation

	clitest.RunGit(t, folderOf(s.Fleet), "commit", "-q", "-a", "-m", "Poll less")
	clitest.RunGit(t, folderOf(s.Fleet), "push", "-q")
	s.provision("release", "node-02", "--ignore-controller").says(t, exitDone)

	if info := s.d.inventory(); info.Generation != inUse || info.Looking {
		t.Errorf("the daemon had the commit %s, and has fetched: %+v", inUse, info)
	}
}
