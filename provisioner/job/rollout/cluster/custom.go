package cluster

import (
	"fmt"
	"slices"

	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/safety/hooks"
)

// checkCalls is how many calls the checks together may take time for.
const checkCalls = 4

// custom returns the checks and hooks from provision.yaml, which are for all clusters, and those from the files of this
// cluster.
func (u *Upgrade) custom(limits guard.Timeouts) (guard.Custom, error) {
	if u.Live.Clients.Custom != nil {
		return u.Live.Clients.Custom, nil
	}
	own := u.Tree.Policy(u.Request.Cluster).In(u.Inventory)
	set := &hooks.Set{
		Cluster: u.Request.Cluster, Kubernetes: u.connect,
		Checks: slices.Concat(u.Config.Checks, own.Checks), Hooks: slices.Concat(u.Config.Hooks, own.Hooks),
		LookTimeout: checkCalls * limits.Call, Patience: limits.Gate, Poll: limits.Poll,
	}
	if u.SkipsChecks {
		set.Checks = nil
	}
	if err := set.Checks.Consistent(); err != nil {
		return nil, fmt.Errorf("upgrade.checks of %s and of the inventory together %w", u.settingsFile(), err)
	}
	if err := set.Hooks.Consistent(); err != nil {
		return nil, fmt.Errorf("upgrade.hooks of %s and of the inventory together %w", u.settingsFile(), err)
	}
	return set, set.Check()
}
