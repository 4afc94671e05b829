package statuscmd

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// fleetStatus has the picked nodes, and what blocks the selected cluster or any.
type fleetStatus struct {
	Nodes      []heldNode
	source     source
	conditions []api.Condition
	history    []store.Past
	verdicts   []api.ClusterHealth

	// isEmpty means that no node is picked, not even one that the output omits.
	isEmpty bool
	// withoutMembers are the clusters in which the command has found no installed node.
	withoutMembers []string
}

// read returns what the state and a serving daemon know. It asks no machine.
func (v *statusView) read(ctx context.Context) (now fleetStatus, err error) {
	s := v.s

	need := session.Need{Duty: daemon.Reads, Read: func() error {
		v.observer.readInventory()

		if s.Tree = v.observer.tree; v.observer.findings.HasErrors() { // the node of a broken file would count as deleted
			s.Tree = nil
		}

		return nil
	}}

	err = s.WithDaemon(ctx, need, func(ctx context.Context, d session.Daemon) (err error) {
		if !d.Own() {
			tellWarnings(ctx, s.App, d.Remote)
		}

		if now.Nodes, err = v.readNodes(ctx, d); err != nil {
			return err
		}
		if now.isEmpty = len(now.Nodes) == 0; now.isEmpty && d.Own() {
			s.WarnOfMissingInventory()
		}

		return v.readClusters(ctx, d, &now)
	})

	switch {
	case err != nil:
	case v.listsAllNodes():
		now.Nodes = withRemovals(ctx, s, now.Nodes)
	default: // -o name also has the nodes on hold
		now.Nodes = slices.DeleteFunc(now.Nodes, func(n heldNode) bool { return n.State == "" && (s.AsJSON || n.Hold == nil) })
	}

	return now, err
}

// listsAllNodes is false for the programs that rely on each node having a state.
func (v *statusView) listsAllNodes() bool { return !v.s.AsJSON && v.s.Flags.Output != outputName }

func (v *statusView) readNodes(ctx context.Context, d session.Daemon) ([]heldNode, error) {
	cluster := v.s.Flags.Cluster

	records, err := d.Nodes(ctx, cluster)
	if err != nil {
		return nil, err
	}

	holds, err := d.Holds(ctx)
	if err != nil {
		return nil, err
	}

	statuses, err := d.Statuses(ctx, cluster)
	if err != nil {
		return nil, err
	}

	nodes := withStatuses(withHolds(records, holds), statuses)
	nodes = slices.DeleteFunc(nodes, func(n heldNode) bool { return !v.picked(n.Cluster, n.Name) })

	if !v.listsAllNodes() {
		return nodes, nil
	}

	if len(statuses) == 0 { // the daemon has no inventory, but the names of the files may still be there
		nodes = withNodesNotRun(ctx, v.s, nodes, v.picked)
	}

	return nodes, v.describeNodes(ctx, d, nodes)
}

// describeNodes adds what only the tables show.
func (v *statusView) describeNodes(ctx context.Context, d session.Daemon, nodes []heldNode) error {
	fleet, err := d.Fleet(ctx, v.s.Flags.Cluster)
	if err != nil {
		return err
	}

	listed := make(map[inventory.Name]api.InventoryNode, len(fleet))
	for _, n := range fleet {
		listed[inventory.Name{Cluster: n.Cluster, Node: n.Node}] = n
	}

	labels := LabelsOf(v.s, d)
	for i, n := range nodes {
		nodes[i].listed = listed[inventory.Name{Cluster: n.Cluster, Node: n.Name}]
		nodes[i].label = labels.of(ctx, n.Run, n.State, n.Message)
	}

	return nil
}

// readClusters also gives each node what suspensions and restores have left on its machine and its cluster.
func (v *statusView) readClusters(ctx context.Context, d session.Daemon, now *fleetStatus) error {
	cluster := v.s.Flags.Cluster

	suspensions, err := d.SuspensionsFor(ctx, cluster)
	if err != nil {
		return err
	}

	restores, err := d.PendingRestores(ctx)
	if err != nil {
		return err
	}

	for i := range now.Nodes {
		n := &now.Nodes[i]
		n.Suspensions = session.SuspensionsOf(suspensions, n.Cluster)
		n.StaleEtcd = restores.StaleOf(n.Cluster, n.Name)
		n.Restore = session.UnfinishedOf(restores.Unfinished, n.Cluster)
	}

	if now.verdicts, err = d.ClusterHealths(ctx, cluster); err != nil {
		return err
	}
	if now.conditions, err = v.s.Conditions(ctx, d, cluster); err != nil {
		return err
	}
	if now.history, err = d.History(ctx, cluster); err != nil {
		v.s.Log.Info("cannot read the history, so failed jobs are not shown", "error", err)
	}

	now.source = findSource(ctx, d)

	return nil
}

// with puts an observation in place of what the state alone says.
func (f fleetStatus) with(seen observation) fleetStatus {
	statuses := make(map[inventory.Name]api.NodeStatus, len(seen.statuses))
	for _, n := range seen.statuses {
		statuses[inventory.Name{Cluster: n.Cluster, Node: n.Node}] = n
	}

	f.Nodes = slices.Clone(f.Nodes)
	for i := range f.Nodes {
		n := &f.Nodes[i]
		status, isListed := statuses[inventory.Name{Cluster: n.Cluster, Node: n.Name}]

		if err := seen.failures[n.Cluster]; err != nil {
			n.Health, n.Sync = explainUnprobed(err.Error())
		} else if isListed && seen.covers(n.Cluster) {
			n.Health, n.Sync, n.isAwaited = status.Health, status.Sync, seen.isInterim
		}
	}

	if len(seen.listCovered()) > 0 {
		f.verdicts = seen.verdicts
	}

	f.conditions = seen.replaceConditions(f.conditions)
	f.withoutMembers = slices.DeleteFunc(listClusters(f.Nodes), func(cluster string) bool {
		return f.source != ownDaemon || !seen.lacksMembers(cluster)
	})

	return f
}

// listClusters takes nodes that are sorted by their cluster.
func listClusters(nodes []heldNode) []string {
	clusters := make([]string, 0, len(nodes))
	for _, n := range nodes {
		clusters = append(clusters, n.Cluster)
	}

	return slices.Compact(clusters)
}
