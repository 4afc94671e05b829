package install

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/clock"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/talos"
)

// A shared patch may put the VIP on a NIC that only some control planes have. The endpoint works if one of them has it.

func (c *Controller) hasOtherEndpointHolder(ctx context.Context, n inventory.Node) bool {
	return slices.ContainsFunc(c.current().of(n.Cluster), func(other inventory.Node) bool {
		return other.Name != n.Name && c.canHoldEndpoint(ctx, other)
	})
}

func (c *Controller) canHoldEndpoint(ctx context.Context, n inventory.Node) bool {
	config, _, err := c.configOf(n)
	if err != nil || !config.ControlPlane() {
		return false
	}
	known, err := machines.At(c.opts.Store, n)
	if err != nil {
		return false
	}
	record, err := known.Record(c.opts.Store)
	host := cmp.Or(record.Address, n.IP)
	if err != nil || host == "" {
		return false
	}
	var links []talos.Link
	switch o := c.opts.Prober.Probe(ctx, host); {
	case c.inMaintenance(n, o):
		links = o.Links
	case o.State == talos.Configured:
		links, _ = c.adminOf(n).Links(ctx, host) // the state decides without them
	}
	if len(links) == 0 { // one that reboots into its installation has just passed this check
		return State(record.State) == Configured || step(record.Step) == stepApplying
	}
	_, err = seenNICs{host, record.BootMAC, links}.fit(n, config)
	return err == nil
}

// awaitControlPlaneBoots waits until the other control planes of the run have shown their NICs, or a boot's time is over.
func (n *node) awaitControlPlaneBoots(ctx context.Context) error {
	deadline := time.Now().Add(n.c.budgets().BootTimeout)
	for n.c.bootsControlPlane(n.run) && time.Now().Before(deadline) {
		if err := clock.Sleep(ctx, n.c.opts.PollInterval); err != nil {
			return err
		}
	}
	return nil
}

// bootsControlPlane leaves out reinstallations, because they take turns and would wait for the one who asks.
func (c *Controller) bootsControlPlane(r *run) bool {
	c.mu.Lock()
	nodes := slices.Collect(maps.Values(c.nodes))
	c.mu.Unlock()
	for _, n := range nodes {
		if n.run != r || n.reinstall || !n.config.ControlPlane() {
			continue
		}
		if !n.Ended() && n.State().Rank() < Maintenance.Rank() {
			return true
		}
	}
	return false
}
