package install

import (
	"context"
	"errors"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/talos"
)

// allReported returns a fleet with everything that BMCs have reported, also to earlier processes.
// It is only for reading. Before a machine is changed, its BMC is asked again (I1).
func (env *environment) allReported() (*observation.Fleet, error) {
	fleet := observation.NewFleet(env.current().Nodes)
	if env.opts.Store == nil {
		return fleet, nil
	}
	records, err := env.opts.Store.Nodes("")
	for _, r := range records {
		fleet.Learn(recordID(r), r.Facts)
	}
	return fleet, err
}

// KernelLog returns the newest lines of the kernel log of the node at a host, in maintenance or
// configured. Nothing of it is stored.
func (c *Controller) KernelLog(ctx context.Context, n inventory.Node, host string) ([]string, error) {
	known, err := c.env.allReported()
	if err != nil {
		return nil, err
	}
	lines, err := c.env.opts.Prober.MaintenanceLog(ctx, host, func(o talos.Observation) error {
		if known.IsNode(n, o.Facts) {
			return nil
		}
		return failed(api.CauseWrongMachine, "the machine that responds at %s is not %s: %s", host, n.Name, known.Match(o.Facts).Reason)
	})
	if !errors.Is(err, talos.ErrNotInMaintenance) {
		return lines, err
	}
	return c.env.adminOf(n).KernelLog(ctx, host)
}
