package statuscmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// readStatuses returns the health and the sync status of the nodes. Only a daemon of another process knows any.
func readStatuses(ctx context.Context, d session.Daemon, cluster string) ([]api.NodeStatus, error) {
	if d.Own() {
		return nil, nil
	}
	return d.Remote.Statuses(ctx, cluster)
}

// withStatuses gives each node its health and its sync status, and adds the nodes that have no state yet.
func withStatuses(nodes []heldNode, statuses []api.NodeStatus) []heldNode {
	at := make(map[[2]string]int, len(nodes))
	for i, n := range nodes {
		at[[2]string{n.Cluster, n.Name}], nodes[i] = i, n.unprobed()
		if len(statuses) > 0 {
			nodes[i].Health.Message, nodes[i].Sync.Message = "it is not in the inventory", "it is not in the inventory"
		}
	}
	for _, s := range statuses {
		i, known := at[[2]string{s.Cluster, s.Node}]
		if !known {
			i, nodes = len(nodes), append(nodes, heldNode{Node: store.Node{Cluster: s.Cluster, Name: s.Node}})
		}
		nodes[i].Health, nodes[i].Sync = s.Health, s.Sync
	}
	slices.SortStableFunc(nodes, byClusterAndName)
	return nodes
}

func byClusterAndName(a, b heldNode) int {
	return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Name, b.Name))
}

func (n heldNode) unprobed() heldNode {
	s := api.Unprobed(n.Cluster, n.Name)
	n.Health, n.Sync = s.Health, s.Sync
	return n
}

// summary returns the most urgent of what the probe, the last job and the comparison say.
func (n heldNode) summary() string {
	switch {
	case n.StaleEtcd != nil && n.Hold == nil:
		return n.StaleEtcd.Text()
	case n.Health.Hint != "" && n.Hold != nil:
		return n.Health.Message + "; " + n.Hold.Text(n.Cluster, n.Name)
	case n.Health.Status.Failing(), n.Health.Hint != "" && n.Error == "":
		return n.Health.Message
	case n.Hold == nil && n.Error == "" && n.Health.Status == lifecycle.Healthy && n.Sync.Status == api.OutOfSync:
		return n.Sync.Message
	}
	return n.text()
}

// printUnprobed says why the health of all nodes is unknown, if no daemon probes them.
func printUnprobed(w io.Writer, nodes []heldNode) {
	if len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n heldNode) bool { return n.Health.Reason != api.ReasonNotProbed }) {
		session.Say(w, "\nThe health of each node is unknown: %s. %s checks it now, and %s shows what is left to do.\n",
			nodes[0].Health.Message, advice.Health.Of(nodes[0].Cluster).Inline(), advice.Plan.Of(nodes[0].Cluster).Inline())
	}
}

// statusRows returns the rows of `describe` about what is true now.
func statusRows(d api.NodeDetail, now time.Time) [][]string {
	if d.Health == nil || d.Sync == nil {
		return nil
	}
	text := func(status, message, verb string, checked time.Time) string {
		if message != "" {
			status += ": " + message
		}
		if !checked.IsZero() {
			status += " (" + verb + " " + session.Age(checked, now) + " ago)"
		}
		return status
	}
	h := d.Health
	status := string(h.Status)
	if !h.Since.IsZero() {
		status += " since " + h.Since.Local().Format(time.DateTime)
	}
	rows := [][]string{{"Health:", text(status, h.Message, "probed", h.Checked)}, {"What to do:", h.Hint}}
	if h.Power != "" {
		rows = append(rows, []string{"Power:", text(h.Power, "", "seen", h.PowerSeen)})
	}
	return append(rows, []string{"Talos:", h.TalosVersion}, []string{"Sync:", text(string(d.Sync.Status), d.Sync.Message, "compared", d.Sync.Checked)})
}
