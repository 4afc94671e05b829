package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/daemon"
)

func stopCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "stop",
		Short: "Stop the job of a cluster at a point where it can be resumed",
		Long: `stop halts the work on a cluster, whether the daemon or a command in another terminal is
running it. Each machine is first brought to a state from which it can continue. It also
suspends the cluster, even if nothing runs, until ` + "`provision resume`" + ` continues the work. A
stopped rollout also ends, and the suspension with it, when a commit reverts its change.

Exit status: 0 stopped; 1 no daemon responds, or the state is unavailable; 2 nothing was
active, or a usage or configuration error.`,
		Example: `  provision stop --cluster k8s-prod`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := a.openForCluster(cmd.Context())
			if err != nil {
				return err
			}
			return s.withDaemon(cmd.Context(), s.needToSuspend(), s.stop)
		},
	}
}

// stop has the exit statuses on which scripts rely, also where it only suspends the cluster.
func (s *session) stop(ctx context.Context, d daemonClient) (err error) {
	if own, is := d.daemonAPI.(*daemon.Own); is { // a daemon that starts later must stay away
		if err := s.suspendBrokenCluster(ctx, d); err != nil {
			return err
		}
		if err = own.Stop(api.OnBehalfOf(ctx, userName()), s.flags.cluster); errors.Is(err, api.ErrNotFound) {
			err = errNoDaemon()
		}
	} else {
		err = stopWork(ctx, d.remote, s.flags.cluster)
	}
	s.tellCondition(ctx, d)
	return err
}

// stopWork stops the run of a cluster, or its upgrade if it has no run.
func stopWork(ctx context.Context, remote *client.Client, cluster string) error {
	err := remote.Stop(ctx, cluster)
	if !errors.Is(err, api.ErrNotFound) {
		return err
	}
	if errUpgrade := remote.StopUpgrade(ctx, cluster); !errors.Is(errUpgrade, api.ErrNotFound) {
		return errUpgrade
	}
	return err
}
