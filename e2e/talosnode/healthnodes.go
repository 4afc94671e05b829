package talosnode

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	clusterapi "github.com/siderolabs/talos/pkg/machinery/api/cluster"
)

// nodeInfo is a node as the health check knows it.
type nodeInfo struct {
	// ips are taken for all its addresses. The check calls the first one.
	ips          []string
	controlPlane bool
	// peer answers there. findPeers sets it.
	peer *peer
}

// nodesToCheck returns the nodes of the request, each with just that address, or else those of discovery, or else the
// Node objects (Talos: buildClusterInfo in internal/app/machined/internal/server/v1alpha1/v1alpha1_cluster.go).
func (s *system) nodesToCheck(info *clusterapi.ClusterInfo) (nodes []nodeInfo, err error) {
	for i, address := range slices.Concat(info.GetControlPlaneNodes(), info.GetWorkerNodes()) {
		if _, err := netip.ParseAddr(address); err != nil {
			return nil, fmt.Errorf("ParseAddr(%q): unable to parse IP", address)
		}
		nodes = append(nodes, nodeInfo{ips: []string{address}, controlPlane: i < len(info.GetControlPlaneNodes())})
	}
	if nodes != nil {
		return nodes, nil
	}
	discovers := s.discovers()
	s.cluster.read(func() {
		for _, p := range s.cluster.sorted {
			if discovers && !p.undiscovered {
				nodes = append(nodes, nodeInfo{ips: p.ips(), controlPlane: p.controlPlane})
			} else if !discovers && p.registered && !p.unlisted() {
				nodes = append(nodes, nodeInfo{ips: []string{p.nodeIP}, controlPlane: p.controlPlane})
			}
		}
	})
	return nodes, nil
}

// ips returns the peer's addresses as text, the main one first.
func (p *peer) ips() []string {
	all := append(make([]string, 0, 1+len(p.addresses)), p.address)
	for _, address := range p.addresses {
		all = append(all, address.String())
	}
	return slices.Compact(all)
}

// findPeers sets the peer of each node. The caller holds the lock.
func (c *cluster) findPeers(nodes []nodeInfo) error {
	at := map[string]*peer{}
	for _, p := range slices.Backward(c.sorted) {
		for _, address := range p.ips() {
			if other := at[address]; other == nil || p.up || !other.up { // a new machine may have the address of one that has left
				at[address] = p
			}
		}
	}
	for i, n := range nodes {
		if nodes[i].peer = at[n.ips[0]]; nodes[i].peer == nil {
			return fmt.Errorf("1 error occurred:\n\t* %s: rpc error: code = Unavailable desc = connection error", n.ips[0])
		}
	}
	return nil
}

// etcdMembersAreControlPlanes looks for each peer URL among the addresses of the control planes (Talos:
// EtcdControlPlaneNodesAssertion in pkg/cluster/check).
func etcdMembersAreControlPlanes(c *cluster, nodes []nodeInfo) error {
	var controlPlanes []string
	for _, n := range nodes {
		if n.controlPlane {
			controlPlanes = append(controlPlanes, n.ips...)
		}
	}
	members := make([]string, 0, len(controlPlanes))
	for _, p := range c.members() {
		members = append(members, p.peerAddress)
	}
	slices.Sort(members)
	slices.Sort(controlPlanes)
	if slices.ContainsFunc(members, func(address string) bool { return !slices.Contains(controlPlanes, address) }) {
		return fmt.Errorf("etcd member ips %q are not subset of control plane node ips %q", members, controlPlanes)
	}
	return nil
}

// allNodesReport pairs the nodes with the Node objects by address (Talos: K8sAllNodesReportedAssertion in
// pkg/cluster/check, and NodesMatch in pkg/cluster). A deleted object is not among them.
func allNodesReport(c *cluster, nodes []nodeInfo) error {
	unpaired := map[string]int{}
	for _, p := range c.sorted {
		if p.registered && !p.unlisted() {
			unpaired[p.nodeIP]++
		}
	}
	for _, n := range nodes {
		i := slices.IndexFunc(n.ips, func(address string) bool { return unpaired[address] > 0 })
		if i < 0 {
			return fmt.Errorf("can't find expected node with IPs %q", n.ips)
		}
		unpaired[n.ips[i]]--
	}
	maps.DeleteFunc(unpaired, func(_ string, count int) bool { return count == 0 })
	if len(unpaired) > 0 {
		return fmt.Errorf("unexpected nodes with IPs %q", slices.Sorted(maps.Keys(unpaired)))
	}
	return nil
}
