package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/status/health"
)

func clusterCommand(a *app) *cobra.Command {
	return group(&cobra.Command{
		Use:   "cluster",
		Short: "Generate a cluster's configs, get its kubeconfig, check its health",
		Long: `Nodes are installed with machine configs. init generates them, or you can bring
your own. adopt imports them from a running cluster.
See ` + wording.ManualURL("reference/installation.md"),
		Example: `  provision cluster init k8s-prod`,
	}, clusterInitCommand(a), clusterAdoptCommand(a), clusterBootstrapCommand(a), clusterKubeconfigCommand(a), clusterHealthCommand(a), clusterDefragCommand(a), clusterBackupCommand(a), clusterRestoreCommand(a),
		clusterRotateCommand(a))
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
	r, err := health.Open(a.flags.cluster, nodes, machineconfig.Source{Inventory: c.Inventory})
	if err != nil {
		return nil, err // like every error without a status, it ends the command as one of configuration
	}
	r.SetPeers(tree.Nodes)
	return r, nil
}
