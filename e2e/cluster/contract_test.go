package cluster_test

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/contract"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// The emulator passes the same tests in e2e/internal/contract.
func TestRealTalosKeepsTheContract(t *testing.T) {
	slow(t)
	t.Parallel()
	for _, version := range []string{taloslab.TalosVersion, taloslab.PreviousTalos, taloslab.LegacyTalos} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			runContract(t, version)
		})
	}
}

func runContract(t *testing.T, version string) {
	t.Helper()
	taloslab.RunVersion(t, version, 40*time.Minute, func(l *taloslab.Lab) {
		c := l.StartCluster(taloslab.Spec{Name: "contract", ControlPlanes: 3, Workers: 1, Contract: taloslab.LegacyContract})
		running := contract.Cluster{Version: version, Talosconfig: c.Talosconfig, VIP: c.Endpoint, CNIManifest: taloslab.CNIManifest, Poll: 500 * time.Millisecond}
		for i, n := range c.Nodes {
			if i < c.ControlPlanes {
				running.ControlPlanes = append(running.ControlPlanes, n.Address)
			} else {
				running.Workers = append(running.Workers, n.Address)
			}
		}
		contract.Run(t, running)
	})
}
