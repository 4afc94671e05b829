package machineconfig

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
)

const maxConfig = input.MaxConfig

// MainKind is the kind of the document with machine and cluster, which has none.
const MainKind = "v1alpha1"

// Document is one YAML document of a config.
type Document struct {
	Kind    string // or MainKind
	Content []byte // as it is written, without the separator
	before  int    // lines of the config before this document
	Root    *yaml.Node
}

// DocumentsOf splits a config into its documents. It returns an error for invalid YAML, and if
// there is no document.
func DocumentsOf(data []byte) ([]Document, error) {
	if len(data) > maxConfig {
		return nil, fmt.Errorf("it has %d bytes, but Talos limits a machine config to %d", len(data), maxConfig)
	}
	var documents []Document
	for d := range input.Documents(data) {
		if err := checkMapping(d); err != nil {
			return nil, err
		}
		documents = append(documents, Document{Kind: kindOf(d.Root), Content: d.Text, before: d.Before, Root: d.Root})
	}
	if len(documents) == 0 {
		return nil, errors.New("it is empty")
	}
	return documents, nil
}

func checkMapping(d input.Document) error {
	switch {
	case d.Err != nil:
		return atLine{d.Err.Line, "it " + d.Err.Problem}
	case d.Root.Kind != yaml.MappingNode:
		return atLine{d.Before + d.Root.Line, "it is not a mapping"}
	}
	return nil
}

// parse returns the mapping of the first document, or nil if there is none.
func parse(data []byte) (*yaml.Node, error) {
	for d := range input.Documents(data) {
		return d.Root, checkMapping(d)
	}
	return nil, nil //nolint:nilnil // no document
}

var lineOfError = regexp.MustCompile(`line (\d+): `)

// atLine is an error at a line of a file. The name of the file is elsewhere.
type atLine struct {
	line    int
	message string
}

func (e atLine) Error() string { return fmt.Sprintf("line %d: %s", e.line, e.message) }

func kindOf(root *yaml.Node) string {
	if kind := Scalar(root, "kind"); kind != "" {
		return kind
	}
	return MainKind
}

// Find follows keys through mappings. It returns nil if there is no such value.
func Find(node *yaml.Node, path ...string) *yaml.Node {
	for _, key := range path {
		if node == nil {
			return nil
		}
		if node.Kind == yaml.AliasNode {
			node = node.Alias
		}
		if node == nil || node.Kind != yaml.MappingNode {
			return nil
		}
		var child *yaml.Node
		for i := 0; i+1 < len(node.Content); i += 2 {
			if node.Content[i].Value == key {
				child = node.Content[i+1]
			}
		}
		node = child
	}
	if node != nil && node.Kind == yaml.AliasNode {
		node = node.Alias
	}
	return node
}

// Scalar returns the text of a value, or "".
func Scalar(node *yaml.Node, path ...string) string {
	found := Find(node, path...)
	if found == nil || found.Kind != yaml.ScalarNode || found.ShortTag() == "!!null" {
		return ""
	}
	return found.Value
}

// Below returns the part of a key's path that lies in the document. A hidden name stands for every document of its kind.
func (d Document) Below(path string) (rest string, inside bool) {
	if d.Kind == MainKind {
		return path, true
	}
	for _, name := range []string{"[" + d.ID().Name + "]", "[…]", ""} {
		if rest, inside := CutKey(path, d.Kind+name); inside {
			return rest, true
		}
	}
	return "", false
}

// CutKey returns what follows key in a dotted path. found is false unless the path is key or lies below it.
func CutKey(path, key string) (rest string, found bool) {
	if path == key {
		return "", true
	}
	return strings.CutPrefix(path, key+".")
}
