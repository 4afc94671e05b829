package observation

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file asks a few members of a cluster for the others.

// readLists returns where a node's cluster has its members. It is empty if nobody could tell.
func (o *Observer) readLists(ctx context.Context, n inventory.Node) Lists {
	lister := o.Admin(n)
	if lister == nil {
		return Lists{}
	}

	cache, release := o.lockCache(ctx, n.Cluster)
	if cache == nil {
		return Lists{}
	}
	defer release()

	if time.Since(cache.listed) < rosterAge {
		return cache.lists
	}

	var (
		nodes   []Registration
		isAsked atomic.Bool
	)

	readNodes := func(controlPlane string) {
		if !isAsked.Swap(true) {
			nodes = o.glanceAtNodes(ctx, n, controlPlane)
		}
	}

	discovered := o.listMembers(ctx, n, lister, readNodes)
	if ctx.Err() != nil {
		return Lists{}
	}

	cache.discovered, cache.lists, cache.listed = discovered, IndexLists(discovered, nodes), time.Now()

	return cache.lists
}

// glanceAtNodes cancels its request shortly before the timeout, which the rest of a plan would take for an API that is down.
func (o *Observer) glanceAtNodes(ctx context.Context, n inventory.Node, controlPlane string) []Registration {
	if o.Nodes == nil {
		return nil
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	limit := time.AfterFunc(nodesTimeout-time.Second, cancel)
	defer limit.Stop()

	nodes, _ := o.Nodes(ctx, n, controlPlane) // the other leads must do

	return nodes
}

// maxSeeds is how many nodes of the inventory are asked for the members at first, beside the endpoints. Of the rest, as many
// as a cluster usually has control planes may follow.
const maxSeeds, maxLateSeeds = 8, 3

// seed is a node at which its cluster may be asked.
type seed struct {
	node inventory.Node
	host string
	role Role
}

// listSeeds returns the nodes of a cluster, first the control planes by their labels or the state, and last the workers.
func (o *Observer) listSeeds(cluster string) (seeds []seed) {
	for _, n := range o.Fleet.cluster(cluster) {
		known := o.Known.Find(n, identity.Facts{})

		if host := cmp.Or(n.IP, known.Address); host != "" && !Removed(o.Known, n) {
			seeds = append(seeds, seed{node: n, host: host, role: cmp.Or(parseRole(n.Labels[roleLabel]), parseRole(known.Role))})
		}
	}

	rank := map[Role]int{ControlPlane: 0, UnknownRole: 1, Worker: 2}
	slices.SortStableFunc(seeds, func(a, b seed) int { return cmp.Compare(rank[a.role], rank[b.role]) })

	return seeds
}

// listMembers joins the lists of the talosconfig's endpoints and of some nodes. It calls met for each control plane among them.
func (o *Observer) listMembers(ctx context.Context, n inventory.Node, lister Admin, met func(controlPlane string)) []talos.ClusterMember {
	ask := func(hosts []string) []talos.ClusterMember {
		lists := make([][]talos.ClusterMember, len(hosts))

		_ = each(ctx, hosts, func(i int, host string) error { // the caller looks at ctx
			if o.probe(ctx, n, host).State == talos.Configured { // it gives up sooner
				lists[i], _ = lister.Members(ctx, host) // without an answer, the members stay unknown
			}
			if isFromControlPlane(lists[i], host) {
				met(host)
			}

			return nil
		})

		return slices.Concat(lists...)
	}

	seeds := o.listSeeds(n.Cluster)
	hosts := slices.Clone(lister.Endpoints())

	for _, s := range seeds[:min(len(seeds), maxSeeds)] {
		hosts = append(hosts, s.host)
	}

	members := listOnce(ask(slices.Compact(slices.Sorted(slices.Values(hosts)))))
	unasked := slices.DeleteFunc(seeds, func(s seed) bool { return slices.Contains(hosts, s.host) })

	return listOnce(append(members, ask(o.findLateSeeds(ctx, unasked, members))...))
}

// isFromControlPlane is also true for a host that its own list lacks, because without discovery, only etcd lists anybody.
func isFromControlPlane(list []talos.ClusterMember, host string) bool {
	isThatWorker := func(m talos.ClusterMember) bool {
		return parseRole(m.Role) == Worker && slices.Contains(m.Addresses, host)
	}

	return len(list) > 0 && !slices.ContainsFunc(list, isThatWorker)
}

// findLateSeeds returns control planes that neither a label nor the state has revealed, because only they list etcd. It renders
// configs only if nobody has listed any member.
func (o *Observer) findLateSeeds(ctx context.Context, unasked []seed, members []talos.ClusterMember) (hosts []string) {
	planes := slices.DeleteFunc(slices.Clone(members), func(m talos.ClusterMember) bool { return parseRole(m.Role) != ControlPlane })

	for _, s := range unasked {
		if len(hosts) == maxLateSeeds || ctx.Err() != nil {
			break
		}
		if IsListed(planes, s.node.Name, s.host) || len(members) == 0 && o.PlannedRole(s.node) == ControlPlane {
			hosts = append(hosts, s.host)
		}
	}

	return hosts
}

func listOnce(members []talos.ClusterMember) (distinct []talos.ClusterMember) {
	listed := map[string]bool{}

	for _, m := range members {
		if key := (member{ClusterMember: m}).key(); !listed[key] {
			distinct, listed[key] = append(distinct, m), true
		}
	}

	return distinct
}
