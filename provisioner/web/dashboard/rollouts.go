package dashboard

import (
	"cmp"
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// The groups of the nodes whose turn has not begun, in a rollout that can go on and in one that has ended.
var (
	groupWaiting   = group{groupNew.Key, "waiting", groupNew.Mark}
	groupUnreached = group{groupNew.Key, "not reached", groupNew.Mark}
)

// rolloutGroups is the order of a rollout's bar, which fills from the left.
var rolloutGroups = []group{groupDone, groupUp, groupBusy, groupFailed, groupHeld, groupWaiting, groupUnreached}

// rolloutNode is a node on the page of a rollout.
type rolloutNode struct {
	api.UpgradeNode
	Outcome outcome
}

// rolloutNodes returns the nodes that have begun, the earliest first, and then those that wait.
func rolloutNodes(u api.UpgradeInfo) []rolloutNode {
	waits := map[string]bool{}
	for _, n := range u.Progress.Waiting {
		waits[n.Node] = true
	}
	nodes := make([]rolloutNode, 0, len(u.Nodes)+len(waits))
	for _, n := range u.Nodes {
		if !waits[n.Node] {
			nodes = append(nodes, rolloutNode{n, jobState(u.Software, n.State, n.Message)})
		}
	}
	slices.SortStableFunc(nodes, func(a, b rolloutNode) int { return a.Since.Compare(b.Since) })
	waiting := outcome{groupWaiting, "Waiting"}
	if !u.Finished.IsZero() {
		waiting = outcome{groupUnreached, "Not reached"}
	}
	for _, n := range u.Progress.Waiting {
		nodes = append(nodes, rolloutNode{n, waiting})
	}
	if !kinds.Of(u.Software).Versioned() { // their target is the version that they run
		for i := range nodes {
			nodes[i].Target = ""
		}
	}
	return nodes
}

func rowOfUpgrade(u api.UpgradeInfo) runRow {
	nodes := rolloutNodes(u)
	row := runRow{
		ID: u.ID, Cluster: u.Cluster, Kind: store.Past{Upgrade: true, Kind: u.Software}.What(), Rolling: true, Target: u.Target, Started: u.Started, Finished: u.Finished,
		Stopped: u.Stopped, Waits: u.Waits, Until: u.Until, Blocked: u.Blocked != "", By: u.By, Total: len(nodes), Steps: len(u.Stops), Stoppable: u.Active, Software: u.Software,
		Progress: u.Progress.String(),
	}
	perGroup, version := map[group]int{}, ""
	for _, n := range nodes {
		switch perGroup[n.Outcome.group]++; {
		case n.Outcome.group == groupWaiting:
		case n.Target == u.Target:
			version = n.Target
		case n.Target != "" && n.Outcome.group == groupBusy:
			row.Via = n.Target
		}
	}
	row.Step = slices.Index(u.Stops, cmp.Or(row.Via, version)) + 1
	row.Bar, row.Failed, row.Held = barInOrder(rolloutGroups, perGroup), perGroup[groupFailed], perGroup[groupHeld]
	if !row.Active() { // a failed node that was given back waits in the bar
		row.Failed = max(row.Failed, u.Progress.Failed)
	}
	if i := slices.IndexFunc(row.Bar.Shares, func(s share) bool { return s.group == groupDone }); i >= 0 {
		row.Bar.Shares[i].Name = kinds.Of(u.Software).Done
	}
	return row
}
