package statuscmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// EventsCommand returns `provision events`, which prints or follows the events of the nodes.
func EventsCommand(a *session.App) *cobra.Command {
	var follow bool
	c := &cobra.Command{
		Use:   "events [--follow]",
		Short: "Show the events of the nodes, oldest first",
		Long: `events shows each change of a node's state or health. Finished runs are read from the state, and
current runs from the daemon that runs them. With -o json, each event is a line.` + session.ExitOfState,
		Example: `  provision events --cluster k8s-prod
  provision events --cluster k8s-prod --follow -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return events(cmd.Context(), a, follow) },
	}
	c.Flags().BoolVarP(&follow, "follow", "f", false, "stream new events until Ctrl-C")
	return c
}

func events(ctx context.Context, a *session.App, follow bool) error {
	s, err := a.Open()
	if err != nil {
		return err
	}
	if follow && a.Flags.Cluster != "" { // otherwise it would wait for ever for a mistyped cluster
		if err := knownCluster(a, a.Flags.Cluster); err != nil {
			return err
		}
	}
	picked, err := a.Picked(s.Config)
	if err != nil {
		return err
	}
	shown := false
	err = eachEvent(ctx, s, follow, func(e store.Event) {
		if picked(e.Cluster, e.Node) {
			shown = true
			s.Tell(e)
		}
	})
	if err == nil && !shown && a.Flags.Cluster != "" { // a cluster that has left the inventory can still have events
		return knownCluster(a, a.Flags.Cluster)
	}
	return err
}

// eachEvent calls show with each event.
func eachEvent(ctx context.Context, s *session.Session, follow bool, show func(store.Event)) error {
	return s.WithDaemon(ctx, session.Need{Duty: daemon.Reads}, func(ctx context.Context, d session.Daemon) error {
		if follow && d.Own() && !s.Config.SharesState() {
			return session.ExitWith(session.ExitFailed, "there is no daemon and no job to follow: omit --follow to see the events so far")
		}
		err := LabelsOf(s, d).StreamEvents(ctx, api.StreamOptions{Follow: follow, Cluster: s.Flags.Cluster}, func(e api.Event) error {
			show(e.Event)
			return nil
		})
		if follow && ctx.Err() != nil {
			return nil //nolint:nilerr // Ctrl-C is how a person stops following
		}
		return err
	})
}

// knownCluster returns an error if the inventory does not have the cluster. If the inventory cannot be read here,
// it returns none.
func knownCluster(a *session.App, cluster string) error {
	clusters := session.ClustersOf(a.Names())
	if len(clusters) == 0 || slices.Contains(clusters, cluster) {
		return nil
	}
	if near := inventory.Nearest(cluster, clusters); near != "" {
		return session.UsageError("no node is in cluster %s: did you mean %s?", cluster, near)
	}
	return session.UsageError("no node is in cluster %s: `provision inventory list` shows the clusters", cluster)
}
