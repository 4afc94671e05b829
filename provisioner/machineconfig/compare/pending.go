package compare

import (
	"cmp"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// Pending is a key whose new value a node has, but which has had no effect yet (I21). It has no value (I9).
type Pending struct {
	Path   string `json:"path"`
	Effect Effect `json:"effect"`
	// Needs says what makes it take effect.
	Needs string `json:"needs"`
}

// String returns the path and what it needs.
func (p Pending) String() string { return p.Path + " needs " + p.Needs }

// Fingerprints returns the fingerprint of the value at the Path of a Key, followed by the other forms in which it may have
// been stored. It is the same for two configs of a node that have the same value there. It may be stored: it is keyed with
// a secret of the config, so that not even a short value can be guessed from it (I9).
func Fingerprints(c machineconfig.Config, path string) []string {
	documents, _ := machineconfig.DocumentsOf(c.Data()) // Parse has read it
	values := valuesInTree(machineconfig.Tree(documents), path)
	if p := machineconfig.PlaceOf(cmp.Or(path, machineconfig.MainKind)); values == "" && p.Kind == machineconfig.MainKind { // a pending key may have moved into a document
		if setting := effective.Settings(effective.Place{Kind: p.Kind, Path: p.Path})[0]; len(setting.Path) > 0 {
			values = valuesInTree(machineconfig.Tree(documents), effective.Change{Kind: setting.Kind, Name: setting.Name, Path: setting.Path}.String())
		}
	}
	return fingerprintKeysOf(machineconfig.Tree(documents)).sums(values)
}

func valuesInTree(t machineconfig.Tree, path string) string {
	var values strings.Builder
	for _, d := range t {
		if rest, inside := d.Below(path); inside {
			d, _ = d.Normalized()
			values.WriteString(valuesAt(d.Root, rest))
		}
	}
	return values.String()
}

// valuesAt tries every key of a mapping, because a key may have dots itself.
func valuesAt(node *yaml.Node, path string) string {
	if path == "" {
		return machineconfig.Canonical(node)
	}
	var values strings.Builder
	for _, key := range machineconfig.KeysOf(node) {
		if rest, inside := machineconfig.CutKey(path, key); inside {
			values.WriteString(valuesAt(machineconfig.Find(node, key), rest))
		}
	}
	return values.String()
}
