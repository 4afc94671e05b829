package statuscmd

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// statusFlags has the flags that only status has.
type statusFlags struct {
	unknown, watch, noHeaders bool
}

// StatusCommand returns `provision status`, which shows the condition of each cluster and its nodes.
func StatusCommand(a *session.App) *cobra.Command {
	var f statusFlags
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the condition of every cluster, and the health, versions and sync status of its nodes",
		Long: `status begins with the condition of each cluster: the commit in use, what is running, what
blocks it and since when, and the next command.

It then shows each node's role, address, health and versions, whether it is in sync with
the inventory, and a job that is running or has failed. Below the table, it says what to
do about each failure. It also gives each cluster's etcd size and warnings; of several
clusters, it omits those without warnings.

With a daemon, status shows its last probes. Without one, status asks the nodes itself,
and the BMCs of those that do not respond. If that takes more than three seconds, it first
prints the table with what it has, and ? for the rest. The condition and the nodes that
need attention follow.

--no-headers and -o wide keep their columns for scripts, and print one complete result,
as -o json does. -o wide also shows the last job, the machine, and how long machines of
that model usually stay in the state. -o json omits nodes that have had no job; describe
-o json has their health. -o name and --unknown contact no machine.
With --unknown, it shows the machines that requested a boot script and are not in the
inventory.` + session.ExitOfState,
		Example: `  provision status --cluster k8s-prod
  provision status --selector role=worker -o json
  provision status --unknown`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case f.unknown && f.watch:
				return session.UsageError("--watch shows nodes and --unknown other machines: use only one of them")
			case f.unknown:
				return statusUnknown(cmd.Context(), a)
			}
			return status(cmd.Context(), a, f)
		},
	}
	c.Flags().BoolVar(&f.unknown, "unknown", false, "show machines that requested a boot script but belong to no node, as inventory files")
	c.Flags().BoolVarP(&f.watch, "watch", "w", false, "continue to print each node whose health, sync status or state changes, until Ctrl-C")
	c.Flags().BoolVar(&f.noHeaders, "no-headers", false, "print only the rows, with the fixed columns for scripts")
	return c
}

// statusUnknown prints unknown machines as files for the inventory.
func statusUnknown(ctx context.Context, a *session.App) error {
	s, err := a.Open()
	if err != nil {
		return err
	}
	machines, err := session.AskDaemon(ctx, s, func(d session.Daemon) ([]store.Unknown, error) { return d.Unknown(ctx) })
	if err != nil {
		return err
	}
	if s.AsJSON {
		return a.PrintJSON(machines)
	}
	if len(machines) == 0 {
		session.Say(a.Out, "no unknown machine has requested a boot script\n")
	}
	for _, m := range machines {
		session.Say(a.Out, "# requested %s, last at %s; %s\n%s\n", english.Plural(m.Times, "time", ""), m.Seen.Local().Format(time.DateTime), m.Reason, session.Lines(bootRequest(m).InventoryYAML()))
	}
	return nil
}

// bootRequest returns what an unknown machine sent when it last asked for a boot script.
func bootRequest(m store.Unknown) httpboot.Request {
	source, _ := netip.ParseAddr(m.Source) // it is only for a comment, which can do without it
	return httpboot.Request{
		Facts: m.Facts, Arch: m.Arch, Platform: m.Platform, Manufacturer: m.Manufacturer, Product: m.Product, Asset: m.Asset,
		NICs: m.NICs, Source: source,
	}
}

func status(ctx context.Context, a *session.App, f statusFlags) error {
	s, err := a.Open()
	if err != nil {
		return err
	}
	if s.AsJSON && f.watch {
		return session.UsageError("--watch prints a table: for machine-readable output, use `provision events --follow -o json`")
	}

	picked, err := a.Picked(s.Config)
	if err != nil {
		return err
	}

	v := &statusView{s: s, flags: f, picked: picked, observer: &observer{s: s}}

	stored, err := v.read(ctx)
	if err != nil {
		return err
	}
	if stored.isEmpty && a.Flags.Cluster != "" {
		if err := knownCluster(a, a.Flags.Cluster); err != nil {
			return err
		}
	}

	v.format = chooseFormat(a.Flags.Output, f.noHeaders, stored.Nodes)

	return v.show(ctx, stored)
}

