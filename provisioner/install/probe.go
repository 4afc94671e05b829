package install

import (
	"cmp"
	"context"
	"fmt"

	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// probe asks the Talos API of the node once. The zero transition means that the node is not up yet.
func (n *node) probe(ctx context.Context) (transition, error) {
	host := cmp.Or(n.leaseInPlaceOfIP(ctx), n.host())
	if host == "" {
		return transition{}, nil
	}
	o := n.c.opts.Prober.Probe(ctx, host)
	if err := ctx.Err(); err != nil {
		return transition{}, err
	}
	switch o.State {
	case talos.Maintenance:
		if n.bootedOver && n.c.confirm(n.Node, o) == "" {
			return transition{}, failed(CauseMaintenanceAgain, "it was booted over its installation, and its disk has no config: it is in maintenance mode at %s. Nothing was written", host)
		}
		if n.lastObstacle = n.c.confirm(n.Node, o); n.lastObstacle != "" {
			return transition{}, nil
		}
		n.takeBackBoot(ctx)
		n.rememberAddress(host, o.Version)
		n.amend(func(r *store.Node) { r.SeenInMaintenance, r.TalosFacts = true, o.Facts })
		n.noteHardware(o)
		if n.volumes = o.Volumes; !n.goal.Installs() {
			if _, err := n.prepareDisks(ctx); err != nil {
				return transition{}, err
			}
		}
		return transition{State: Maintenance, Message: confirmation(host, o)}, nil
	case talos.Configured:
		fetched, known := n.runsFetchedConfig(ctx, host)
		if fetched {
			return n.mayHaveFetched(), nil
		}
		loaded := stages[n.observed().stage].rank >= stages[stageInitramfs].rank
		if n.bootedOver && loaded {
			n.rememberAddress(host, n.TalosVersion)
			return transition{State: Installed, Message: "runs Talos " + n.TalosVersion + " from the network, over its installation"}, nil
		}
		bootedConfigured := loaded && known
		if bootedConfigured || n.missedWipe(ctx, host) {
			return n.cameUpConfigured()
		}
		n.lastObstacle = "a configured Talos responds, and its identity is unknown"
	case talos.Unreachable:
		return transition{}, n.checkOtherAddress(ctx)
	}
	return transition{}, nil
}

// confirmation is the message for a confirmed node.
func confirmation(host string, o talos.Observation) string {
	if o.Version == "" {
		return "Talos is up in maintenance mode at " + host
	}
	return fmt.Sprintf("Talos %s is up in maintenance mode at %s", o.Version, host)
}
