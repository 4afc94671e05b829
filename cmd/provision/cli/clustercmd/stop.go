package clustercmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory/isolation"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/daemon"
)

// StopCommand returns `provision stop`, which halts a cluster's job where it can be resumed.
func StopCommand(a *session.App) *cobra.Command {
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
			s, err := a.OpenForCluster(cmd.Context())
			if err != nil {
				return err
			}
			return s.WithDaemon(cmd.Context(), needToSuspend(s), func(ctx context.Context, d session.Daemon) error { return stop(ctx, s, d) })
		},
	}
}

// stop has the exit statuses on which scripts rely, also where it only suspends the cluster.
func stop(ctx context.Context, s *session.Session, d session.Daemon) (err error) {
	if own, is := d.DaemonAPI.(*daemon.Own); is { // a daemon that starts later must stay away
		if err := suspendBrokenCluster(ctx, s, d); err != nil {
			return err
		}
		if err = own.Stop(api.OnBehalfOf(ctx, session.UserName()), s.Flags.Cluster); errors.Is(err, api.ErrNotFound) {
			err = session.ErrNoDaemon()
		}
	} else {
		err = stopWork(ctx, d.Remote, s.Flags.Cluster)
	}
	tellCondition(ctx, s, d)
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

// suspendBrokenCluster makes a stop last (I19). Its own suspension ends when the inventory no longer has the values that
// it was stopped with, so the correction of an error would end it.
func suspendBrokenCluster(ctx context.Context, s *session.Session, d session.Daemon) error {
	read := s.Tolerated.Load()
	if read == nil || read.Allows(isolation.Clusters, session.NamedNodes(s.App, s.Tree)) {
		return nil
	}

	_, err := d.Suspend(ctx, s.Flags.Cluster, "it was stopped while its files had errors")

	return err
}
