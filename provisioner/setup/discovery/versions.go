package discovery

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/gendata"

	"github.com/talos-provision/provision/inventory"
)

// AddVersions returns the changes with a talosVersion in the defaults of each cluster that they create, unless it inherits one.
// A version that clusters share lets one commit upgrade them all.
func AddVersions(dir string, changes []Change) ([]Change, error) {
	created := map[string]bool{}
	for _, c := range changes {
		if c.IsNew() {
			created[c.File] = true
		}
	}
	if len(created) == 0 {
		return changes, nil
	}

	tree, _, err := Load(dir, changes) // the caller checks the result
	if err != nil {
		return nil, err
	}

	version := []Field{{Name: "talosVersion", Values: []string{gendata.VersionTag}}}
	for _, cluster := range listClustersWithoutVersion(tree.Nodes, created) {
		change, err := SetFields(dir, nameDefaultsFile(dir, cluster), version)
		if err != nil {
			return nil, err
		}

		changes = append(changes, change)
	}

	return changes, nil
}

// listClustersWithoutVersion leaves out a cluster with older files, whose nodes may run another version. It also leaves out
// one without a schematic, because init takes an inventory with a version for complete.
func listClustersWithoutVersion(nodes []inventory.Node, created map[string]bool) []string {
	needsVersion := map[string]bool{}
	for _, n := range nodes {
		isNew := created[n.File] && strings.HasPrefix(n.File, n.Cluster+"/")
		lacksOnlyVersion := n.TalosVersion == "" && n.SchematicID != ""

		others, seen := needsVersion[n.Cluster]
		needsVersion[n.Cluster] = isNew && lacksOnlyVersion && (others || !seen)
	}

	maps.DeleteFunc(needsVersion, func(_ string, needs bool) bool { return !needs })

	return slices.Sorted(maps.Keys(needsVersion))
}

func nameDefaultsFile(dir, cluster string) string {
	if _, err := os.Stat(filepath.Join(dir, cluster, "_defaults.yml")); err == nil {
		return cluster + "/_defaults.yml"
	}

	return cluster + "/_defaults.yaml"
}
