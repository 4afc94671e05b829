package inventory

import (
	"fmt"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
)

// leaf is one value in one file.
type leaf struct {
	path   string // with dots
	slot   int    // the slot of its field
	value  value
	null   bool // removes a value from a folder above
	origin Origin
	// extends is the list from above that this one adds to.
	extends *leaf
}

// layer contains the values of one file.
type layer struct {
	leaves []leaf
	// damaged means that something was left out. Therefore a value that seems to be missing may
	// only be mistyped.
	damaged bool
	// schematics has the content of the schematic file that it names.
	schematics map[string][]byte
}

// parser converts the text of one file into a layer and findings.
type parser struct {
	file       string
	layer      layer
	findings   Findings
	schematics SchematicReader
}

// parse reads one file. It keeps the text of scalars, so "0123", "1e5" and "0x1F" do not change.
func parse(file string, content []byte, schematics SchematicReader) (layer, Findings) {
	p := &parser{file: file, schematics: schematics}
	if input.Encrypted(content) {
		p.drop(Finding{
			Rule: RuleUnreadable, Line: 1, Message: "the file is encrypted with sops, but inventory files must be plaintext",
			Hint: "run `sops decrypt --in-place` on it, and move its secrets into an encrypted file listed in dataFiles, outside of the inventory or with a name that starts with _",
		})
	} else {
		p.readFile(content, func(p *parser, root *yaml.Node) { p.mapping(root, "") })
	}
	return p.layer, p.findings
}

// root returns the mapping of a file. It is nil for an empty file, and after an error.
func (p *parser) root(text input.Text) *yaml.Node {
	switch root, err := text.Root(); {
	case err != nil:
		p.drop(inputFinding(err))
	case root == nil:
	case root.Kind != yaml.MappingNode:
		p.drop(at(root, RuleSyntax, "", "the file is not a mapping", "write lines like \"serial: ABC123\""))
	default:
		return root
	}
	return nil
}

// mapping reads the whole file or a section of it.
func (p *parser) mapping(node *yaml.Node, parent string) {
	first := make(map[string]int, len(node.Content)/2)
	for i := 0; i+1 < len(node.Content); i += 2 {
		key, val := node.Content[i], resolve(node.Content[i+1])
		if key.Kind != yaml.ScalarNode {
			p.drop(at(key, RuleSyntax, parent, "a key is not a string", "write lines like \"serial: ABC123\""))
			continue
		}
		path := parent + key.Value
		if line, twice := first[key.Value]; twice {
			p.drop(at(key, RuleKeyTwice, path, fmt.Sprintf("%s is set twice", path), fmt.Sprintf("remove it here or in line %d", line)))
			continue
		}
		first[key.Value] = key.Line
		field, _, isFree := freeField(parent)
		switch {
		case isFree && isPassword(key.Value):
			p.drop(clearPassword(key, path, path))
		case isFree:
			if wrong := checkLabelKey(key.Value); wrong != nil {
				p.report(at(key, wrong.rule, path, "the key "+wrong.message, wrong.hint))
			}
			p.label(field, path, val)
		default:
			p.entry(key, path, parent, val)
		}
	}
}

// entry reads one key, which must be a field.
func (p *parser) entry(key *yaml.Node, path, parent string, val *yaml.Node) {
	slot, known := slotOf[path]
	if !known || parent == "" && strings.Contains(key.Value, ".") {
		p.drop(unknownKey(key, path, parent))
		return
	}
	f := fields[slot]
	l := leaf{path: path, slot: slot, origin: Origin{File: p.file, Line: val.Line, Column: val.Column}}
	switch {
	case isNull(val):
		l.null = true
		p.layer.leaves = append(p.layer.leaves, l)
	case f.kind == section || f.kind == free:
		if val.Kind != yaml.MappingNode {
			p.drop(at(val, RuleWrongType, path, path+" must be a mapping", "write its keys below it, indented"))
			return
		}
		p.mapping(val, path+".")
	case p.read(f, val, &l):
		p.layer.leaves = append(p.layer.leaves, l)
	}
}

