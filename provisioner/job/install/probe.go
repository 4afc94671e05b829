package install

import (
	"cmp"
	"context"
	"fmt"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// probe asks the Talos API of the node once. The zero transition means that the node is not up yet.
func (nb *networkBoot) probe(ctx context.Context) (transition, error) {
	n := nb.node

	host := cmp.Or(nb.leaseInPlaceOfIP(ctx), n.host())
	if host == "" {
		return transition{}, nil
	}
	o := n.env.opts.Prober.Probe(ctx, host)
	if err := ctx.Err(); err != nil {
		return transition{}, err
	}
	nb.noteRefusal(ctx, o)
	switch o.State {
	case talos.Maintenance:
		if n.bootedOver && n.env.confirm(n.Node, o) == "" {
			return transition{}, failed(api.CauseMaintenanceAgain, "it was booted over its installation, and its disk has no config: it is in maintenance mode at %s. Nothing was written", host)
		}
		if nb.obstacle = n.env.confirm(n.Node, o); nb.obstacle != "" {
			return transition{}, nil
		}
		nb.bmc.takeBackBoot(ctx)
		n.rememberAddress(host, o.Version)
		n.amend(func(r *store.Node) { r.SeenInMaintenance, r.TalosFacts = true, o.Facts })
		n.noteHardware(o)
		if n.volumes = o.Volumes; !n.goal.Installs() {
			if _, err := nb.disks.prepareDisks(ctx); err != nil {
				return transition{}, err
			}
		}
		return transition{State: lifecycle.Maintenance, Message: confirmation(host, o)}, nil
	case talos.Configured:
		fetched, known := nb.runsFetchedConfig(ctx, host)
		if fetched {
			return nb.mayHaveFetched(), nil
		}
		loaded := stages[n.trace.observed().stage].rank >= stages[stageInitramfs].rank
		if n.bootedOver && loaded {
			n.rememberAddress(host, n.TalosVersion)
			return transition{State: lifecycle.Installed, Message: "runs Talos " + n.TalosVersion + " from the network, over its installation"}, nil
		}
		bootedConfigured := loaded && known
		if bootedConfigured && !n.wipes() {
			n.noteInstallation()
			return leaveNetwork("a configured Talos responds: its disk holds an installation"), nil
		}
		if bootedConfigured || nb.missedWipe(ctx, host) {
			return nb.cameUpConfigured()
		}
		nb.obstacle = "a configured Talos responds, and its identity is unknown"
	case talos.Unreachable:
		return transition{}, nb.checkOtherAddress(ctx)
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
