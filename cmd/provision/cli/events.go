package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func eventsCommand(a *app) *cobra.Command {
	var follow bool
	c := &cobra.Command{
		Use:   "events [--follow]",
		Short: "Show the events of the nodes, oldest first",
		Long: `events shows each change of a node's state or health. Finished runs are read from the state, and
current runs from the daemon that runs them. With -o json, each event is a line.` + exitOfState,
		Example: `  provision events --cluster k8s-prod
  provision events --cluster k8s-prod --follow -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.events(cmd.Context(), follow) },
	}
	c.Flags().BoolVarP(&follow, "follow", "f", false, "stream new events until Ctrl-C")
	return c
}

func (a *app) events(ctx context.Context, follow bool) error {
	s, err := a.open()
	if err != nil {
		return err
	}
	if follow && a.flags.cluster != "" { // otherwise it would wait for ever for a mistyped cluster
		if err := a.knownCluster(a.flags.cluster); err != nil {
			return err
		}
	}
	picked, err := a.picked(s.config)
	if err != nil {
		return err
	}
	shown := false
	err = s.eachEvent(ctx, follow, func(e store.Event) {
		if picked(e.Cluster, e.Node) {
			shown = true
			s.tell(e)
		}
	})
	if err == nil && !shown && a.flags.cluster != "" { // a cluster that has left the inventory can still have events
		return a.knownCluster(a.flags.cluster)
	}
	return err
}

// eachEvent calls show with each event.
func (s *session) eachEvent(ctx context.Context, follow bool, show func(store.Event)) error {
	return s.withDaemon(ctx, need{duty: daemon.Reads}, func(ctx context.Context, d daemonClient) error {
		if follow && d.own() && !s.config.SharesState() {
			return &statusError{exitFailed, "there is no daemon and no job to follow: omit --follow to see the events so far"}
		}
		err := s.labelsOf(d).streamEvents(ctx, api.StreamOptions{Follow: follow, Cluster: s.flags.cluster}, func(e api.Event) error {
			show(e.Event)
			return nil
		})
		if follow && ctx.Err() != nil {
			return nil //nolint:nilerr // Ctrl-C is how a person stops following
		}
		return err
	})
}
