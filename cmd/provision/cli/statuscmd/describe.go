package statuscmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory/identity"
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
		Long: `describe shows what the daemon, the inventory and the state know of one node. It contacts no machine.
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
	// A mistake in the inventory must not hide the disks and cards that a person needs to correct it.
	read := func() error {
		tree, _, err := session.ReadInventory(s.App, s.Config)
		if err != nil {
			session.Say(s.ErrOut, "warning: %v; only the state is shown\n", err)
		}
		s.Tree = tree
		return nil
	}
	n := session.Need{Duty: daemon.Reads, Read: read}
	if parts {
		n = session.Need{Duty: daemon.Plans, Read: func() (err error) {
			s.Tree, _, err = session.ReadInventory(s.App, s.Config)
			return err
		}}
	}
	return s.WithDaemon(ctx, n, func(ctx context.Context, d session.Daemon) error {
		cluster, node, err := findNode(ctx, s, d, name)
		if err != nil {
			return err
		}
		detail, err := d.Detail(ctx, cluster, node)
		if r := detail.Record; r != nil {
			r.State = LabelsOf(s, d).of(ctx, r.Run, r.State, r.Message)
		}
		if err == nil {
			detail.Condition, err = s.Condition(ctx, d, cluster)
		}
		if c := detail.Condition; c != nil && !s.AsJSON {
			s.PrintConditions(s.Out, *c)
		}
		if err == nil && !s.AsJSON {
			detail = withoutOutdatedAdvice(ctx, d, detail)
		}
		switch {
		case err != nil:
			return err
		case parts:
			return describeWithParts(ctx, s, d, detail)
		case s.AsJSON:
			return s.PrintJSON(detail)
		}
		return printDetail(s.Out, detail)
	})
}

// withoutOutdatedAdvice leaves a node the same hints as status does.
func withoutOutdatedAdvice(ctx context.Context, d session.Daemon, detail api.NodeDetail) api.NodeDetail {
	c := *cmp.Or(detail.Condition, &api.Condition{})

	if r := detail.Record; r != nil && r.Hint != "" {
		history, _ := d.History(ctx, detail.Cluster) // it only refines a hint
		detail.Record = new(*r)
		detail.Record.Hint = adviseFromToday(*r, *cmp.Or(detail.Health, &api.NodeHealth{}), c, history)
	}
	if detail.Health != nil && condition.ExplainsHealth(c) {
		detail.Health = new(*detail.Health)
		detail.Health.Hint = ""
	}

	return detail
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
	if !d.Own() {
		fleet, err := d.Remote.Fleet(ctx, s.Flags.Cluster)
		if err != nil {
			return nil, err
		}
		for _, n := range fleet {
			ids = append(ids, n.Cluster+"/"+n.Node)
		}
	} else if s.Tree != nil {
		for _, n := range s.Tree.Nodes {
			ids = append(ids, n.ID())
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// printDetail prints the error and its remedy last, so that they stay on the screen.
func printDetail(w io.Writer, d api.NodeDetail) error {
	if err := session.BareTable(w, detailRows(d)); err != nil {
		return err
	}
	tables := d.HardwareTables()
	if tables == nil {
		session.Say(w, "\nDisks and NICs are known once a job has seen the node in maintenance.\n")
	}
	source := "Talos"
	if r := d.Record; r != nil && r.Hardware != nil && !r.Hardware.Seen.IsZero() { // a disk may have been swapped since
		source += " on " + r.Hardware.Seen.Local().Format(time.DateOnly)
	}
	for _, t := range tables {
		if err := printHardware(w, t, source); err != nil {
			return err
		}
	}
	if r := d.Record; r != nil && len(r.LastWords) > 0 {
		session.Say(w, "\nLast console output of the failed boot:\n")
		for _, line := range r.LastWords {
			session.Say(w, "  %s\n", line)
		}
	}
	if r := d.Record; r != nil && (r.Error != "" || r.Hint != "") && r.Cause != string(api.CauseStaleEtcd) {
		if d.StaleEtcd != nil {
			r.Hint = "" // that of an earlier job may advise a power-on
		}
		session.PrintEnding(w, session.Alike[session.Ending]{Key: session.EndingOf(*r), Names: []string{d.Node}})
	}
	if stale := d.StaleEtcd; stale != nil {
		session.PrintTroubles(w, []session.Trouble{{Nodes: []string{d.Node}, Reason: stale.Text(), Hint: stale.Remedy()}})
	}
	return nil
}

// detailRows returns the known values of a node with their labels. What the machine has reported comes
// before what the inventory says.
func detailRows(d api.NodeDetail) [][]string {
	r, listed := cmp.Or(d.Record, &store.Node{}), cmp.Or(d.Inventory, &api.InventoryNode{File: "not in the inventory"})
	state, hold := jobWithoutRecord(d.Health != nil && d.Health.Reason == api.ReasonRemoved || d.Hold != nil && d.Hold.Removed), ""
	if r.State != "" {
		state = r.State + " since " + r.Since.Local().Format(time.DateTime)
	}
	if d.Hold != nil {
		hold = d.Hold.Text(d.Cluster, d.Node)
	}
	return slices.DeleteFunc(slices.Concat([][]string{
		{"Node:", d.Cluster + "/" + d.Node},
		{"File:", listed.File},
	}, statusRows(d, time.Now()), [][]string{
		{"Last job:", state},
		{"Message:", r.Message},
		{"Hold:", hold},
		{"Conflict:", d.Conflict},
		{"Job:", r.Run},
		{"Address:", reported(r.Address, listed.IP)},
		{"BMC:", listed.BMC},
		{"Outlet:", listed.Outlet},
		{"Machine:", strings.TrimSpace(r.Vendor + " " + r.Model)},
		{"Serial:", reportedID(r.Facts.Serial, listed.Facts.Serial, identity.NormalizeSerial)},
		{"Board serial:", reportedID(r.Facts.BoardSerial, listed.Facts.BoardSerial, identity.NormalizeSerial)},
		{"UUID:", reportedID(r.Facts.UUID, listed.Facts.UUID, identity.NormalizeUUID)},
		{"BMC GUID:", r.Facts.GUID},
		{"MACs:", reportedMACs(r.Facts.MACs, listed.Facts.MACs)},
		{"Node ID:", listed.Facts.NodeID},
		{"Booted from:", r.BootMAC},
		{"Identified by:", string(r.IdentifiedBy)},
	}), func(row []string) bool { return row[1] == "" })
}

// reported returns a value of the state, and that of the inventory if it differs.
func reported(value, listed string) string {
	if value == "" || listed == "" || value == listed {
		return cmp.Or(value, listed)
	}
	return value + " (inventory: " + listed + ")"
}

// reportedID adds the inventory's value if it names another part: the state keeps a replaced one until the node's next job.
func reportedID(value, listed string, normalize func(string) string) string {
	if normalize(value) == normalize(listed) {
		return cmp.Or(value, listed)
	}
	return reported(value, listed)
}

// reportedMACs adds the inventory's MACs if the machine has not reported one of them.
func reportedMACs(macs, listed []string) string {
	isUnseen := func(mac string) bool {
		return !slices.ContainsFunc(macs, func(seen string) bool { return identity.NormalizeMAC(seen) == identity.NormalizeMAC(mac) })
	}
	if !slices.ContainsFunc(listed, isUnseen) {
		return strings.Join(macs, ", ")
	}
	return reported(strings.Join(macs, ", "), strings.Join(listed, ", "))
}

func printHardware(w io.Writer, t api.Table, source string) error {
	if len(t.Rows) == 0 {
		return session.Tell(w, "\n%s: %s reported none.\n", t.Title, source)
	}
	for i := range t.Heading {
		t.Heading[i] = strings.ToUpper(t.Heading[i])
		for _, row := range t.Rows {
			row[i] = session.OrDash(row[i])
		}
	}
	session.Say(w, "\n")
	return session.Table(w, t.Heading, t.Rows)
}
