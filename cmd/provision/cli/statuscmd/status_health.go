package statuscmd

import (
	"cmp"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// withStatuses gives each node its health and its sync status, and adds the nodes that have no state yet.
func withStatuses(nodes []heldNode, statuses []api.NodeStatus) []heldNode {
	at := make(map[[2]string]int, len(nodes))
	for i, n := range nodes {
		at[[2]string{n.Cluster, n.Name}], nodes[i] = i, n.unprobed()
		if len(statuses) > 0 {
			nodes[i].Health, nodes[i].Sync = explainUnprobed(errNotInInventory.Error())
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

// explainUnprobed returns the status of a node that was not asked for some reason.
func explainUnprobed(reason string) (api.NodeHealth, api.NodeSync) {
	s := api.Unprobed("", "")
	s.Health.Message, s.Sync.Message = reason, reason

	return s.Health, s.Sync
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

// printUnprobed says why the health is unknown, for the clusters of which no node was probed.
func printUnprobed(w io.Writer, nodes []heldNode) {
	isProbed := map[string]bool{}
	for _, n := range nodes {
		isProbed[n.Cluster] = isProbed[n.Cluster] || n.Health.Reason != api.ReasonNotProbed
	}

	unprobed := slices.DeleteFunc(slices.Clone(nodes), func(n heldNode) bool { return isProbed[n.Cluster] })
	firsts := slices.CompactFunc(unprobed, func(a, b heldNode) bool { return a.Cluster == b.Cluster })

	reasonOf := func(n heldNode) string { return n.Health.Message }
	for _, g := range session.Grouped(firsts, reasonOf, func(n heldNode) string { return n.Cluster }) {
		session.Say(w, "\nThe health of %s is unknown: %s.\n", strings.Join(g.Names, ", "), g.Key)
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
	rows = append(rows, []string{"Role:", h.Role}, []string{"Talos:", h.TalosVersion}, []string{"Kubernetes:", h.KubernetesVersion})
	return append(rows, []string{"Sync:", text(string(d.Sync.Status), d.Sync.Message, "compared", d.Sync.Checked)})
}
