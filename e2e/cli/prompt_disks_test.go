package cli_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
)

func TestTheConfirmationNamesEachInstallDisk(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}, MachineConfigs: true})
	provision(t, "install", "prod", "--config", f.ConfigFile(), "--until", "maintenance", "--yes").says(t, exitDone)
	r := provisionAt(t, strings.NewReader("no\n"), true, "install", "prod", "--config", f.ConfigFile(), "--no-tui")
	r.says(t, exitRefused, "2 to install, 0 to resume")
	for name, n := range planned(t, f, "prod") {
		if !strings.HasPrefix(n.InstallDisk, "/dev/vda") || !strings.Contains(r.err, n.InstallDisk+"\n") {
			t.Errorf("%s has the install disk %q, and the prompt is:\n%s", name, n.InstallDisk, r.err)
		}
	}
}
