package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/daemon"
)

// SuspendCommand returns `provision suspend`, which pauses the automatic work on a cluster.
func SuspendCommand(a *session.App) *cobra.Command {
	var reason string
	c := &cobra.Command{
		Use:   "suspend",
		Short: "Suspend all automatic work on a cluster",
		Long: `suspend keeps the daemon from installing, upgrading and configuring a cluster automatically,
until ` + "`provision resume`" + `. Automatic work in progress is paused until then.
The suspension follows the machines through renames. Commands still work, and neither
they nor a commit lift it. ` + "`provision status`" + ` shows it.` + session.ExitOfState,
		Example: `  provision suspend --cluster k8s-prod --reason "the storage is being migrated"`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := a.OpenForCluster(cmd.Context())
			if err != nil {
				return err
			}
			return s.WithDaemon(cmd.Context(), needToSuspend(s), func(ctx context.Context, d session.Daemon) error {
				suspension, err := d.Suspend(ctx, a.Flags.Cluster, reason)
				switch {
				case err != nil:
					return err
				case a.PrintsData():
					return a.PrintJSON(suspension)
				}
				tellCondition(ctx, s, d)
				return nil
			})
		},
	}
	c.Flags().StringVar(&reason, "reason", "", "why the cluster is suspended, shown to other operators")
	return c
}

// needToSuspend includes the inventory, by which a daemon finds the machines of the cluster.
func needToSuspend(s *session.Session) session.Need {
	return session.Need{Duty: daemon.Holds, Read: func() (err error) {
		if s.Tree == nil {
			s.Tree, err = s.LoadInventory(s.Config)
		}
		return err
	}}
}
