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
	taloslab.Run(t, 30*time.Minute, func(l *taloslab.Lab) {
		c := l.StartCluster(taloslab.Spec{Name: "contract", ControlPlanes: 3, Workers: 1})
		running := contract.Cluster{Talosconfig: c.Talosconfig, VIP: c.Endpoint, Poll: 500 * time.Millisecond}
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
