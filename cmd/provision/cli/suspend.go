package cli

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
)

func suspendCommand(a *app) *cobra.Command {
	var reason string
	c := &cobra.Command{
		Use:   "suspend",
		Short: "Suspend all automatic work on a cluster",
		Long: `suspend keeps the daemon from installing, upgrading and configuring a cluster automatically,
until ` + "`provision resume`" + `. Automatic work in progress is paused until then.
The suspension follows the machines through renames. Commands still work, and neither
they nor a commit lift it. ` + "`provision status`" + ` shows it.` + exitOfState,
		Example: `  provision suspend --cluster k8s-prod --reason "the storage is being migrated"`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := a.openForCluster(cmd.Context())
			if err != nil {
				return err
			}
			return s.withDaemon(cmd.Context(), s.needToSuspend(), func(ctx context.Context, d daemonClient) error {
				suspension, err := d.Suspend(ctx, a.flags.cluster, reason)
				switch {
				case err != nil:
					return err
				case a.printsData():
					return a.printJSON(suspension)
				}
				s.tellCondition(ctx, d)
				return nil
			})
		},
	}
	c.Flags().StringVar(&reason, "reason", "", "why the cluster is suspended, shown to other operators")
	return c
}

// needToSuspend includes the inventory, by which a daemon finds the machines of the cluster.
func (s *session) needToSuspend() need {
	return need{duty: daemon.Holds, read: func() (err error) {
		if s.tree == nil {
			s.tree, err = s.loadInventory(s.config)
		}
		return err
	}}
}

// suspensions returns those of a cluster, or of all.
func (d daemonClient) suspensions(ctx context.Context, cluster string) ([]api.Suspension, error) {
	all, err := d.Suspensions(ctx)
	return suspensionsOf(all, cluster), err
}

func suspensionsOf(all []api.Suspension, cluster string) []api.Suspension {
	return slices.DeleteFunc(slices.Clone(all), func(s api.Suspension) bool { return cluster != "" && s.Cluster != "" && s.Cluster != cluster })
}
