package machinecmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/cli/statuscmd"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// HoldCommand returns `provision hold`, which keeps jobs away from a node, or lists the holds.
func HoldCommand(a *session.App) *cobra.Command {
	var reason string
	c := &cobra.Command{
		Use:   "hold --reason TEXT",
		Short: "Put a node on hold until it is released; without a node, list all holds",
		Long: `hold keeps provision from touching a node's machine, even if the node is renamed.
The plan shows the node as held. A job in progress stops before it touches the
machine's power again. An upgrade skips the node. ` + "`provision bmc`" + ` changes it only
after confirmation. The machine itself continues to run.` + session.ExitOfState,
		Example: `  provision hold node-02 --cluster k8s-prod --reason "the disk is being replaced"
  provision hold --cluster k8s-prod`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.Flags.Nodes == "" && reason != "" {
				return session.UsageError("name the node to hold: %s", cmd.UseLine())
			}
			if a.Flags.Nodes == "" {
				return listHolds(cmd.Context(), a)
			}
			if reason == "" {
				return session.UsageError("a hold needs a reason: --reason TEXT")
			}
			return changeHolds(cmd.Context(), a, (*session.Session).WithDaemon, "is held", func(d session.Daemon, node string) error {
				_, err := d.Hold(cmd.Context(), a.Flags.Cluster, node, reason)
				return err
			})
		},
	}
	c.Flags().StringVar(&reason, "reason", "", "why the node is on hold, shown to other operators")
	return c
}

// ReleaseCommand returns `provision release`, which ends the hold of a node.
func ReleaseCommand(a *session.App) *cobra.Command {
	return &cobra.Command{
		Use:     "release",
		Short:   "Release a node from its hold",
		Long:    `release removes a hold, so that runs can work on the node again. It changes nothing else.` + session.ExitOfState,
		Example: `  provision release node-02 --cluster k8s-prod`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			// A rollout may be waiting for this node, so it matters which commit the daemon has.
			return changeHolds(cmd.Context(), a, (*session.Session).WithInventory, "is released", func(d session.Daemon, node string) error {
				return d.Release(cmd.Context(), a.Flags.Cluster, node)
			})
		},
	}
}

// connector is WithDaemon or WithInventory.
type connector func(*session.Session, context.Context, session.Need, func(context.Context, session.Daemon) error) error

// changeHolds sets or ends the holds of the named nodes. After each node, it prints the node's name
// and done.
func changeHolds(ctx context.Context, a *session.App, connect connector, done string, change func(d session.Daemon, node string) error) error {
	s, err := a.OpenForCluster(ctx)
	if err != nil {
		return err
	}
	hostlist := a.BareNodes()
	var unlisted error // why the inventory has no such node
	read := func() error {
		err := s.ReadNodes(hostlist)
		if NamesUnlistedNode(s, hostlist, err) {
			unlisted, err = err, nil
		}
		return err
	}
	return connect(s, ctx, session.Need{Duty: daemon.Holds, Read: read}, func(_ context.Context, d session.Daemon) error {
		names, err := namesToHold(s, hostlist, read)
		if err != nil {
			return err
		}
		if unlisted != nil { // a hold outlives its node's file (I11)
			names = []string{hostlist}
		}
		for _, name := range names {
			if err := change(d, name); errors.Is(err, api.ErrNotFound) {
				return cmp.Or(unlisted, err)
			} else if err != nil {
				return err
			}
			session.Say(s.ErrOut, "%s %s\n", name, done)
		}
		return nil
	})
}

// NamesUnlistedNode reports whether ReadNodes has failed only because no file has the one name that was given.
func NamesUnlistedNode(s *session.Session, hostlist string, readErr error) bool {
	plain := hostlist != "" && !strings.ContainsAny(hostlist, ",[]*?/ ") && s.Flags.Selector == "" && s.Flags.Exclude == ""
	return readErr != nil && s.Tree != nil && plain && slices.Contains(s.Tree.Clusters(), s.Flags.Cluster)
}

// namesToHold returns the names of the nodes in a hostlist. If only the daemon has the inventory, the names
// are not checked, and the daemon refuses those that it does not know.
func namesToHold(s *session.Session, hostlist string, read func() error) (names []string, err error) {
	switch {
	case s.Tree != nil: // it was read for the command's own daemon
	case session.SharesInventory(s.Config):
		err = read()
	case s.Flags.Selector != "" || s.Flags.Exclude != "":
		return nil, session.UsageError("only the daemon has the inventory: name the nodes, without --selector and --exclude")
	default:
		return session.Configured(inventory.ParseHostlist(hostlist))
	}
	for _, n := range s.Selected {
		names = append(names, n.Name)
	}
	return names, err
}

func listHolds(ctx context.Context, a *session.App) error {
	s, err := a.Open()
	if err != nil {
		return err
	}
	ask := func(d session.Daemon) ([]store.Hold, error) { return d.Holds(ctx) }
	holds, err := session.AskDaemon(ctx, s, ask)
	if err == nil && slices.ContainsFunc(holds, func(h store.Hold) bool { return h.Removed }) && statuscmd.ReadTreeFor(s, holds) {
		holds, err = session.AskDaemon(ctx, s, ask)
	}
	if err != nil {
		return err
	}
	picked, err := a.Picked(s.Config)
	if err != nil {
		return err
	}
	holds = slices.DeleteFunc(holds, func(h store.Hold) bool { return !picked(h.Cluster, h.Node) })
	if s.AsJSON {
		return a.PrintJSON(holds)
	}
	asTyped := wording.NewEscapingWriter(&a.Stdout) // a.out would complete the commands in a reason
	return session.TableOf(asTyped, []string{"CLUSTER", "NODE", "SINCE", "BY", "REASON"}, holds, func(h store.Hold) []string {
		return []string{h.Cluster, h.Node, h.Since.Local().Format(time.DateTime), session.OrDash(h.By), h.Reason}
	})
}
