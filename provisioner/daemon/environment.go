package daemon

import (
	"maps"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/clusters"
)

// environment is what all parts of a daemon share. It does not change once the daemon runs.
type environment struct {
	opts Options
	host Host
	own  bool // the daemon belongs to a single command: see Own
}

// registry returns the cluster records for a generation. Without an inventory, the stored names count.
func (env *environment) registry(g source.Generation) clusters.Registry {
	r := clusters.Registry{State: env.opts.Store, Folder: g.Folder}
	if g.Tree != nil {
		r.Nodes = g.Tree.Nodes
	}
	return r
}

func (env *environment) ofAnotherSite(n inventory.Node) bool {
	return env.opts.Site != "" && n.Labels[install.SiteLabel] != env.opts.Site
}

// ownClusters names the clusters that this controller upgrades. If a cluster has nodes in several
// sites, the site of its first node decides.
func (env *environment) ownClusters(tree *inventory.Tree) []string {
	first := map[string]*inventory.Node{}
	for i := range tree.Nodes {
		if n := &tree.Nodes[i]; first[n.Cluster] == nil || n.Name < first[n.Cluster].Name {
			first[n.Cluster] = n
		}
	}
	maps.DeleteFunc(first, func(_ string, n *inventory.Node) bool { return env.ofAnotherSite(*n) })
	return slices.Sorted(maps.Keys(first))
}
