package health

import (
	"context"
	"maps"
	"slices"

	"github.com/talos-provision/provision/internal/cluster/unmanaged"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/web"
)

// UnmanagedMember is a Node or an etcd member that has no file in the inventory.
type UnmanagedMember = web.UnmanagedMember

// SetPeers names the nodes of the whole inventory. A Cluster that was opened with only some of its nodes then still finds
// the control planes, and one that was opened with all of them finds its members without a file. Call it before Inspect.
func (r *Cluster) SetPeers(nodes []inventory.Node) {
	opened := make(map[string]bool, len(r.nodes))
	for _, m := range r.nodes {
		opened[m.ID()] = true
	}
	r.peers = nodes
	r.omitted = slices.DeleteFunc(slices.Clone(nodes), func(n inventory.Node) bool { return n.Cluster != r.Name || opened[n.ID()] })
}

func mayBeControlPlane(n inventory.Node) bool { return n.MachineType() != roleWorker }

// omittedControlPlanes returns the addresses of the nodes outside the selection that may be control planes.
func (r *Cluster) omittedControlPlanes() (hosts []string) {
	for _, n := range r.omitted {
		if n.IP != "" && mayBeControlPlane(n) {
			hosts = append(hosts, n.IP)
		}
	}
	return hosts
}

// findUnmanaged finds none for a selection, because a node that was not asked may be any member.
func (r *Cluster) findUnmanaged(ctx context.Context) []UnmanagedMember {
	if r.peers == nil || len(r.omitted) > 0 {
		return nil
	}
	s := unmanaged.Survey{
		Cluster: r.Name, Files: r.peers, Known: r.observer.Known, Objects: slices.Collect(maps.Values(r.objects())), Etcd: r.seen.Etcd, Probe: r.observer.Probe,
	}
	for _, n := range r.nodes {
		if n.machine != nil {
			s.Observed = append(s.Observed, n.machine)
		}
	}
	return unmanaged.Describe(unmanaged.Find(ctx, s))
}
