package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/components"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// Requests returns the upgrades that together take a cluster to its inventory: one for each version of Talos, one for
// Kubernetes, and one for the machine configs. Their plans show whether anything differs.
func Requests(tree *inventory.Tree, cluster string) []api.UpgradeRequest {
	byVersion, all, kubernetes := map[string][]string{}, 0, false
	for _, n := range tree.Nodes {
		if n.Cluster == cluster {
			byVersion[n.TalosVersion], all = append(byVersion[n.TalosVersion], n.Name), all+1
			kubernetes = kubernetes || n.KubernetesVersion != ""
		}
	}
	delete(byVersion, "")
	requests := make([]api.UpgradeRequest, 0, len(byVersion)+1)
	for _, version := range slices.Sorted(maps.Keys(byVersion)) {
		r := api.UpgradeRequest{Cluster: cluster, Stops: true}
		if names := byVersion[version]; len(names) < all {
			r.Nodes = strings.Join(names, ",")
		}
		requests = append(requests, r)
	}
	if kubernetes {
		// Nobody reads the plan of these upgrades, so they delete nothing unless the cluster's section says so.
		manifests := cmp.Or(string(tree.Policy(cluster).Manifests), string(components.ManifestsApply))
		requests = append(requests, api.UpgradeRequest{Cluster: cluster, Stops: true, ToKubernetes: api.FromInventory, Manifests: manifests})
	}
	if anyHasConfig(tree.Nodes, cluster) { // last, because a config may have keys of the new version
		requests = append(requests, api.UpgradeRequest{Cluster: cluster, Config: true})
	}
	return requests
}

// Follow makes the upgrade ask newest for what is wanted, instead of the folder that it was made from. If always is true,
// it also does so for a stored run that does not say where its target came from.
func (u *Upgrade) Follow(newest func() source.Generation, always bool) {
	u.Live.Follow(newest)
	u.follows, u.automatic = always, always
}

// wanted returns an error if the newest inventory no longer names the target for a node (I17).
func (u *Upgrade) wanted(_ context.Context, r rollout.Record) error {
	tree, folder := u.Live.NewestTree()
	nodes := tree.Nodes
	i := slices.IndexFunc(nodes, func(n inventory.Node) bool { return n.Cluster == r.Cluster && n.Name == r.Node })
	if i < 0 {
		return fmt.Errorf("the inventory no longer has the node %s", r.Node)
	}
	if u.kind().Configures {
		return u.wantedConfig(folder, nodes[i], r)
	}
	text, schematic := u.versionOf(nodes[i]), kinds.ByVersion(u.kind(), nodes[i].SchematicID, "")
	version, err := release.ParseVersion(text)
	goesBack := err == nil && u.kind().Version == kinds.TalosVersion && version.Compare(r.From) <= 0 && version.Compare(r.Target) <= 0
	switch {
	case err != nil || version != u.target:
		err = fmt.Errorf("the inventory specifies %s %s for %s, and not %s", u.Software, cmp.Or(text, "without a version"), r.Node, u.target)
	case schematic != "" && schematic != r.Schematic:
		err = fmt.Errorf("the inventory specifies a different schematic for %s", r.Node)
	}
	if err != nil && goesBack {
		return revertedError{err}
	}
	return err
}

// revertedError marks a withdrawal that takes the change of a node back.
type revertedError struct{ error }

func (revertedError) Is(target error) bool { return target == rollout.ErrReverted }
