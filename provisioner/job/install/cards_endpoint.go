package install

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/talos"
)

// A shared patch may put the VIP on a NIC that only some control planes have. The endpoint works if one of them has it.

func (env *environment) hasOtherEndpointHolder(ctx context.Context, n inventory.Node) bool {
	return slices.ContainsFunc(env.current().of(n.Cluster), func(other inventory.Node) bool {
		return other.Name != n.Name && env.canHoldEndpoint(ctx, other)
	})
}

func (env *environment) canHoldEndpoint(ctx context.Context, n inventory.Node) bool {
	config, _, err := env.configOf(n)
	if err != nil || !config.ControlPlane() {
		return false
	}
	known, err := machines.At(env.opts.Store, n)
	if err != nil {
		return false
	}
	record, err := known.Record(env.opts.Store)
	host := cmp.Or(record.Address, n.IP)
	if err != nil || host == "" {
		return false
	}
	var links []talos.Link
	switch o := env.opts.Prober.Probe(ctx, host); {
	case env.inMaintenance(n, o):
		links = o.Links
	case o.State == talos.Configured:
		links, _ = env.adminOf(n).Links(ctx, host) // the state decides without them
	}
	if len(links) == 0 { // one that reboots into its installation has just passed this check
		return lifecycle.State(record.State) == lifecycle.Configured || step(record.Step) == stepApplying
	}
	_, err = seenNICs{host, record.BootMAC, links}.fit(n, config)
	return err == nil
}

// awaitControlPlaneBoots waits until the other control planes of the run have shown their NICs, or a boot's time is over.
func (cf *configuration) awaitControlPlaneBoots(ctx context.Context) error {
	n := cf.node

	deadline := time.Now().Add(n.env.budgets().BootTimeout)
	for n.env.active.bootsControlPlane(n.run) && time.Now().Before(deadline) {
		if err := clock.Sleep(ctx, n.env.opts.PollInterval); err != nil {
			return err
		}
	}
	return nil
}

// bootsControlPlane leaves out reinstallations, because they take turns and would wait for the one who asks.
func (an *activeNodes) bootsControlPlane(r *run) bool {
	for _, n := range an.list() {
		if n.run != r || n.reinstall || !n.config.ControlPlane() {
			continue
		}
		if !n.Ended() && n.State().Rank() < lifecycle.Maintenance.Rank() {
			return true
		}
	}
	return false
}
