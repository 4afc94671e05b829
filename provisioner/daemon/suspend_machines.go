package daemon

import (
	"maps"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// suspensions are the stored suspensions, together with where an inventory has their machines now (I11).
type suspensions struct {
	stored []store.Suspension
	// nodes has the node of each known machine by its ID, and members the IDs of each cluster of the inventory.
	nodes   map[string]inventory.Node
	members map[string][]string
	// records has the record of each cluster by its name, and names the name by the record's ID.
	records map[string]record.Cluster
	names   map[string]string
}

// readSuspensions only reads the machines if there is a suspension. Without an inventory, the stored names count.
func (su *suspender) readSuspensions(g source.Generation) (suspensions, error) {
	stored, err := su.opts.Store.Suspensions()
	found := suspensions{stored: stored, nodes: map[string]inventory.Node{}, members: map[string][]string{}}
	if err != nil || len(stored) == 0 {
		return found, err
	}
	if found.records, err = su.registry(g).All(); err != nil || g.Tree == nil {
		return found, err
	}
	known, err := machines.Load(su.opts.Store)
	if err != nil {
		return found, err
	}
	found.names = namesByID(found.records)
	certain := map[string]bool{}
	for i, m := range known.FindAll(g.Tree.Nodes) {
		n := g.Tree.Nodes[i]
		ids := found.members[n.Cluster]
		if !m.New {
			found.nodes[m.ID], certain[m.ID], ids = n, true, append(ids, m.ID)
		}
		for _, other := range m.Maybe {
			if _, placed := found.nodes[other.ID]; !placed || !certain[other.ID] && machines.HasIP(other, n) {
				found.nodes[other.ID] = n
			}
			ids = append(ids, other.ID)
		}
		found.members[n.Cluster] = ids
	}
	return found, nil
}

// clustersOf names the clusters that a suspension applies to: those that have its machines, and its own.
func (f suspensions) clustersOf(s store.Suspension) []string {
	if s.Cluster == "" && len(f.members) > 0 {
		return slices.Sorted(maps.Keys(f.members))
	}
	names := map[string]bool{}
	for id := range s.Machines {
		if n, listed := f.nodes[id]; listed {
			names[n.Cluster] = true
		}
	}
	if _, exists := f.members[f.ownerOf(s)]; exists || len(names) == 0 {
		names[f.ownerOf(s)] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// ownerOf names the cluster that was suspended (I22). If the inventory no longer has it, one that has taken its name counts.
func (f suspensions) ownerOf(s store.Suspension) string {
	if _, exists := f.members[f.names[s.ClusterID]]; exists {
		return f.names[s.ClusterID]
	}
	return s.Cluster
}

func (f suspensions) covers(s store.Suspension, cluster string) bool {
	return slices.Contains(f.clustersOf(s), cluster)
}

// wasOf reports whether a name is the former one of a suspension's cluster. A command that has no inventory shows it.
func (f suspensions) wasOf(s store.Suspension, cluster string) bool {
	_, taken := f.members[cluster]
	return s.Cluster == cluster && !taken && len(f.clustersOf(s)) == 1
}

// of returns the suspensions that apply to a cluster.
func (f suspensions) of(cluster string) []store.Suspension {
	return slices.DeleteFunc(slices.Clone(f.stored), func(s store.Suspension) bool { return !f.covers(s, cluster) })
}

// endSuspension ends a suspension for one cluster. It stays for the others, to which some of its machines may have moved.
func (su *suspender) endSuspension(f suspensions, s store.Suspension, cluster string) (ended bool, err error) {
	others := slices.DeleteFunc(f.clustersOf(s), func(name string) bool { return name == cluster })
	switch {
	case len(others) == 0 || f.wasOf(s, cluster):
		return su.opts.Store.ReplaceSuspension(&s)
	case s.Cluster == "":
		return true, su.expandSuspension(f, s, cluster)
	}
	rest := s
	rest.Machines = maps.Clone(s.Machines)
	maps.DeleteFunc(rest.Machines, func(id string, _ store.StoppedTarget) bool { return f.nodes[id].Cluster == cluster })
	if f.ownerOf(s) == cluster {
		rest.Cluster, rest.ClusterID = others[0], ""
	}
	return su.opts.Store.ReplaceSuspension(&s, rest)
}

// expandSuspension replaces the suspension of a restore by one for each cluster of the inventory, except one. A restore
// cannot name them, because the backup may be older than a cluster. The original ends last, so none is free meanwhile.
func (su *suspender) expandSuspension(f suspensions, all store.Suspension, except string) error {
	for name, ids := range f.members {
		if name == except {
			continue
		}
		one := all
		one.ID, one.Cluster, one.Machines = all.ID+" of "+name, name, map[string]store.StoppedTarget{}
		one.ClusterID = f.records[name].ID
		for _, id := range ids {
			one.Machines[id] = store.StoppedTarget{}
		}
		if still, err := su.opts.Store.ReplaceSuspension(&all, all, one); err != nil || !still {
			return err
		}
	}
	_, err := su.opts.Store.ReplaceSuspension(&all)
	return err
}

// identifyMembers returns the nodes of a cluster by the IDs of their machines. It stores the new machines, because otherwise they
// would not be recognised after a rename.
func identifyMembers(state *store.Store, g source.Generation, cluster string) (map[string]inventory.Node, error) {
	known, err := machines.Load(state)
	if err != nil || g.Tree == nil {
		return nil, err
	}
	members := map[string]inventory.Node{}
	var unknown []store.Machine
	for i, m := range known.FindAll(g.Tree.Nodes) {
		n := g.Tree.Nodes[i]
		if n.Cluster != cluster {
			continue
		}
		if members[markName(m)] = n; m.New && len(m.Maybe) == 0 {
			unknown = append(unknown, m.Machine)
		}
	}
	return members, state.SaveMachines(unknown...)
}

func nodesIn(g source.Generation, cluster string) (nodes []inventory.Node) {
	if g.Tree == nil {
		return nil
	}
	for _, n := range g.Tree.Nodes {
		if n.Cluster == cluster {
			nodes = append(nodes, n)
		}
	}
	return nodes
}
