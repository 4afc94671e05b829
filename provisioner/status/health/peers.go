package health

import (
	"context"
	"maps"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/unmanaged"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/talos"
)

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

// addOmittedMembers adds the etcd members outside the selection to an observation. Without their addresses, Talos' check
// takes the nodes from its discovery, which still lists one that was removed while it was dead.
func (r *Cluster) addOmittedMembers(ctx context.Context, seen verdict.Observation) verdict.Observation {
	omitted := r.omittedControlPlanes()
	if len(omitted) == 0 {
		return seen
	}
	var members []talos.Member
	err := r.askControlPlane(ctx, func(host string) (err error) {
		members, err = r.admin.EtcdMembers(ctx, host)
		return err
	})
	if err != nil { // the check itself will say why
		return seen
	}
	seen.Etcd.Members = members
	seen.Nodes = slices.Clone(seen.Nodes)
	for _, host := range omitted {
		if slices.ContainsFunc(members, func(m talos.Member) bool { return m.At([]string{host}) }) {
			seen.Nodes = append(seen.Nodes, verdict.Node{ControlPlane: true, Talos: talos.Running{Host: host}})
		}
	}
	return seen
}

// findUnmanaged finds none for a selection, because a node that was not asked may be any member.
func (r *Cluster) findUnmanaged(ctx context.Context) []api.UnmanagedMember {
	if r.peers == nil || len(r.omitted) > 0 {
		return nil
	}
	s := unmanaged.Survey{
		Cluster: r.Name, Files: r.peers, Known: r.observer.Known, Objects: slices.Collect(maps.Values(r.objects())), Etcd: r.seen.Etcd, Probe: r.observer.Probe,
		Accepts: r.accepts,
	}
	for _, n := range r.nodes {
		if n.machine != nil {
			s.Observed = append(s.Observed, n.machine)
		}
	}
	return unmanaged.Describe(unmanaged.Find(ctx, s))
}

// accepts implements unmanaged.Survey.Accepts.
func (r *Cluster) accepts(ctx context.Context, n inventory.Node, host string) bool {
	access, _ := r.accesses.Of(n) // the commands of that cluster report the error
	return access != nil && talos.Admin{Access: access}.Inspect(ctx, host).Reached
}
