package machineconfig

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strconv"

	"gopkg.in/yaml.v3"
)

// maxConfig limits a file, in bytes. Talos accepts gRPC messages of up to 4 MiB.
const maxConfig = 4 << 20

// mainKind is the kind of the document with machine and cluster, which has none.
const mainKind = "v1alpha1"

// document is one YAML document of a config.
type document struct {
	kind    string // or mainKind
	content []byte // as it is written, without the separator
	before  int    // lines of the config before this document
	root    *yaml.Node
}

// separator matches the line between documents. It ends a document everywhere, even inside of a
// block of text (YAML 1.2, 9.1.2 c-forbidden).
var separator = regexp.MustCompile(`(?m)^---(?:[ \t].*)?\r?$\n?`)

// documentsOf splits a config into its documents. It returns an error for invalid YAML, and if
// there is no document.
func documentsOf(data []byte) ([]document, error) {
	if len(data) > maxConfig {
		return nil, fmt.Errorf("it has %d bytes, but Talos limits a machine config to %d", len(data), maxConfig)
	}
	var documents []document
	line := 0
	for _, part := range split(data) {
		root, err := parse(part)
		if err != nil {
			return nil, misreadYAML(err, line)
		}
		if root != nil {
			documents = append(documents, document{kind: kindOf(root), content: part, before: line, root: root})
		}
		line += bytes.Count(part, []byte("\n")) + 1
	}
	if len(documents) == 0 {
		return nil, errors.New("it is empty")
	}
	return documents, nil
}

// split splits at the lines with "---".
func split(data []byte) [][]byte {
	var parts [][]byte
	begin, end := 0, 0
	for line := range bytes.Lines(data) {
		if bytes.HasPrefix(line, []byte("---")) && separator.Match(line) { // on a whole config, the pattern is slow
			parts, begin = append(parts, data[begin:end]), end+len(line)
		}
		end += len(line)
	}
	return append(parts, data[begin:])
}

// parse returns the mapping of one document, or nil if it is empty.
func parse(part []byte) (*yaml.Node, error) {
	root, err := anyYAML(part)
	if err != nil || root == nil || root.ShortTag() == "!!null" {
		return nil, err
	}
	if root.Kind != yaml.MappingNode {
		return nil, fmt.Errorf("line %d: it is not a mapping", root.Line)
	}
	return root, nil
}

// anyYAML returns the root of one document, or nil if it is empty.
func anyYAML(part []byte) (root *yaml.Node, err error) {
	defer func() {
		// The YAML library has crashed on malformed input before (go-yaml CVE-2022-28948). A file
		// must not end the program.
		if r := recover(); r != nil {
			root, err = nil, errors.New("it is not valid YAML")
		}
	}()
	var node yaml.Node
	if err := yaml.Unmarshal(part, &node); err != nil || len(node.Content) == 0 {
		return nil, err
	}
	return node.Content[0], nil
}

var lineOfError = regexp.MustCompile(`line (\d+): `)

// misreadYAML adds the line in the file to an error in a document.
func misreadYAML(err error, before int) error {
	message := err.Error()
	if m := lineOfError.FindStringSubmatchIndex(message); m != nil {
		if line, convErr := strconv.Atoi(message[m[2]:m[3]]); convErr == nil {
			return atLine{line + before, "it is not valid YAML: " + withoutValues(message[m[1]:])}
		}
	}
	return errors.New("it is not valid YAML: " + withoutValues(message))
}

// atLine is an error at a line of a file. The name of the file is elsewhere.
type atLine struct {
	line    int
	message string
}

func (e atLine) Error() string { return fmt.Sprintf("line %d: %s", e.line, e.message) }

func kindOf(root *yaml.Node) string {
	if kind := scalar(root, "kind"); kind != "" {
		return kind
	}
	return mainKind
}

// find follows keys through mappings. It returns nil if there is no such value.
func find(node *yaml.Node, path ...string) *yaml.Node {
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

// scalar returns the text of a value, or "".
func scalar(node *yaml.Node, path ...string) string {
	found := find(node, path...)
	if found == nil || found.Kind != yaml.ScalarNode || found.ShortTag() == "!!null" {
		return ""
	}
	return found.Value
}
