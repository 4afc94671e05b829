package install

import (
	"context"
	"errors"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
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

// ErrNoAddress means that nothing tells where a node is.
var ErrNoAddress = errors.New("the node's address is not known yet")

// KernelLog returns the newest lines of the kernel log of a node, in maintenance or configured. Nothing of it is stored.
func (c *Controller) KernelLog(ctx context.Context, n inventory.Node) ([]string, error) {
	fleet, err := c.env.allReported()
	if err != nil {
		return nil, err
	}

	m, err := c.env.observeToRead(ctx, fleet, n)

	switch {
	case err != nil:
		return nil, err
	case m.Conflict != "":
		return nil, failed(api.CauseWrongMachine, "%s", m.Conflict)
	case m.Host == "":
		return nil, ErrNoAddress
	case m.System == observation.Silent && m.Probe.Err != nil:
		return nil, m.Probe.Err
	case !m.RunsConfig():
		confirm := confirmIn(fleet, n)

		return c.env.opts.Prober.MaintenanceLog(ctx, m.Host, func(o talos.Observation) error { return confirm(o.Facts) })
	}

	return orNoAccess(c.env.accessIn(fleet, n)).KernelLog(ctx, m.Host)
}

// observeToRead finds and identifies a machine as a rollout does. What it takes from the state stays in that fleet.
func (env *environment) observeToRead(ctx context.Context, fleet *observation.Fleet, n inventory.Node) (*observation.Machine, error) {
	known, err := machines.Load(env.opts.Store)
	if err != nil {
		return nil, err
	}

	observer := env.observer(known)
	observer.Fleet = fleet

	return observer.One(ctx, observation.Target{Node: n, Trusts: func(store.Node) bool { return true }})
}
