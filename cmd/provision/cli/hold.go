package cli

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/user"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func holdCommand(a *app) *cobra.Command {
	var reason string
	c := &cobra.Command{
		Use:   "hold --reason TEXT",
		Short: "Put a node on hold until it is released; without a node, list all holds",
		Long: `hold keeps provision from touching a node's machine, even if the node is renamed.
The plan shows the node as held. A job in progress stops before it touches the
machine's power again. An upgrade skips the node. ` + "`provision bmc`" + ` changes it only
after confirmation. The machine itself continues to run.` + exitOfState,
		Example: `  provision hold node-02 --cluster k8s-prod --reason "the disk is being replaced"
  provision hold --cluster k8s-prod`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.flags.nodes == "" && reason != "" {
				return usageError("name the node to hold: %s", cmd.UseLine())
			}
			if a.flags.nodes == "" {
				return a.listHolds(cmd.Context())
			}
			if reason == "" {
				return usageError("a hold needs a reason: --reason TEXT")
			}
			return a.changeHolds(cmd.Context(), (*session).withDaemon, "is held", func(d daemonClient, node string) error {
				_, err := d.Hold(cmd.Context(), a.flags.cluster, node, reason)
				return err
			})
		},
	}
	c.Flags().StringVar(&reason, "reason", "", "why the node is on hold, shown to other operators")
	return c
}

func releaseCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "release",
		Short:   "Release a node from its hold",
		Long:    `release removes a hold, so that runs can work on the node again. It changes nothing else.` + exitOfState,
		Example: `  provision release node-02 --cluster k8s-prod`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			// A rollout may be waiting for this node, so it matters which commit the daemon has.
			return a.changeHolds(cmd.Context(), (*session).withInventory, "is released", func(d daemonClient, node string) error {
				return d.Release(cmd.Context(), a.flags.cluster, node)
			})
		},
	}
}

// connector is withDaemon or withInventory.
type connector func(*session, context.Context, need, func(context.Context, daemonClient) error) error

// changeHolds sets or ends the holds of the named nodes. After each node, it prints the node's name
// and done.
func (a *app) changeHolds(ctx context.Context, connect connector, done string, change func(d daemonClient, node string) error) error {
	s, err := a.openForCluster(ctx)
	if err != nil {
		return err
	}
	hostlist := a.bareNodes()
	var unlisted error // why the inventory has no such node
	read := func() error {
		err := s.readNodes(hostlist)
		if s.namesUnlistedNode(hostlist, err) {
			unlisted, err = err, nil
		}
		return err
	}
	return connect(s, ctx, need{duty: daemon.Holds, read: read}, func(_ context.Context, d daemonClient) error {
		names, err := s.namesToHold(hostlist, read)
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
			say(s.errOut, "%s %s\n", name, done)
		}
		return nil
	})
}

// namesUnlistedNode reports whether readNodes has failed only because no file has the one name that was given.
func (s *session) namesUnlistedNode(hostlist string, readErr error) bool {
	plain := hostlist != "" && !strings.ContainsAny(hostlist, ",[]*?/ ") && s.flags.selector == "" && s.flags.exclude == ""
	return readErr != nil && s.tree != nil && plain && slices.Contains(s.tree.Clusters(), s.flags.cluster)
}

// namesToHold returns the names of the nodes in a hostlist. If only the daemon has the inventory, the names
// are not checked, and the daemon refuses those that it does not know.
func (s *session) namesToHold(hostlist string, read func() error) (names []string, err error) {
	switch {
	case s.tree != nil: // it was read for the command's own daemon
	case sharesInventory(s.config):
		err = read()
	case s.flags.selector != "" || s.flags.exclude != "":
		return nil, usageError("only the daemon has the inventory: name the nodes, without --selector and --exclude")
	default:
		return configured(inventory.ParseHostlist(hostlist))
	}
	for _, n := range s.selected {
		names = append(names, n.Name)
	}
	return names, err
}

func (a *app) listHolds(ctx context.Context) error {
	s, err := a.open()
	if err != nil {
		return err
	}
	ask := func(d daemonClient) ([]store.Hold, error) { return d.Holds(ctx) }
	holds, err := askDaemon(ctx, s, ask)
	if err == nil && slices.ContainsFunc(holds, func(h store.Hold) bool { return h.Removed }) && s.readTreeFor(fleetStatus{nodes: withHolds(nil, holds)}) {
		holds, err = askDaemon(ctx, s, ask)
	}
	if err != nil {
		return err
	}
	picked, err := a.picked(s.config)
	if err != nil {
		return err
	}
	holds = slices.DeleteFunc(holds, func(h store.Hold) bool { return !picked(h.Cluster, h.Node) })
	if s.asJSON {
		return a.printJSON(holds)
	}
	asTyped := wording.NewEscapingWriter(&a.stdout) // a.out would complete the commands in a reason
	return tableOf(asTyped, []string{"CLUSTER", "NODE", "SINCE", "BY", "REASON"}, holds, func(h store.Hold) []string {
		return []string{h.Cluster, h.Node, h.Since.Local().Format(time.DateTime), orDash(h.By), h.Reason}
	})
}

// hold shows which nodes are on hold, if there is a board.
func (s *screen) hold(holds []store.Hold) {
	held := make(map[string]string, len(holds))
	for _, h := range holds {
		held[h.Cluster+"/"+h.Node] = h.Text(h.Cluster, h.Node)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.board != nil {
		s.board.Hold(held)
	}
}

// userName returns the name of the user who runs this program, so that others know whom to ask.
func userName() string {
	u, err := user.Current()
	if err != nil {
		return "somebody"
	}
	return system.CallerName(os.Getuid(), u.Username, system.SudoCaller())
}
