package machineconfig

import "github.com/talos-provision/provision/inventory"

// DefaultKubernetesVersion returns the version of Kubernetes for a new cluster with a version of Talos,
// without "v".
//
// Deprecated: Leave Cluster.KubernetesVersion empty, and Generate chooses it.
func DefaultKubernetesVersion(talosVersion string) (string, error) {
	row, err := rowOf(talosVersion)
	return row.DefaultKubernetes, err
}

// Check returns what is wrong with the cluster, without making keys.
//
// Deprecated: Generate makes the same checks first.
func (c Cluster) Check() error {
	_, _, err := c.check()
	return err
}

// ClusterName is the name of the cluster in the config, or "".
//
// Deprecated: Use the name of the cluster in the inventory.
func (c Config) ClusterName() string { return c.of().facts.clusterName }

// Check reports errors in the configs and talosconfigs of the nodes.
//
// Deprecated: Use Reviewer.Check, which does not check a node again if nothing has changed.
func (s Source) Check(nodes []inventory.Node) inventory.Findings {
	return new(Reviewer).Check(s, nodes)
}