// read reads the value of a field into the leaf.
func (p *parser) read(f field, val *yaml.Node, l *leaf) bool {
	switch f.kind {
	case words:
		return p.readWords(f, val, l)
	case image:
		if val.Kind == yaml.ScalarNode {
			return p.readSchematicFile(val, l)
		}
		return p.readSchematic(val, l)
	case steps:
		return p.readBootstrap(val, l)
	case anyData:
		return p.readData(val, l)
	case policy:
		return p.readPolicy(val, l)
	case flag:
		isTrue := strings.EqualFold(val.Value, "true")
		if val.Kind != yaml.ScalarNode || val.ShortTag() != "!!bool" || !isTrue && !strings.EqualFold(val.Value, "false") {
			p.drop(at(val, RuleWrongType, f.path, fmt.Sprintf("%s must be true or false, not %s", f.path, describe(val)), "use true or false without quotes"))
			return false
		}
		l.value.flag = isTrue
	case list:
		if val.Kind != yaml.SequenceNode {
			p.drop(at(val, RuleWrongType, f.path, fmt.Sprintf("%s must be a list, not %s", f.path, describe(val)), "write \"- \" before each of its values, or [a, b]"))
			return false
		}
		for _, item := range val.Content {
			item = resolve(item)
			if !p.isText(f.path, item) {
				return false
			}
			if p.check(f, item) {
				l.value.list = append(l.value.list, item.Value)
			}
		}
	default:
		if !p.isText(f.path, val) {
			return false
		}
		l.value.text = val.Value
		return p.check(f, val)
	}
	return true
}

// readWords reads a list that may also be one text.
func (p *parser) readWords(f field, val *yaml.Node, l *leaf) bool {
	switch {
	case val.Kind == yaml.SequenceNode:
		f.kind = list
		if !p.read(f, val, l) {
			return false
		}
	case !p.isText(f.path, val):
		return false
	default:
		l.value.list = strings.Fields(val.Value)
	}
	return p.judge(f, val, f.whole(l.value.list))
}

func (p *parser) label(field, path string, val *yaml.Node) {
	l := leaf{path: path, slot: slotOf[field], origin: Origin{File: p.file, Line: val.Line, Column: val.Column}}
	switch {
	case isNull(val):
		l.null = true
	case !p.isText(path, val):
		return
	default:
		l.value.text = val.Value
	}
	p.layer.leaves = append(p.layer.leaves, l)
}

// isText accepts every scalar without its own tag, because a tag changes the meaning of the text
// (!!binary, !vault).
func (p *parser) isText(path string, val *yaml.Node) bool {
	if val.Kind != yaml.ScalarNode {
		p.drop(at(val, RuleWrongType, path, fmt.Sprintf("%s must be one value, not %s", path, describe(val)), "write it on one line, without brackets"))
		return false
	}
	switch val.ShortTag() {
	case "!!str", "!!int", "!!float", "!!bool", "!!timestamp", "!!merge":
		return true
	case "!!null":
		p.drop(at(val, RuleWrongType, path, path+" has an empty item", "remove the item"))
	default:
		p.drop(at(val, RuleWrongType, path, fmt.Sprintf("%s has the tag %s", path, val.Tag), "tags are not supported: write the plain value"))
	}
	return false
}

// check checks a scalar, and says whether to keep it. A wrong value is kept to compare it with
// other nodes, unless it may be a secret.
func (p *parser) check(f field, val *yaml.Node) (keep bool) {
	if f.format.check == nil {
		return true
	}
	return p.judge(f, val, f.format.check(val.Value))
}

func (p *parser) judge(f field, val *yaml.Node, problem *problem) (keep bool) {
	if problem == nil {
		return true
	}
	finding := at(val, problem.rule, f.path, f.path+" "+problem.message, problem.hint)
	if problem.secret {
		p.drop(finding)
		return false
	}
	p.report(finding)
	return true
}

// drop reports a value that is left out of the layer.
func (p *parser) drop(f Finding) {
	p.layer.damaged = true
	p.report(f)
}

func (p *parser) report(f Finding) {
	f.File, f.Severity = p.file, f.Rule.severity()
	p.findings = append(p.findings, f)
}
