package inventory

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/internal/wording"
)

// SchematicReader returns the content of a schematic file. The name is absolute, or begins in the inventory's folder.
type SchematicReader func(name string) ([]byte, error)

// SchematicsOf returns the reader for the inventory in a folder. Unlike the files of nodes, schematic files may be outside of it.
func SchematicsOf(dir string) SchematicReader {
	return func(name string) ([]byte, error) {
		if !filepath.IsAbs(name) {
			name = filepath.Join(dir, name)
		}
		return input.Inventory.ReadBytes(name)
	}
}

// LoadWith is Load with another reader of schematic files, for a copy of an inventory or one that is not trusted.
func LoadWith(dir string, schematics SchematicReader) (*Tree, Findings, error) {
	l := NewLoader(dir)
	l.readSchematic = schematics
	tree, findings, _, err := l.Reload()
	return tree, findings, err
}

// Schematics returns the content of each schematic file that the last Reload could read, by its name for a SchematicReader.
// The content of the others is nil.
func (l *Loader) Schematics() map[string][]byte {
	all := map[string][]byte{}
	for _, f := range l.files {
		maps.Copy(all, f.layer.schematics)
	}
	return all
}

// SchematicFile returns the file of the node's schematic as a name for a SchematicReader, or "".
func (n Node) SchematicFile() string {
	if l := n.values.leaf(schematicPath); l != nil {
		return l.value.file
	}
	return ""
}

// stillHas reports whether the schematic files are as they were when the layer was read.
func (l *layer) stillHas(read SchematicReader) bool {
	for name, was := range l.schematics {
		if now, err := read(name); was == nil || err != nil || !bytes.Equal(now, was) {
			return false
		}
	}
	return true
}

// once returns a reader that reads each file once. It is not safe for concurrent use.
func (read SchematicReader) once() SchematicReader {
	known := map[string]func() ([]byte, error){}
	return func(name string) ([]byte, error) {
		if known[name] == nil {
			content, err := read(name)
			known[name] = func() ([]byte, error) { return content, err }
		}
		return known[name]()
	}
}

// readSchematicFile reads the schematic that a path names. Mistakes in it are reported at its own lines.
func (p *parser) readSchematicFile(val *yaml.Node, l *leaf) bool {
	name := val.Value
	switch {
	case !p.isText(schematicPath, val):
		return false
	case schematicPattern.MatchString(name):
		p.drop(at(val, RuleWrongType, schematicPath, "schematic must be a mapping or the path of a file, not an ID", "did you mean schematicID?"))
		return false
	case strings.Contains(name, "{{") || secret.IsCommand(name):
		p.drop(at(val, RuleInvalid, schematicPath, "the path of a schematic cannot be a template or a command", "name the file in the _defaults.yaml of the nodes that use it"))
		return false
	case !path.IsAbs(name):
		name = path.Join(path.Dir(p.file), name)
	}
	content, err := p.schematics(name)
	p.layer.schematics = map[string][]byte{name: content}
	if err != nil {
		problem := "cannot be read: " + err.Error()
		if e, ok := errors.AsType[*input.Error](err); ok {
			problem = e.Problem
		} else if withPath, ok := errors.AsType[*fs.PathError](err); ok {
			problem = "cannot be read: " + withPath.Err.Error()
		}
		p.drop(at(val, RuleUnreadable, schematicPath, fmt.Sprintf("the schematic %s %s", wording.Excerpt(val.Value), problem),
			"create the file, or fix the path: a relative path is resolved from the file that contains it"))
		return false
	}
	file := &parser{file: name}
	if input.Encrypted(content) {
		file.drop(Finding{Rule: RuleInvalid, Line: 1, Message: "the schematic is encrypted with sops", Hint: "decrypt it, because the Image Factory receives it unchanged"})
	} else if line := templateLine(name, content); line > 0 {
		file.drop(unrendered(line, 0))
	} else {
		file.readFile(content, func(p *parser, root *yaml.Node) { p.readSchematic(root, l) })
	}
	if l.value.schematic == nil && !file.layer.damaged {
		file.drop(Finding{Rule: RuleInvalid, Line: 1, Message: "the schematic is empty", Hint: "vanilla Talos is \"customization: {}\""})
	}
	l.value.file, p.findings, p.layer.damaged = name, append(p.findings, file.findings...), p.layer.damaged || file.layer.damaged
	return !file.layer.damaged
}

// unrendered refuses a template, which topf fills in for each node. The image would have the braces.
func unrendered(line, column int) Finding {
	return Finding{
		Rule: RuleInvalid, Line: line, Column: column, Field: schematicPath,
		Message: "the schematic has an unrendered template, which the Image Factory would use literally",
		Hint:    "write the value, and give each node for which it differs a schematic of its own",
	}
}

// templateLine returns the first line with a template in a file that is named like one, or 0. Such a file need not be valid YAML.
func templateLine(name string, content []byte) int {
	if extension := path.Ext(name); extension != ".tpl" && extension != ".tmpl" {
		return 0
	}
	return 1 + slices.IndexFunc(strings.Split(string(content), "\n"), func(line string) bool {
		return !strings.HasPrefix(strings.TrimSpace(line), "#") && input.Template.MatchString(line)
	})
}

// templateIn returns the first value with a template, or nil. An embedded config may carry templates for other programs.
func templateIn(node *yaml.Node) *yaml.Node {
	if input.Template.MatchString(resolve(node).Value) {
		return node
	}
	for i, child := range node.Content {
		isMapping := node.Kind == yaml.MappingNode
		if isMapping && i%2 == 0 && child.Kind == yaml.MappingNode { // YAML reads {{ x }} without quotes as a mapping in a key
			return node
		}
		if found := templateIn(child); found != nil && (!isMapping || node.Content[i-i%2].Value != "embeddedMachineConfiguration") {
			return found
		}
	}
	return nil
}

// replaceSchematicID lets a file's schematic take the place of a schematicID from above. The reverse stays an error, because
// the ID that `cluster adopt` writes for a node would hide every edit of the cluster's schematic.
func (v *values) replaceSchematicID(below *values) {
	if own := v.leaf(schematicPath); own != nil && own != below.leaf(schematicPath) && v.leaf("schematicID") == below.leaf("schematicID") {
		v.unset("schematicID")
	}
}
