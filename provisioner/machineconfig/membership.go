package machineconfig

import (
	"net/netip"
	"slices"

	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// Membership is what a config says about how its node is found in its cluster.
type Membership struct {
	// Cluster is the cluster's name. The config of a worker may lack it.
	Cluster string
	// Discovery means that the nodes tell each other who they are.
	Discovery bool
	// VIPs are the addresses that move between control planes.
	VIPs []netip.Addr
	// Prefixes are the node's static addresses with the lengths of their networks.
	Prefixes []netip.Prefix
}

// Membership reads these values from the config. Those that cannot be read stay empty.
func (c Config) Membership() Membership {
	m := Membership{VIPs: slices.Clone(c.Of().Facts.Links.vips)}
	if provider, err := effective.LoadKnown(c.Data()); err == nil && provider.K8sClusterConfig() != nil {
		m.Cluster = provider.K8sClusterConfig().ClusterName()
	}
	documents, _ := DocumentsOf(c.Data()) // Parse has accepted them
	m.Discovery = c.HasKind("DiscoveryServiceConfig") || IsTrue(Scalar(Tree(documents).Root(DocumentID{Kind: MainKind}), "cluster", "discovery", "enabled"))
	own := c.Addresses()
	for _, value := range valuesIn(c.Data()) {
		if p, err := netip.ParsePrefix(value); err == nil && slices.Contains(own, p.Addr()) {
			m.Prefixes = append(m.Prefixes, p)
		}
	}
	return m
}
