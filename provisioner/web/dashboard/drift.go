package dashboard

import (
	"cmp"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// maxListed limits each list of a comparison, because a thousand nodes may differ.
const maxListed = 20

// listed is the first items of a list, and how many are left out.
type listed[T any] struct {
	Items []T
	Rest  int
}

func listOf[T any](all []T) listed[T] { return firstItems(all, maxListed) }

func firstItems[T any](all []T, most int) listed[T] {
	shown := min(len(all), most)
	return listed[T]{all[:shown], len(all) - shown}
}

// drift says how a cluster, or one node of it, differs from the inventory.
type drift struct {
	Cluster string
	Node    string    // empty for the whole cluster
	Time    time.Time // zero if the daemon has no comparison
	// Outdated means that git may have an inventory that was not compared: a newer or a refused one.
	Outdated bool
	// GitIsDown means that nobody knows whether git has changed (I14).
	GitIsDown bool
	// Stale means that the comparison is too old, or that nodes have changed since. Synced is only set for one node.
	Stale, Synced bool
	// Compared is a number of the cluster's nodes, also for one node.
	Compared, Differing int
	Rollouts            []driftRollout
	Unknown             listed[string]
	// Pending are the config keys that are stored, and have had no effect yet.
	Pending listed[driftChange]
	// Unmanaged is empty for one node.
	Unmanaged listed[api.UnmanagedMember]
}

// driftRollout is a change that nodes need.
type driftRollout struct {
	Name, Target     string
	Opens            time.Time
	Changes          listed[driftChange]
	Obstacles, Notes listed[string]
}

// driftChange is a difference with the nodes that have it.
type driftChange struct {
	Text    string
	Reboots int // of each node
	Nodes   listed[string]
}

// driftOf returns the drift of a node, or of its whole cluster for "".
func driftOf(now *snapshot, cluster, node string) drift {
	d := drift{Cluster: cluster, Node: node}
	c, differing := now.comparison(cluster), map[string]bool{}
	d.GitIsDown = isGitDown(now.inventory)
	d.Outdated = now.inventory != nil && (now.inventory.Refused != nil || c.Time.Before(now.inventory.LastChange(cluster)))
	changed := func(name string) bool { return cmp.Or(now.node(cluster, name), &nodeRow{}).Sync.Changed }
	d.Synced = cmp.Or(now.node(cluster, node), &nodeRow{}).Sync.Status == api.Synced
	d.Stale = !c.Time.IsZero() && c.Stale(now.time) || changed(node) ||
		node == "" && slices.ContainsFunc(c.Running, func(n api.RunningNode) bool { return changed(n.Node) })
	for _, r := range c.Rollouts {
		nodes := slices.DeleteFunc(slices.Clone(r.Nodes), func(n api.RolloutNode) bool { return node != "" && n.Node != node || changed(n.Node) })
		if len(nodes) == 0 {
			continue
		}
		for j, n := range nodes {
			differing[n.Node] = true
			if kinds.Of(r.Kind).Version == kinds.TalosVersion { // no reboot is planned for a held node, and it needs one all the same
				nodes[j].Reboots = max(n.Reboots, 1)
			}
		}
		d.Rollouts = append(d.Rollouts, driftRollout{
			Name: kinds.Of(r.Kind).Heading, Target: r.Target, Opens: r.Opens,
			Changes: changesOf(nodes), Obstacles: listOf(r.Obstacles), Notes: listOf(r.Notes),
		})
	}
	var keys []api.RolloutNode
	for _, n := range c.Pending {
		for _, key := range n.Keys {
			if node == "" || n.Node == node {
				keys = append(keys, api.RolloutNode{Node: n.Node, Change: key.String()})
			}
		}
	}
	d.Pending = changesOf(keys)
	if node == "" {
		d.Unmanaged = listOf(c.Unmanaged)
	}
	d.Time, d.Compared, d.Differing, d.Unknown = c.Time, c.Nodes, len(differing), listOf(c.Unknown)
	return d
}

// isGitDown reports whether the daemon's last fetch has failed. It has then refused no commit.
func isGitDown(info *api.InventoryInfo) bool {
	return info != nil && info.Refused != nil && info.Refused.Reason == string(source.Unreachable)
}

// changesOf puts the nodes with the same difference together.
func changesOf(nodes []api.RolloutNode) listed[driftChange] {
	var changes []driftChange
	names := map[api.RolloutNode][]string{}
	for _, n := range nodes {
		alike := api.RolloutNode{Change: n.Change, Reboots: n.Reboots}
		if names[alike] = append(names[alike], n.Node); len(names[alike]) == 1 {
			changes = append(changes, driftChange{Text: n.Change, Reboots: n.Reboots})
		}
	}
	for i, c := range changes {
		changes[i].Nodes = listOf(names[api.RolloutNode{Change: c.Text, Reboots: c.Reboots}])
	}
	return listOf(changes)
}

// Outcome returns the verdict in words, with its colour and symbol. What was not compared is not equal (I14).
func (d drift) Outcome() outcome {
	switch {
	case d.Differing > 0 && d.Node != "":
		return outcome{groupHeld, "out of sync"}
	case d.Differing == 1:
		return outcome{groupHeld, "1 node out of sync"}
	case d.Differing > 1:
		return outcome{groupHeld, number(d.Differing) + " nodes out of sync"}
	case len(d.Unmanaged.Items) > 0:
		return outcome{groupHeld, "out of sync: " + number(len(d.Unmanaged.Items)+d.Unmanaged.Rest) + " not in git"}
	case d.Synced && !d.Outdated:
		return outcome{groupOver, "in sync"}
	case d.Compared == 0:
		return outcome{groupNew, "unknown: not compared with git"}
	case len(d.Unknown.Items) > 0:
		return outcome{groupHeld, "unknown: not fully compared with git"}
	case d.GitIsDown:
		return outcome{groupNew, "unknown: git is unreachable"}
	case d.Outdated:
		return outcome{groupNew, "unknown: git has changed"}
	case d.Stale:
		return outcome{groupNew, "unknown: the comparison is out of date"}
	case len(d.Pending.Items) > 0:
		return outcome{groupHeld, "config stored, effect pending"}
	case d.Node != "": // a comparison does not say whether this node was among those that run
		return outcome{groupNew, "no known drift"}
	}
	return outcome{groupOver, "in sync"}
}
