package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/web"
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
			return a.withSuspender(cmd.Context(), func(ctx context.Context, d web.Suspender) error {
				suspension, err := d.Suspend(ctx, a.flags.cluster, reason)
				if err != nil {
					return err
				}
				if a.printsData() {
					return a.printJSON(suspension)
				}
				a.printSuspensions(a.errOut, []web.Suspension{suspension})
				return nil
			})
		},
	}
	c.Flags().StringVar(&reason, "reason", "", "why the cluster is suspended, shown to other operators")
	return c
}

func resumeCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "resume",
		Short: "Resume automatic work on a cluster",
		Long: `resume lifts every suspension of a cluster: by suspend, stop, an abandoned rollout, a failed
node, a downgrade or a restore. The daemon then reconciles the cluster with its inventory, so
check ` + "`provision plan`" + ` first. Work that was stopped or has failed still needs its own
command. It is not an error if the cluster is not suspended.` + exitOfState,
		Example: `  provision resume --cluster k8s-prod`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withSuspender(cmd.Context(), func(ctx context.Context, d web.Suspender) error {
				ended, err := d.Resume(ctx, a.flags.cluster)
				switch {
				case err != nil:
					return err
				case a.printsData():
					return a.printJSON(append([]web.Suspension{}, ended...))
				case len(ended) == 0:
					say(a.errOut, "%s is not suspended\n", a.flags.cluster)
				default:
					say(a.errOut, "%s is resumed\n", a.flags.cluster)
				}
				return nil
			})
		},
	}
}

// withSuspender calls change with a daemon that has the inventory, by which it finds the machines of the cluster.
func (a *app) withSuspender(ctx context.Context, change func(context.Context, web.Suspender) error) error {
	s, err := a.openForCluster(ctx)
	if err != nil {
		return err
	}
	return s.withDaemon(ctx, s.needToSuspend(), func(ctx context.Context, d client) error { return change(ctx, d.suspender()) })
}

func (s *session) needToSuspend() need {
	return need{duty: daemon.Holds, read: func() (err error) {
		s.tree, err = s.loadInventory(s.config)
		return err
	}}
}

// suspender returns the daemon with the methods that the released daemon.Client lacks.
func (d client) suspender() web.Suspender {
	return d.Client.(web.Suspender) //nolint:forcetypeassert // package daemon asserts it for both kinds of client
}

// suspensions returns those of a cluster, or of all. An older daemon has none.
func (d client) suspensions(ctx context.Context, cluster string) ([]web.Suspension, error) {
	all, err := d.suspender().Suspensions(ctx)
	if errors.Is(err, web.ErrNotFound) {
		return nil, nil
	}
	return suspensionsOf(all, cluster), err
}

func suspensionsOf(all []web.Suspension, cluster string) []web.Suspension {
	return slices.DeleteFunc(slices.Clone(all), func(s web.Suspension) bool { return cluster != "" && s.Cluster != "" && s.Cluster != cluster })
}

// printSuspensions says why clusters are suspended, and what ends that.
func (a *app) printSuspensions(w io.Writer, all []web.Suspension) {
	for _, s := range all {
		f := a.flags
		f.cluster = cmp.Or(s.Cluster, f.cluster, "NAME")
		say(w, "%s, since %s\n  -> %s\n", s.Text(), s.Since.Local().Format(time.DateTime), s.Remedy(f.propose("resume")))
	}
}
