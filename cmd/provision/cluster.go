package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/provisioner/health"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

func clusterCommand(a *app) *cobra.Command {
	return group(&cobra.Command{
		Use:   "cluster",
		Short: "Make the configs of a cluster, get its kubeconfig, check its health",
		Long: `The nodes of a cluster are installed with machine configs. init makes them, or you bring
your own (docs/clusters.md). adopt takes them from a cluster that runs already.`,
		Example: `  provision cluster init k8s-prod`,
	}, clusterInitCommand(a), clusterAdoptCommand(a), clusterBootstrapCommand(a), clusterKubeconfigCommand(a), clusterHealthCommand(a), clusterBackupCommand(a), clusterRestoreCommand(a))
}

// openCluster reads the inventory, and the talosconfig that it names for the cluster.
func (a *app) openCluster(ctx context.Context) (*health.Cluster, error) {
	if err := a.needCluster(ctx); err != nil {
		return nil, err
	}
	c, err := a.loadConfig()
	if err != nil {
		return nil, err
	}
	tree, err := a.loadInventory(c)
	if err != nil {
		return nil, err
	}
	nodes, err := a.chosen(tree)
	if err != nil {
		return nil, err
	}
	return configured(health.Open(a.flags.cluster, nodes, machineconfig.Source{Inventory: c.Inventory}))
}
