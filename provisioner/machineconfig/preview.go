package machineconfig

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"unique"

	"github.com/talos-provision/provision/inventory"
)

// Preview returns the config that a node would have if some files were written, and what validation
// would find in it. The files are given by their paths, and include all patches of the node. So secrets
// can be tried before they reach a disk.
func (s Source) Preview(n inventory.Node, files map[string][]byte) (Config, inventory.Findings, error) {
	c, parts, err := s.ReadFrom(n, files)
	if err != nil {
		return Config{}, nil, err
	}
	return c, c.previewed(n, parts), nil
}

func (c Config) previewed(n inventory.Node, parts []Part) inventory.Findings {
	findings := c.Check(n)
	return slices.Concat(findings, c.verdict(n, parts, findings), c.checkManifests(n, parts))
}

// ReadFrom is read with files that are in memory.
func (s Source) ReadFrom(n inventory.Node, files map[string][]byte) (Config, []Part, error) {
	s.inputs = &inputs{files: map[string]unique.Handle[string]{}, complete: true}
	keep := func(path string) {
		s.inputs.files[fmt.Sprintf("%q", []string{path})] = unique.Make(string(files[path]))
	}
	bundle, err := s.Locate(n, referenceOf(n, "secretsBundle", n.SecretsBundle))
	if err != nil {
		return Config{}, nil, err
	}
	if files[bundle.Path] != nil {
		keep(bundle.Path)
	}
	for _, r := range n.Patches() {
		folder, err := s.Locate(n, r)
		if err != nil {
			return Config{}, nil, err
		}
		var names []string
		for path := range maps.Keys(files) {
			if filepath.Dir(path) == folder.Path {
				names = append(names, filepath.Base(path))
				keep(path)
			}
		}
		if slices.Sort(names); len(names) > 0 {
			s.inputs.files["the files of "+folder.Path] = unique.Make(strings.Join(names, "\x00"))
		}
	}
	return s.ReadParts(n)
}
