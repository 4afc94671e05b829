package host

import (
	"context"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/job/remove"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Upgrade makes an upgrade of the nodes of a generation.
func (h *Host) Upgrade(ctx context.Context, r api.UpgradeRequest, g source.Generation, c *install.Controller, publish func(store.Event)) (daemon.Upgrade, error) {
	u, err := cluster.New(ctx, h.clusterOptions(r, g, c, publish))
	if err != nil {
		return nil, err
	}
	return upgrade{u}, nil
}

// upgrade adds what package remove does with the rollouts of a cluster.
type upgrade struct{ *cluster.Upgrade }

func (u upgrade) EndRemovalHooks(ctx context.Context) error {
	return remove.EndRemovalHooks(ctx, u.Upgrade)
}

// PlanCommit compares the nodes of a generation with an untrusted commit.
func (h *Host) PlanCommit(ctx context.Context, name string, inUse source.Generation, p source.Proposal) (api.CommitPlan, error) {
	return cluster.PlanCommit(ctx, h.clusterOptions(api.UpgradeRequest{Cluster: name}, inUse, nil, nil), p)
}

// Removal makes the removal of a node from its cluster.
func (h *Host) Removal(ctx context.Context, r api.RemovalRequest, by string, g source.Generation, publish func(store.Event)) (daemon.Removal, error) {
	removal, err := remove.NewRemoval(ctx, h.clusterOptions(api.UpgradeRequest{Cluster: r.Cluster}, g, nil, publish), r, by)
	if err != nil {
		return nil, err
	}
	return removal, nil
}

// Wipe makes the wipe of a node's data disks.
func (h *Host) Wipe(ctx context.Context, r api.WipeRequest, g source.Generation, publish func(store.Event)) (*remove.Wipe, error) {
	return remove.NewWipe(ctx, h.clusterOptions(api.UpgradeRequest{Cluster: r.Cluster}, g, nil, publish), r)
}

// Restore makes the restore of a cluster's etcd.
func (h *Host) Restore(ctx context.Context, r api.RestoreRequest, by string, g source.Generation, publish func(store.Event)) (*cluster.Restore, error) {
	return cluster.NewRestore(ctx, h.clusterOptions(api.UpgradeRequest{Cluster: r.Cluster}, g, nil, publish), r, by)
}

// Fingerprint returns a text that changes with the machine config of a node.
func (*Host) Fingerprint(g source.Generation, n inventory.Node) (string, error) {
	return machineconfig.Source{Inventory: g.Folder}.Fingerprint(n)
}

// AskedValues returns those values of a config change that the machine config of a node still has.
func (h *Host) AskedValues(g source.Generation, n inventory.Node, values []string) ([]string, error) {
	config, _, err := h.configs(g).Read(n)
	return compare.AsksFor(config, values), err
}

// guards returns what protects the working nodes of a generation from a reinstallation.
func (h *Host) guards(g source.Generation) guard.ReinstallSource {
	return remove.ReinstallGuards(func(name string) cluster.Options {
		return h.clusterOptions(api.UpgradeRequest{Cluster: name}, g, nil, nil)
	})
}

// pods returns the value for install.Inventory.Pods.
func (h *Host) pods(g source.Generation) func(context.Context, string) (install.Pods, error) {
	return func(ctx context.Context, name string) (install.Pods, error) {
		return cluster.ConnectPods(ctx, h.clusterOptions(api.UpgradeRequest{Cluster: name}, g, nil, nil))
	}
}

// clusterOptions are for everything that changes a running cluster.
func (h *Host) clusterOptions(r api.UpgradeRequest, g source.Generation, c *install.Controller, publish func(store.Event)) cluster.Options {
	u := h.opts.Upgrades
	return cluster.Options{
		Config: u.Config, Backup: u.Backup, Factory: u.Factory, FactoryClient: u.FactoryClient, Releases: u.Releases, Kubeconfig: u.Kubeconfig, Holder: u.Holder,
		SettingsFile: u.SettingsFile, Request: r, MinRebootInterval: h.opts.Budgets.MinRebootInterval, Inventory: g.Folder, Tree: g.Tree, State: h.opts.Store,
		Access: machineconfig.NewAccesses(h.configs(g)).Of, Dial: h.Client, Leases: h.leases(), Controller: c,
		Pull:    func(ctx context.Context, nodes []inventory.Node) error { return h.pull(ctx, Images(nodes)) },
		Publish: publish, Log: h.opts.Log.With("cluster", r.Cluster),
	}
}
