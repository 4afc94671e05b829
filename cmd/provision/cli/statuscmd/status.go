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
		Short: "Show the condition of every cluster, and the health, sync status and last job of its nodes",
		Long: `status begins with the condition of each cluster: the commit in use, what is running, what
blocks it and since when, and the next command.

It then shows three things for every node: its health at the daemon's last probe, whether it
is in sync with the inventory, and the state in which its last job left it. Without a
daemon, health and sync are Unknown.
Below the table, it says what to do about each failure. It also gives
each cluster's etcd size and warnings; of several clusters, it omits those
without warnings. It contacts no machine.

With -o wide, it also shows the machine, and how long machines of that model usually stay
in the state. -o json omits nodes that have had no job; describe -o json has their health.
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
	c.Flags().BoolVar(&f.noHeaders, "no-headers", false, "omit the table header")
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
	format := statusTable
	if other, known := statusTables[a.Flags.Output]; known {
		format = other
	}
	s, err := a.Open()
	if err != nil {
		return err
	}
	picked, err := a.Picked(s.Config)
	if err != nil {
		return err
	}
	now, err := readStatus(ctx, s, picked)
	if err == nil && ReadTreeFor(s, now) {
		now, err = readStatus(ctx, s, picked)
	}
	if err != nil {
		return err
	}
	nodes := now.Nodes
	if len(nodes) == 0 && a.Flags.Cluster != "" {
		if err := knownCluster(a, a.Flags.Cluster); err != nil {
			return err
		}
	}
	switch {
	case s.AsJSON && f.watch:
		return session.UsageError("--watch prints a table: for machine-readable output, use `provision events --follow -o json`")
	case s.AsJSON: // programs rely on each node having a state
		return a.PrintJSON(slices.DeleteFunc(nodes, func(n heldNode) bool { return n.State == "" }))
	}
	forPeople := format.heading != nil
	explains := forPeople && !f.noHeaders
	if forPeople {
		nodes = withRemovals(ctx, s, now.withRestores(withNodesNotRun(ctx, s, nodes, picked)))
	}
	if explains {
		s.PrintConditions(a.Out, now.conditions...)
		printFailedJobs(a.Out, findUnexplainedFailures(now.history, now.conditions))
	}
	if err := format.print(a.Out, format.shows(nodes), explains); err != nil {
		return err
	}
	if f.watch {
		if !explains {
			s.PrintConditions(a.ErrOut, now.conditions...)
		}
		return watchStatus(ctx, s, format, picked, nodes)
	}
	if explains {
		printUnprobed(a.Out, nodes)
		printRemedies(a.Out, now.withAdviceOfToday(nodes))
		printVerdicts(a.Out, now.verdicts, nodes)
	}
	return nil
}

// ReadTreeFor reads the inventory if a node may have left it in the middle of a run, or a stale machine has no name, and reports
// whether it did. Without a daemon, only that tells a deleted node from a renamed one.
func ReadTreeFor(s *session.Session, now FleetStatus) bool {
	names, err := inventory.Names(s.Config.Inventory)
	listed := make(map[inventory.Name]bool, len(names))
	for _, name := range names {
		listed[name] = true
	}
	departed := slices.ContainsFunc(now.Nodes, func(n heldNode) bool { return !listed[inventory.Name{Cluster: n.Cluster, Node: n.Name}] })
	if err != nil || !departed && now.restores.StaleOf("", "") == nil && !now.restoring {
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

// FleetStatus has the picked nodes, and what blocks the selected cluster or any.
type FleetStatus struct {
	Nodes       []heldNode
	conditions  []api.Condition
	history     []store.Past
	verdicts    []api.ClusterHealth
	suspensions []api.Suspension
	restores    api.PendingRestores
	// restoring is true if any cluster has an unfinished restore. It may be the selected one, under a former name.
	restoring bool
}

// withRestores gives each node what restores have left on its machine and its cluster.
func (f FleetStatus) withRestores(nodes []heldNode) []heldNode {
	for i, n := range nodes {
		nodes[i].StaleEtcd, nodes[i].Restore = f.restores.StaleOf(n.Cluster, n.Name), session.UnfinishedOf(f.restores.Unfinished, n.Cluster)
	}
	return nodes
}

func readStatus(ctx context.Context, s *session.Session, picked func(cluster, node string) bool) (now FleetStatus, err error) {
	now.Nodes, err = session.AskDaemon(ctx, s, func(d session.Daemon) ([]heldNode, error) {
		if !d.Own() {
			tellWarnings(ctx, s.App, d.Remote)
		}
		nodes, err := LabelsOf(s, d).nodes(ctx)
		if err == nil {
			now.suspensions, err = d.SuspensionsFor(ctx, s.Flags.Cluster)
		}
		if err == nil {
			now.restores, err = d.PendingRestores(ctx)
		}
		if err == nil {
			now.verdicts, err = readVerdicts(ctx, d, s.Flags.Cluster)
		}
		if err == nil {
			now.conditions, err = s.Conditions(ctx, d, s.Flags.Cluster)
		}
		if err != nil {
			return nil, err
		}
		if now.history, err = d.History(ctx, s.Flags.Cluster); err != nil {
			s.Log.Info("cannot read the history, so failed jobs are not shown", "error", err)
		}
		holds, err := d.Holds(ctx)
		if err != nil {
			return nil, err
		}
		statuses, err := readStatuses(ctx, d, s.Flags.Cluster)
		return slices.DeleteFunc(withStatuses(WithHolds(nodes, holds), statuses), func(n heldNode) bool { return !picked(n.Cluster, n.Name) }), err
	})
	for i, n := range now.withRestores(now.Nodes) {
		now.Nodes[i].Suspensions = session.SuspensionsOf(now.suspensions, n.Cluster)
	}
	now.restoring = len(now.restores.Unfinished) > 0
	now.restores.Unfinished = slices.DeleteFunc(now.restores.Unfinished, func(r api.UnfinishedRestore) bool { return !s.InCluster(r.Cluster) })
	return now, err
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
}

// WithHolds returns the nodes with their holds. Nodes that are on hold but have no state yet come last.
func WithHolds(nodes []store.Node, holds []store.Hold) []heldNode {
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
	text, _, hasTable := strings.Cut(cmp.Or(n.Error, n.Message), "\n  ")
	if hasTable { // it does not fit into a cell
		text += " ... (" + advice.Describe.Of(n.Cluster, n.Name).Inline() + ")"
	}
	if n.Error != "" && n.Cause != "" {
		text = n.Cause + ": " + text
	}
	if n.Hold == nil {
		return text
	}
	held := n.Hold.Text(n.Cluster, n.Name)
	if text == "" || strings.Contains(text, held) { // the hold stopped its run, and the message says so
		return held
	}
	return held + "; " + text
}
