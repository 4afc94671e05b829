package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

func backupKeyCommand(a *session.App) *cobra.Command {
	return &cobra.Command{
		Use:   "key",
		Short: "Print the private key that opens a cluster's snapshots",
		Long: `key prints the SECRET key to which snapshots are encrypted unless backup.recipients is set.
It derives that from the etcd CA in the inventory, and contacts nothing. age needs the key
to decrypt a snapshot for talosctl. The commands verify and restore derive it themselves.

Exit status: 0 done; 2 usage, configuration or inventory error.`,
		Example: `  provision cluster backup key k8s-prod | age -d -i - -o ~/etcd.snapshot SNAPSHOT`,
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return printBackupKey(cmd.Context(), a) },
	}
}

func printBackupKey(ctx context.Context, a *session.App) error {
	if session.TerminalOf(a.Out) != nil {
		return session.UsageError("the key opens all Secrets in the cluster's snapshots, so it is not shown on a terminal: pipe it into age -d -i -")
	}

	if err := a.NeedCluster(ctx); err != nil {
		return err
	}

	c, err := a.LoadConfig()
	if err != nil {
		return err
	}

	tree, err := a.LoadInventory(c)
	if err != nil {
		return err
	}

	nodes, err := a.Chosen(tree)
	if err != nil {
		return err
	}

	keys, err := backup.DeriveKeys(machineconfig.Source{Inventory: c.Inventory}, nodes)
	if err != nil {
		return err
	}

	file, err := keys[0].KeyFile()
	if err != nil {
		return err
	}

	return session.PrintDocument(a, file)
}
