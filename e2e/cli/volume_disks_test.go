package cli_test

import (
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
)

// addLostVolume gives the worker a user volume on a disk that it lacks.
func addLostVolume(m *fleet.Machine) {
	if m.Role == fleet.RoleWorker {
		m.AddVolume("data", "/dev/vdb")
		m.Devices = talosnode.DefaultDevices()
	}
}

func TestANodeWhoseVolumeMatchesNoDiskIsNotInstalled(t *testing.T) {
	t.Parallel()

	s := upgradeSite{t, newClusters(t, addLostVolume, oneAndOne...)}
	s.provision("install", "--yes").says(t, exitRefused, "UserVolumeConfig data")
	s.provision("plan").says(t, exitRefused, "UserVolumeConfig data")

	if s.machine("node-02").Disk.State().Configured() {
		t.Error("it has got its config")
	}
}

func TestAFailedVolumeOfAReadyNodeDegradesItsCluster(t *testing.T) {
	t.Parallel()

	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, Adjust: addLostVolume})
	s.allowInstalls()

	s.verdictIs(verdict.Healthy, string(verdict.VolumeFailed))
	s.awaitCause(causes.VolumeFailed)
	s.provision("plan", "--reinstall", "node-02", "--no-drain").says(t, exitRefused, "UserVolumeConfig data")
}
