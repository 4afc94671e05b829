package startcmd

import (
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/setup/layout"
)

// renderDefaults returns the _defaults.yaml of the inventory, and those of its clusters.
func (s *setup) renderDefaults() ([]setupFile, error) {
	if s.found.hasDefaults {
		return nil, nil
	}

	root, err := s.renderDefaultsFile(s.found.defaultsFile, defaultsTemplate)
	if err != nil || s.SharesVersion() {
		return []setupFile{root}, err
	}

	files := []setupFile{root}
	for _, cluster := range s.listClusters() {
		file, err := s.renderDefaultsFile(filepath.Join(s.Inventory, cluster, "_defaults.yaml"), clusterTemplate)
		if err != nil {
			return nil, err
		}

		files = append(files, file)
	}

	return files, nil
}

func (s *setup) renderDefaultsFile(path, template string) (setupFile, error) {
	toSchema, err := layout.RelativePath(filepath.Dir(path), filepath.Join(filepath.Dir(s.file), session.InventorySchemaFile))
	if err != nil {
		return setupFile{}, err
	}

	text, err := s.render(template)

	return setupFile{path, session.SchemaLine(toSchema) + text, 0o644}, err
}

// SharesVersion reports whether the Talos version must stand in the root, because init edits no file of an existing inventory.
func (s *setup) SharesVersion() bool {
	return slices.ContainsFunc(s.listClusters(), func(cluster string) bool {
		folder := filepath.Join(s.Inventory, cluster)
		hasDefaults := session.Exists(filepath.Join(folder, "_defaults.yaml")) || session.Exists(filepath.Join(folder, "_defaults.yml"))

		return cluster == "" || hasDefaults
	})
}

// listClusters returns the chosen cluster, and those that the inventory has.
func (s *setup) listClusters() []string {
	clusters := make([]string, 0, 1+len(s.found.nodes))
	clusters = append(clusters, s.cluster)
	for _, n := range s.found.nodes {
		clusters = append(clusters, n.Cluster)
	}

	slices.Sort(clusters)

	return slices.Compact(clusters)
}
