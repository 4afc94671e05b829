package cli_test

import (
	"slices"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
)

func (s upgradeSite) reinstallAlone(node string, args ...string) result {
	s.t.Helper()

	return s.provision(slices.Concat([]string{"install", "--node", node, "--reinstall", node, "--no-drain", "--yes"}, args)...)
}

func TestI21AControlPlaneIsOnlyReadyWithItsStaticPods(t *testing.T) {
	t.Parallel()

	s := running(t, 3, 0, nil)
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms\n  readyTimeout: 5s")
	s.machine("node-02").Faults.NoStaticPods = true // from its next boot on

	s.reinstallAlone("node-02").says(t, exitFailed, "kube-apiserver")
	s.provision("install", "--yes").says(t, exitFailed, "kube-apiserver")
}

func TestI17AHealthyNodeIsOnlyReinstalledAfterTheBrokenControlPlanes(t *testing.T) {
	t.Parallel()

	broken := []string{"node-01", "node-02"}

	s := running(t, 3, 1, nil)
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")

	for _, name := range broken {
		s.machine(name).Faults.NoStaticPods = true
		s.undergo(name, fleet.Reset)
		s.eventually("its next boot", func() bool { return len(s.machine(name).Boots()) > 1 && s.running()[name] != "" })
	}

	s.eventually("etcd to be whole", func() bool { return s.reinstallAlone("node-01", "--dry-run").status == exitDone })

	for _, healthy := range []string{"node-03", "node-04"} {
		s.reinstallAlone(healthy, "--dry-run").says(t, exitRefused, "node-01", "node-02", "kube-apiserver")
		s.reinstallAlone(healthy).says(t, exitRefused)

		if wipes := s.countWipes(healthy); wipes != 0 {
			t.Fatalf("%s was wiped %d times", healthy, wipes)
		}
	}

	for _, name := range broken {
		s.machine(name).Faults.NoStaticPods = false
		s.reinstallAlone(name).says(t, exitDone)
	}

	s.reinstallAlone("node-03").says(t, exitDone)
	s.verdictIs(verdict.Healthy)
}
