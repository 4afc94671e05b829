package inventory

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/internal/wording"
)

// The fields with a node's values for templates.
const (
	dataPath      = "data"
	dataFilesPath = "dataFiles"
)

// Data are the user's own values for templates: mappings, lists, strings, numbers and booleans. Nodes share them, so do
// not change them.
type Data = map[string]any

// DataSource is the field data of one inventory file, or one of its dataFiles.
type DataSource struct {
	// Reference has no path for the field data.
	Reference
	Values Data
}

// DataSources returns what a node's data is merged from, from the root to the node. The data of a file follows its dataFiles.
func (n Node) DataSources() (sources []DataSource) {
	leaves := []*leaf{{path: dataFilesPath, value: value{list: n.DataFiles}}, {path: dataPath, value: value{data: n.Data}}}
	if n.values != nil {
		leaves = n.values.dataLeaves
	}
	for _, l := range leaves {
		for _, r := range references(l.path, l.value.list, l.origin) {
			sources = append(sources, DataSource{Reference: r})
		}
		if l.value.data != nil {
			sources = append(sources, DataSource{Reference{Field: l.path, Origin: l.origin}, l.value.data})
		}
	}
	return sources
}

// DataReferences returns the node's dataFiles.
func (n Node) DataReferences() (files []Reference) {
	for _, s := range n.DataSources() {
		if s.Field == dataFilesPath {
			files = append(files, s.Reference)
		}
	}
	return files
}

// MergeData merges like the files of an inventory: mappings key by key, other values are replaced, and null removes one.
// Its arguments do not change.
func MergeData(below, over Data) Data {
	merged := make(Data, len(below)+len(over))
	maps.Copy(merged, below)
	for key, v := range over {
		switch v := v.(type) {
		case nil:
			delete(merged, key)
		case Data:
			was, _ := merged[key].(Data)
			merged[key] = MergeData(was, v)
		default:
			merged[key] = v
		}
	}
	return merged
}

// extendData adds the data and the dataFiles of a file to those from above.
func (v *values) extendData(l *layer, below *values) {
	if below != nil {
		v.dataLeaves, v.data = slices.Clip(below.dataLeaves), below.data
	}
	for _, path := range []string{dataFilesPath, dataPath} {
		i := slices.IndexFunc(l.leaves, func(one leaf) bool { return one.path == path })
		switch {
		case i < 0:
			continue
		case l.leaves[i].null:
			v.dataLeaves = slices.DeleteFunc(slices.Clone(v.dataLeaves), func(one *leaf) bool { return one.path == path })
		default:
			v.dataLeaves = append(v.dataLeaves, &l.leaves[i])
		}
		v.data = nil
		for _, one := range v.dataLeaves {
			if one.path == dataPath {
				v.data = MergeData(v.data, one.value.data)
			}
		}
	}
}

// dataLeaf returns the last field data that sets a key.
func (v *values) dataLeaf(key string) *leaf {
	for _, l := range slices.Backward(v.dataLeaves) {
		if _, sets := l.value.data[key]; sets {
			return l
		}
	}
	return nil
}

// ParseData reads one of the dataFiles. The findings have its keys, but none of its values, which may be secret (I9).
func ParseData(file string, content []byte) (Data, Findings) {
	p, l := &parser{file: file}, leaf{}
	if text, err := input.Data.Decode(file, content); err != nil {
		p.drop(inputFinding(err))
	} else {
		p.readText(text, func(p *parser, root *yaml.Node) { p.readData(root, &l) })
	}
	return l.value.data, p.findings
}

func (p *parser) readData(val *yaml.Node, l *leaf) bool {
	if val.Kind != yaml.MappingNode {
		p.drop(at(val, RuleWrongType, dataPath, "data must be a mapping", "write its keys below it, indented"))
		return false
	}
	l.value.data = p.dataMapping(val, dataPath)
	return true
}

func (p *parser) dataValue(node *yaml.Node, path string) any {
	node = resolve(node)
	switch {
	case node.Kind == yaml.MappingNode:
		return p.dataMapping(node, path)
	case node.Kind == yaml.SequenceNode:
		items := make([]any, 0, len(node.Content))
		for _, item := range node.Content {
			items = append(items, p.dataValue(item, path))
		}
		return items
	case isNull(node) || !p.isText(path, node):
		return nil
	}
	return scalarOf(node)
}

func (p *parser) dataMapping(node *yaml.Node, path string) Data {
	values := make(Data, len(node.Content)/2)
	for i := 0; i+1 < len(node.Content); i += 2 {
		key := resolve(node.Content[i])
		below := path + "." + wording.Excerpt(key.Value)
		switch _, twice := values[key.Value]; {
		case key.Kind != yaml.ScalarNode:
			p.drop(at(key, RuleSyntax, path, "a key is not a string", "write lines like \"subnet: 10.20.0.0/24\""))
		case key.ShortTag() == "!!merge":
			p.drop(at(key, RuleUnknownKey, below, "unknown key "+below, suggestKey("", "<<")))
		case twice:
			p.drop(at(key, RuleKeyTwice, below, below+" is set twice", "remove one of them"))
		default:
			values[key.Value] = p.dataValue(node.Content[i+1], below)
		}
	}
	return values
}

// scalarOf returns a number only if a template prints it as it is written, so 1.10 and 0644 keep their text.
func scalarOf(node *yaml.Node) any {
	switch text := node.Value; node.ShortTag() {
	case "!!bool":
		return strings.EqualFold(text, "true")
	case "!!int":
		if i, err := strconv.Atoi(text); err == nil && strconv.Itoa(i) == text {
			return i
		}
	case "!!float":
		if f, err := strconv.ParseFloat(text, 64); err == nil && fmt.Sprint(f) == text && strings.Contains(text, ".") {
			return f
		}
	}
	return node.Value
}

var dataFileFormat = format{func(v string) *problem {
	if secret.IsCommand(v) {
		return wrong(RuleInvalid, "specify the path of a file, optionally encrypted with sops", "cannot be a command")
	}
	return pathFormat.check(v)
}, schema{AnyOf: []schema{pathFormat.schema}, Not: &schema{Type: "string", Pattern: "^exec:"}}}
