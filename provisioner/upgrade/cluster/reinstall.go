package cluster

import (
	"cmp"
	"context"
	"fmt"

	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/upgrade/custom"
)

// ReinstallGuards returns the guards of a removal, for the reinstallation of working nodes (I17). Hooks are stored as those
// of a removal, so EndRemovalHooks also ends what a killed reinstallation owes.
func ReinstallGuards(ctx context.Context, o Options) (upgrade.Options, error) {
	u := newUpgrade(ctx, o)
	defer u.lost(nil) // it takes no Lease
	u.software, u.noBMC = upgrade.SoftwareRemoval, true
	u.applyPolicy()
	guards, err := u.guards()
	if err != nil {
		return guards, err
	}
	if set, configured := guards.Custom.(*custom.Set); configured {
		set.Kubernetes = u.findKubernetes
	}
	guards.Store = removalStore{runStore: runStore{u}}
	if guards.MaxUnavailable, err = lifecycle.ParseShare(cmp.Or(u.Request.MaxUnavailable, u.Config.MaxUnavailable)); err != nil {
		return guards, fmt.Errorf("upgrade.maxUnavailable: %w", err)
	}
	return guards, nil
}

// findKubernetes is connect for a cluster that was not observed. It looks for the control planes only if none is at its ip.
func (u *Upgrade) findKubernetes(ctx context.Context) (*kubernetes.Cluster, error) {
	if cluster, err := u.connect(ctx); err == nil {
		return cluster, nil
	}
	if err := u.identify(ctx); err != nil {
		return nil, err
	}
	return u.connect(ctx)
}
