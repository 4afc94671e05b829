package cli_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// oneAndOne is the smallest cluster with a worker.
var oneAndOne = []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}

// faulty returns a site in which the worker node-02 has a fault.
func faulty(t *testing.T, adjust func(*fleet.Machine)) upgradeSite {
	t.Helper()
	return newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, Adjust: func(m *fleet.Machine) {
		if m.Name == "node-02" {
			adjust(m)
		}
	}})
}

// The first node that fails stops the run. The verdict says what happened to this node, and no
// other node is touched.
func TestUpgradeStopsAtTheFirstFailureAndNamesIt(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name    string
		fault   func(*fleet.Machine)
		verdict string
		want    string
		boots   int
	}{
		{"rollback", func(m *fleet.Machine) { m.Faults.UpgradeRollsBack = true }, "rolled back", "runs " + before + " as before", 2},
		{"installer", func(m *fleet.Machine) { m.Faults.UpgradeExitCode = 1 }, "installer failed", "no space left on device", 1},
		{"maintenance", func(m *fleet.Machine) { m.Faults.UpgradeLosesConfig = true }, "maintenance again", "without its config", 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := faulty(t, tt.fault)
			r, events := s.run("--single-node")
			r.says(t, exitFailed, "node-02", tt.verdict, tt.want)
			last := events[len(events)-1]
			if last.Node != "node-02" || last.State != "Failed" || last.Message != tt.verdict || last.Hint == "" {
				t.Errorf("last event %+v", last)
			}
			if diff := cmp.Diff(map[string]int{"node-01": 1, "node-02": tt.boots}, s.boots()); diff != "" {
				t.Errorf("boots (-want +got):\n%s", diff)
			}
			// The state shows the failure afterwards. Another run does not begin while this one is
			// unfinished.
			shown := provision(t, "status", "--config", s.ConfigFile(), "--cluster", "prod", "-o", "json")
			var nodes []store.Node
			if err := json.Unmarshal([]byte(shown.out), &nodes); err != nil {
				t.Fatal(err)
			}
			if len(nodes) != 1 || nodes[0].State != "Failed" || !strings.Contains(nodes[0].Error, tt.want) {
				t.Errorf("status: %+v", nodes)
			}
			again, _ := s.run("--single-node")
			again.says(t, exitRefused, "is unfinished", "provision resume --cluster prod")
		})
	}
}

// If an installer image cannot be pulled, the run stops before it touches any node.
func TestUpgradeTouchesNothingWhenAnInstallerCannotBePulled(t *testing.T) {
	t.Parallel()
	s := faulty(t, func(m *fleet.Machine) { m.Faults.PullFails = true })
	r, events := s.run("--single-node")
	r.says(t, exitFailed, "image cannot be pulled", "node-02")
	if len(events) != 2 || events[0].Node+events[1].Node != "" || !strings.Contains(events[0].Message, ":"+after+" on node-[01-02]") {
		t.Errorf("want only the events of the pull and its failure: %+v", events)
	}
	if diff := cmp.Diff(s.each(1), s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
	s.provision("status").says(t, exitDone, "image cannot be pulled")
	// Nothing was begun, so nothing is unfinished.
	s.command("--abandon").says(t, exitUsage, "no unfinished rollout")
	startDaemon(t, s.Fleet)
	r, _ = s.run("--single-node")
	r.says(t, exitRefused, "image cannot be pulled", "node-02")
}

// Another machine may answer at the address of a node. It is not touched (I5).
func TestI5UpgradeRefusesAMachineThatIsNotTheNode(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, Adjust: func(m *fleet.Machine) {
		if m.Name == "node-02" {
			other := m.Hardware
			other.UUID, other.Serial, other.BoardSerial, other.MACs = "99999999-0000-4000-8000-000000000001", "OTHER1", "OTHERB1", []string{"02:00:00:00:00:01"}
			m.TalosIdentity = &other
		}
	}})
	r, _ := s.run("--single-node")
	r.says(t, exitRefused, "wrong-machine", "OTHER1", "belong to no node in the inventory")
	if diff := cmp.Diff(s.each(1), s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
}

// If two BMCs are swapped in the inventory, neither machine is proven to be the right one. Nothing
// is upgraded, and nothing is power cycled (I1).
func TestI1UpgradeRefusesSwappedBMCs(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne})
	machines := s.Machines()
	edit(t, s.Fleet, "nodes/prod/node-01.yaml", machines[0].BMC().URL(), machines[1].BMC().URL())
	edit(t, s.Fleet, "nodes/prod/node-02.yaml", machines[1].BMC().URL(), machines[0].BMC().URL())
	r, _ := s.run("--single-node", "--bmc-rescue")
	r.says(t, exitRefused, "wrong-machine", "is prod/node-02 and not prod/node-01", "refused, and nothing was touched")
	untouched(t, machines...)
	if diff := cmp.Diff(s.each(1), s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
	noSessions(t, s.Fleet)
}

// --abandon ends an upgrade that failed. A new one may then begin.
func TestUpgradeCanBeAbandoned(t *testing.T) {
	t.Parallel()
	s := faulty(t, func(m *fleet.Machine) { m.Faults.UpgradeExitCode = 1 })
	r, _ := s.run("--single-node")
	r.says(t, exitFailed)
	s.command("--abandon").says(t, exitDone, "of prod to Talos "+after, "abandoned", "node-02 was left in state Failed (installer failed)")
	s.command("--abandon").says(t, exitUsage, "no unfinished rollout")
	r, _ = s.run("--single-node", "--exclude", "node-02")
	r.says(t, exitDone)
	if diff := cmp.Diff(map[string]string{"node-01": after, "node-02": before}, s.running()); diff != "" {
		t.Errorf("running (-want +got):\n%s", diff)
	}
}

// An upgrade over two minor versions installs them one after the other, each in its newest patch.
// It does this only if the user asks for it.
func TestUpgradeOverTwoMinorsNamesTheStopsAndTakesThem(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "upgrades many machines")
	s := newUpgradeSite(t, fleet.Config{
		Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}, TalosVersion: "v1.12.4", Releases: []string{"v1.12.11", "v1.12.12", "v1.13.9", after},
	})
	args := slices.Concat(withoutKubernetes, []string{"--running-kubernetes", "v1.34.0", "--single-node", "--yes", "--to", after})
	s.command(args...).says(t, exitRefused, "path", "v1.12.4 -> v1.12.12 -> v1.13.9 -> "+after, "--stops")
	if diff := cmp.Diff(s.each(1), s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
	s.command(slices.Concat(args, []string{"--stops"})...).says(t, exitDone, "v1.12.12 -> v1.13.9 -> "+after)
	s.allRun(after)
	if diff := cmp.Diff(s.each(4), s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
}
