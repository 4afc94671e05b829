package cli_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/api"
)

// I8: a daemon is killed in the middle of an upgrade. The next daemon continues the upgrade by
// itself. No node is installed or booted twice because of this.
func TestI8AnUpgradeOfAKilledDaemonIsCarriedOn(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}})
	resume := s.PausePOST()
	d := startDaemon(t, s.Fleet)
	args := slices.Concat([]string{"upgrade", "--config", s.ConfigFile(), "--cluster", "prod", "--to", after, "--yes", "-o", "json", "--single-node"}, withoutKubernetes)
	first, _ := startTalking(t, args...)
	begun := first.await("the first install", reaches("Drained", ""))
	d.kill()
	resume()
	next := startDaemon(t, s.Fleet)
	next.until("the next daemon to finish the upgrade", func() bool { return !next.upgrade().Finished.IsZero() })
	if status := first.end(); status != exitDone {
		t.Errorf("the client that watched it through the restart ended with status %d, want %d", status, exitDone)
	}
	if u := next.upgrade(); u.ID != begun.Run || u.Outcome != api.UpgradeDone {
		t.Errorf("the next daemon has finished %+v, want %s", u, begun.Run)
	}
	s.allRun(after)
	if diff := cmp.Diff(s.each(2), s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
	untouched(t, s.Machines()...)
}

// upgrade returns the upgrade of the fleet's only cluster.
func (d *daemonProcess) upgrade() api.UpgradeInfo {
	d.t.Helper()
	all, err := d.Upgrades(d.t.Context())
	if err != nil {
		d.t.Fatal(err)
	}
	if len(all) == 0 {
		return api.UpgradeInfo{}
	}
	return all[0]
}
