package cluster_test

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// The nodes run the code of the known Talos. This proves that a version number alone stops no job, and nothing about the next release.
func TestTheNextMinorVersionOfTalosIsUpgradedToAndManaged(t *testing.T) {
	slow(t)
	t.Parallel()
	taloslab.RunWithNextTalos(t, 40*time.Minute, func(l *taloslab.Lab) {
		c := l.StartCluster(taloslab.Spec{Name: "prod", ControlPlanes: 1, Workers: 1})
		adopt(l, c)

		l.SetKeys("nodes/prod/_defaults.yaml", "talosVersion: "+taloslab.NextTalos+"\n")
		enter(l, "provision inventory validate")
		enter(l, "sudo "+upgradeProd+" --single-node --yes")
		wantVersions(t, c, taloslab.NextTalos, "3.7.")
		wantEachNodeBackAfterOneReboot(t, l, c)
		enter(l, "provision cluster health prod")

		changeSysctl(t, l, c)

		recipient := shell(l, "age-keygen -o ../backup.key && age-keygen -y ../backup.key")
		l.WriteFile("provision.yaml", "backup: {recipients: ["+recipient+"]}\n")
		enter(l, "sudo provision cluster backup take prod && sudo provision cluster backup verify prod --identity ../backup.key")

		worker := c.Nodes[1]
		enter(l, "sudo provision reboot --cluster prod --yes --node "+worker.Name)
		if worker.Boots() != 3 {
			t.Errorf("%s has booted %d times, want three times", worker.Name, worker.Boots())
		}

		enter(l, "provision cluster health prod")
	})
}
