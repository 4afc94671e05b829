package main

import (
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/provisioner/health"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

func clusterCommand(a *app) *cobra.Command {
	return group(&cobra.Command{
		Use:   "cluster",
		Short: "Make the configs of a cluster, get its kubeconfig, check its health",
		Long: `The nodes of a cluster are installed with machine configs. init makes them, or you bring
your own (docs/clusters.md).`,
		Example: `  provision cluster init k8s-prod`,
	}, clusterInitCommand(a), clusterKubeconfigCommand(a), clusterHealthCommand(a))
}

// openCluster reads the inventory, and the talosconfig that it names for the cluster.
func (a *app) openCluster(name string) (*health.Cluster, error) {
	c, err := a.loadConfig()
	if err != nil {
		return nil, err
	}
	tree, err := a.loadInventory(c)
	if err != nil {
		return nil, err
	}
	a.flags.cluster = name
	nodes, err := a.chosen(tree)
	if err != nil {
		return nil, err
	}
	return configured(health.Open(name, nodes, machineconfig.Source{Inventory: c.Inventory}))
}
