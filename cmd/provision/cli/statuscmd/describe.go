package statuscmd

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

// DescribeCommand returns `provision describe`, which shows all that is known about one node.
func DescribeCommand(a *session.App) *cobra.Command {
	var parts bool
	c := &cobra.Command{
		Use:   "describe",
		Short: "Show one node: its health, last job, identity, disks, NICs, and what to do",
		Long: `describe shows what the daemon, the inventory and the state know of one node. Without a
daemon, it asks the node's cluster for its health, as status does, and prints what it has
within three seconds.
Disks and NICs are those that Talos reported when a job last saw the node in
maintenance. If several clusters have a node of that name, write CLUSTER/NODE. With
-o json or -o yaml, it also prints the node's events and its last boot script.

--hardware also queries the node's BMC for model, firmware versions, memory, disks and
NICs. That takes up to a minute, and shows what the BMC has reported by then.` + session.ExitOfState,
		Example: `  provision describe node-01
  provision describe k8s-prod/node-01 -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return describeNode(cmd.Context(), a, a.Flags.Nodes, parts)
		},
	}
	c.Flags().BoolVar(&parts, "hardware", false, "also query the BMC for model, firmware versions, memory, disks and NICs")
	return c
}

func describeNode(ctx context.Context, a *session.App, name string, parts bool) error {
	s, err := a.Open()
	if err != nil {
		return err
	}

	o := &observer{s: s}

	n, err := readDescription(ctx, o, name)
	if err != nil {
		return err
	}

	if n.source != servingDaemon {
		if err := n.observe(ctx, o); err != nil {
			return err
		}
	}

	switch {
	case s.AsJSON && !parts:
		return s.PrintJSON(n.NodeDetail)
	case !s.AsJSON: // before the BMC, which takes long, and may fail
		if err := n.print(s); err != nil || !parts {
			return err
		}
	}

	return describeParts(ctx, o, n.NodeDetail)
}

// description is what describe knows of a node.
type description struct {
	api.NodeDetail

	source  source
	history []store.Past
	// label is the state of its record in the words of its kind of rollout.
	label string
	// isLate means that its facts were printed while the machines were still being asked.
	isLate bool
}

// readDescription asks no machine.
func readDescription(ctx context.Context, o *observer, name string) (n description, err error) {
	s := o.s

	// A mistake in the inventory must not hide the disks and cards that a person needs to correct it.
	need := session.Need{Duty: daemon.Reads, Read: func() error {
		o.readInventory()

		if s.Tree = o.tree; o.readErr != nil {
			session.Say(s.ErrOut, "warning: %v; only the state is shown\n", o.readErr)
		}

		return nil
	}}

	err = s.WithDaemon(ctx, need, func(ctx context.Context, d session.Daemon) error {
		cluster, node, err := findNode(ctx, s, d, name)
		if err != nil {
			return err
		}

		if n.NodeDetail, err = d.Detail(ctx, cluster, node); err != nil {
			return err
		}

		if r := n.Record; r != nil {
			n.label = LabelsOf(s, d).of(ctx, r.Run, r.State, r.Message)
			n.history, _ = d.History(ctx, cluster) // it only refines a hint
		}

		n.source = findSource(ctx, d)
		n.Condition, err = s.Condition(ctx, d, cluster)

		return err
	})

	return n, err
}

// observe asks the machines of the node's cluster, and prints the facts meanwhile if that takes long.
func (n *description) observe(ctx context.Context, o *observer) error {
	var (
		interim    func(observation)
		errInterim error
	)

	if !o.s.AsJSON {
		interim = func(soFar observation) {
			early := n.forPeople(n.with(soFar))
			early.Health = withoutHint(early.Health) // the condition may have a better one

			n.isLate = true
			errInterim = printFacts(o.s.Out, early)
		}
	}

	seen, err := o.observe(ctx, []string{n.Cluster}, interim)
	n.NodeDetail = n.with(seen)

	return cmp.Or(err, errInterim)
}

// with puts an observation in place of what the state alone says.
func (n *description) with(seen observation) api.NodeDetail {
	d := n.NodeDetail

	if err := seen.failures[d.Cluster]; err != nil {
		health, sync := explainUnprobed(err.Error())
		d.Health, d.Sync = &health, &sync

		return d
	}

	if i := slices.IndexFunc(seen.statuses, func(s api.NodeStatus) bool { return s.Cluster == d.Cluster && s.Node == d.Node }); i >= 0 {
		d.Health, d.Sync = &seen.statuses[i].Health, &seen.statuses[i].Sync
	}

	d.Condition = nil
	if observed := seen.replaceConditions(nil); len(observed) > 0 {
		d.Condition = &observed[0]
	}

	return d
}

func withoutHint(h *api.NodeHealth) *api.NodeHealth {
	if h != nil {
		h = new(*h)
		h.Hint = ""
	}

	return h
}

// print prints the error and its remedy last, so that they stay on the screen. After early facts, it only repeats the status.
func (n *description) print(s *session.Session) (err error) {
	if n.isLate {
		session.Say(s.Out, "\n")
	}

	if n.Condition != nil {
		s.PrintConditions(s.Out, *n.Condition)
	}

	d := n.forPeople(n.NodeDetail)

	if n.isLate {
		err = session.BareTable(s.Out, omitEmpty(statusRows(d, time.Now())))
	} else {
		err = printFacts(s.Out, d)
	}

	printEnding(s.Out, d)

	return err
}

// forPeople gives a node the same label and the same hints as status does.
func (n *description) forPeople(d api.NodeDetail) api.NodeDetail {
	c := *cmp.Or(d.Condition, &api.Condition{})

	if r := d.Record; r != nil {
		d.Record = new(*r)
		d.Record.State = n.label
		d.Record.Hint = adviseFromToday(*r, *cmp.Or(d.Health, &api.NodeHealth{}), c, n.history)
	}
	if condition.ExplainsHealth(c) {
		d.Health = withoutHint(d.Health)
	}

	return d
}

// findNode returns the one node that NODE or CLUSTER/NODE means.
func findNode(ctx context.Context, s *session.Session, d session.Daemon, name string) (cluster, node string, err error) {
	ids, err := knownNodes(ctx, s, d)
	if err != nil {
		return "", "", err
	}
	ids = slices.DeleteFunc(ids, func(id string) bool {
		cluster, node, _ := strings.Cut(id, "/")
		return !s.InCluster(cluster) || name != id && name != node
	})
	switch len(ids) {
	case 0:
		return "", "", session.UsageError("there is no node %q in %s: `provision inventory list` shows the names", name, cmp.Or(s.Flags.Cluster, "any cluster"))
	case 1:
		cluster, node, _ = strings.Cut(ids[0], "/")
		return cluster, node, nil
	}
	return "", "", session.UsageError("several clusters have a node %q: specify one of %s", name, strings.Join(ids, ", "))
}

// knownNodes returns CLUSTER/NODE for each node in the daemon's inventory or state, sorted.
func knownNodes(ctx context.Context, s *session.Session, d session.Daemon) ([]string, error) {
	records, err := d.Nodes(ctx, s.Flags.Cluster)
	if err != nil {
		return nil, err
	}
	ids := make([]string, 0, len(records))
	for _, n := range records {
		ids = append(ids, n.Cluster+"/"+n.Name)
	}
	fleet, err := d.Fleet(ctx, s.Flags.Cluster)
	if err != nil {
		return nil, err
	}
	for _, n := range fleet {
		ids = append(ids, n.Cluster+"/"+n.Node)
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}
