package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/provisioner/web"
)

func stopCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "stop",
		Short: "Stop a run, an upgrade or a removal at a point where it can be continued",
		Long: `stop ends the work on a cluster, whether a service or a command in another terminal carries
it out. Each machine is first brought to a state from which the same command can continue
later.` + exitOfState,
		Example: `  provision stop --cluster k8s-prod`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := a.openForCluster(cmd.Context())
			if err != nil {
				return err
			}
			remote, err := s.runningDaemon(cmd.Context())
			if err != nil {
				return err
			}
			defer remote.Close()
			return webStatus(stopWork(cmd.Context(), remote, a.flags.cluster))
		},
	}
}

// stopWork stops the run of a cluster, or its upgrade if it has no run.
func stopWork(ctx context.Context, remote *web.Client, cluster string) error {
	err := remote.Stop(ctx, cluster)
	if !errors.Is(err, web.ErrNotFound) {
		return err
	}
	if errUpgrade := remote.StopUpgrade(ctx, cluster); !errors.Is(errUpgrade, web.ErrNotFound) {
		return errUpgrade
	}
	return err
}
