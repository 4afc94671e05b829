package host

import (
	"context"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/status/probe"
	"github.com/talos-provision/provision/provisioner/talos"
)

// ProbeSources returns what the daemon's probes reach the machines of a generation with.
func (h *Host) ProbeSources(g source.Generation) probe.Sources {
	accesses := machineconfig.NewAccesses(h.configs(g))
	return probe.Sources{
		Talos: func(n inventory.Node, timeout time.Duration) (probe.Talos, error) {
			access, err := accesses.Of(n)
			if access == nil {
				return nil, err
			}
			return talos.Admin{Access: access, Timeout: timeout}, nil
		},
		BMC:    func(ctx context.Context, n inventory.Node) (probe.BMC, error) { return h.Client(ctx, n) },
		Leases: h.leases(),

		NeedsBackupKey: len(h.BackupConfig().Recipients) > 0,
	}
}