// ReadTreeFor reads the inventory if the node of a hold may have left it, and reports whether it did. Without a daemon, only
// that tells a deleted node from a renamed one.
func ReadTreeFor(s *session.Session, holds []store.Hold) bool {
	names, err := inventory.Names(s.Config.Inventory)
	hasDeparted := func(h store.Hold) bool {
		return !slices.Contains(names, inventory.Name{Cluster: h.Cluster, Node: h.Node})
	}
	if err != nil || !slices.ContainsFunc(holds, hasDeparted) {
		return false
	}
	tree, findings, err := inventory.Load(s.Config.Inventory)
	if err != nil || findings.HasErrors() {
		return false
	}
	s.Tree = tree
	return true
}

// withNodesNotRun adds the picked nodes of the inventory that the state does not have.
func withNodesNotRun(ctx context.Context, s *session.Session, nodes []heldNode, picked func(cluster, node string) bool) []heldNode {
	known, err := s.KnownNames(ctx)
	if err != nil {
		s.Log.Info("only the nodes of the state are shown", "error", err)
		return nodes
	}
	recorded := make(map[inventory.Name]bool, len(nodes))
	for _, n := range nodes {
		recorded[inventory.Name{Cluster: n.Cluster, Node: n.Name}] = true
	}
	for _, n := range known.Nodes {
		if picked(n.Cluster, n.Name) && !recorded[inventory.Name{Cluster: n.Cluster, Node: n.Name}] {
			nodes = append(nodes, heldNode{Node: store.Node{Cluster: n.Cluster, Name: n.Name}}.unprobed())
		}
	}
	slices.SortStableFunc(nodes, byClusterAndName)
	return nodes
}

// tellWarnings prints the warnings of the daemon, each only once.
func tellWarnings(ctx context.Context, a *session.App, remote *client.Client) {
	health, err := remote.Ready(ctx)
	if err != nil {
		return // the next request fails too, and its error is printed
	}
	for _, check := range health.Checks {
		isInCondition := !a.PrintsData() && kinds.IsWaitingCheck(check.Name)
		hasNoState := check.Name == api.StateCheck && !check.OK
		if !check.Warns && !hasNoState || isInCondition {
			continue
		}
		if _, told := a.Warned.LoadOrStore(check.What, true); !told {
			session.Say(a.ErrOut, "warning: %s\n", check.What)
		}
	}
}

// heldNode is a node of the state with its current status, and the hold of its machine.
type heldNode struct {
	store.Node
	Health    api.NodeHealth    `json:"health"`
	Sync      api.NodeSync      `json:"sync"`
	Hold      *store.Hold       `json:"hold,omitempty"`
	StaleEtcd *api.StaleMachine `json:"staleEtcd,omitempty"`
	// Restore and Suspensions are those of its cluster.
	Restore     *api.UnfinishedRestore `json:"restore,omitempty"`
	Suspensions []api.Suspension       `json:"suspensions,omitempty"`

	removed bool
	// label is State in the words of its kind of rollout.
	label string
	// listed is what the inventory says. Only the tables have it.
	listed api.InventoryNode
	// isAwaited means that the machines of its cluster are still being asked.
	isAwaited bool
}

// withHolds returns the nodes with their holds. Nodes that are on hold but have no state yet come last.
func withHolds(nodes []store.Node, holds []store.Hold) []heldNode {
	all := make([]heldNode, 0, len(nodes))
	for _, n := range nodes {
		all = append(all, heldNode{Node: n})
	}
	for _, h := range holds {
		i := slices.IndexFunc(all, func(n heldNode) bool { return n.Cluster == h.Cluster && n.Name == h.Node })
		if i < 0 {
			i, all = len(all), append(all, heldNode{Node: store.Node{Cluster: h.Cluster, Name: h.Node}})
		}
		all[i].Hold = &h
	}
	return all
}

// text returns the hold of the node, and its last error or message.
func (n heldNode) text() string {
	text := n.jobText()
	if n.Hold == nil {
		return text
	}
	held := n.Hold.Text(n.Cluster, n.Name)
	if text == "" || n.repeatsHold() {
		return held
	}
	return held + "; " + text
}

// jobText returns the last error or message of the node.
func (n heldNode) jobText() string {
	text, _, hasTable := strings.Cut(cmp.Or(n.Error, n.Message), "\n  ")
	if hasTable { // it does not fit into a cell
		text += " ... (" + advice.Describe.Of(n.Cluster, n.Name).Inline() + ")"
	}
	if n.Error != "" && n.Cause != "" {
		text = n.Cause + ": " + text
	}
	return text
}

// repeatsHold reports whether the hold has stopped the node's last job, whose error says so.
func (n heldNode) repeatsHold() bool {
	return n.Hold != nil && strings.Contains(n.jobText(), n.Hold.Text(n.Cluster, n.Name))
}
