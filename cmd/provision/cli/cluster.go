package cli

import (
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/clustercmd"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/cli/startcmd"
	"github.com/talos-provision/provision/cmd/provision/cli/statuscmd"
	"github.com/talos-provision/provision/internal/wording"
)

func clusterCommand(a *session.App) *cobra.Command {
	return session.Group(&cobra.Command{
		Use:   "cluster",
		Short: "Generate a cluster's configs, get its kubeconfig, check its health",
		Long: `Nodes are installed with machine configs. init generates them, or you can bring
your own. adopt imports them from a running cluster.
See ` + wording.ManualURL("reference/installation.md"),
		Example: `  provision cluster init k8s-prod`,
	},
		startcmd.ClusterInitCommand(a),
		startcmd.ClusterAdoptCommand(a),
		clustercmd.BootstrapCommand(a),
		clustercmd.KubeconfigCommand(a),
		statuscmd.ClusterHealthCommand(a),
		clustercmd.DefragCommand(a),
		clustercmd.BackupCommand(a),
		clustercmd.RestoreCommand(a),
		clustercmd.RotateCommand(a),
	)
}

func configCommand(a *session.App) *cobra.Command {
	return session.Group(&cobra.Command{
		Use:   "config",
		Short: "Compare the machine configs of running nodes with the inventory, and change them",
		Long: `A node's machine config is generated from the inventory, the cluster's secrets and your
patches. diff shows the drift of running nodes, apply fixes it,
and render writes the config for talosctl.
See ` + wording.ManualURL("configs.md"),
		Example: `  provision config diff --cluster k8s-prod`,
	},
		clustercmd.ConfigDiffCommand(a),
		clustercmd.ConfigApplyCommand(a),
		clustercmd.ConfigRenderCommand(a),
		startcmd.ConfigMigrateCommand(a),
	)
}
