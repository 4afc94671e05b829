package machineconfig

import (
	"cmp"
	"strings"

	"gopkg.in/yaml.v3"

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

// Fingerprint is the same for two configs of a node that have the same value at the Path of a Key. It may be stored: it
// is keyed with a secret of the config, so that not even a short value can be guessed from it (I9).
func (c Config) Fingerprint(path string) string { return c.Fingerprints(path)[0] }

// Fingerprints returns Fingerprint, followed by the other forms in which it may have been stored.
func (c Config) Fingerprints(path string) []string {
	documents, _ := documentsOf(c.Data()) // Parse has read it
	values := tree(documents).valuesAt(path)
	if p := placeOf(cmp.Or(path, mainKind)); values == "" && p.kind == mainKind { // a pending key may have moved into a document
		if setting := effective.Settings(effective.Place{Kind: p.kind, Path: p.path})[0]; len(setting.Path) > 0 {
			values = tree(documents).valuesAt(effective.Change{Kind: setting.Kind, Name: setting.Name, Path: setting.Path}.String())
		}
	}
	return tree(documents).fingerprintKeys().sums(values)
}

func (t tree) valuesAt(path string) string {
	var values strings.Builder
	for _, d := range t {
		if rest, inside := d.below(path); inside {
			d, _ = d.normalized()
			values.WriteString(valuesAt(d.root, rest))
		}
	}
	return values.String()
}

// below returns the part of a key's path that lies in the document. A hidden name stands for every document of its kind.
func (d document) below(path string) (rest string, inside bool) {
	if d.kind == mainKind {
		return path, true
	}
	for _, name := range []string{"[" + d.id().name + "]", "[…]", ""} {
		if rest, inside := cutKey(path, d.kind+name); inside {
			return rest, true
		}
	}
	return "", false
}

// valuesAt tries every key of a mapping, because a key may have dots itself.
func valuesAt(node *yaml.Node, path string) string {
	if path == "" {
		return canonical(node)
	}
	var values strings.Builder
	for _, key := range keysOf(node) {
		if rest, inside := cutKey(path, key); inside {
			values.WriteString(valuesAt(find(node, key), rest))
		}
	}
	return values.String()
}

func cutKey(path, key string) (rest string, found bool) {
	if path == key {
		return "", true
	}
	return strings.CutPrefix(path, key+".")
}
