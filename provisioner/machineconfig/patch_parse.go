package machineconfig

import (
	"slices"
	"time"

	document "github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/memo"
)

// This file parses patches no more often than their merge needs. A command reads the files of a node
// several times, and most of them are the same for all nodes.

var emptiness = memo.Table[bool]{Keep: 5 * time.Minute, Size: memo.PerNode}

// isEmpty reports whether a text has only comments and documents without content.
func isEmpty(data []byte) bool {
	hasContent := func(d input.Document) bool {
		return d.Err != nil || d.Root.Kind == yaml.ScalarNode || len(d.Root.Content) > 0
	}

	is, _ := emptiness.Get(memo.KeyOf(data), func() (bool, error) {
		return !slices.ContainsFunc(slices.Collect(input.Documents(data)), hasContent), nil
	})

	return is
}

// strategic says which texts have loaded as a strategic patch.
var strategic = memo.Table[bool]{Keep: 5 * time.Minute, Size: memo.PerNode}

// loadPatch is configpatcher.LoadPatch. A strategic patch that has loaded before is only parsed if it is applied.
func loadPatch(data []byte) (configpatcher.Patch, error) {
	var loaded configpatcher.Patch

	isStrategic, err := strategic.Get(memo.KeyOf(data), func() (_ bool, err error) {
		loaded, err = configpatcher.LoadPatch(data)
		_, is := loaded.(configpatcher.StrategicMergePatch)

		return is, err
	})

	switch {
	case loaded != nil || err != nil:
		return loaded, err
	case isStrategic:
		return unparsedPatch(data), nil
	}

	return configpatcher.LoadPatch(data)
}

// unparsedPatch is a configpatcher.StrategicMergePatch. Nodes cannot share a parsed one, because a merge may change it.
type unparsedPatch []byte

// Documents parses the patch.
func (p unparsedPatch) Documents() []document.Document {
	loaded, _ := configpatcher.LoadPatch(p) // it has loaded before

	return loaded.(configpatcher.StrategicMergePatch).Documents()
}

// Bytes returns its text.
func (p unparsedPatch) Bytes() ([]byte, error) { return p, nil }
