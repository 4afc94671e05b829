package discovery

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// Field is a key of a node file with its value.
type Field struct {
	// Name is a key such as serial, or a key of a section such as bmc.address.
	Name string `json:"name"`
	// Values contains one value, or all items of a list. Without any, the key is null.
	Values []string `json:"values"`
}

// anchors are the keys after which new ones are inserted, in the order of a file.
var anchors = []string{"serial", "boardSerial", "uuid", "mac", "macs"}

// lists are the keys whose values are lists.
var lists = []string{"macs", "bmc.passwordCommand", "bond.members", "configPatches", "legacySections"}

// flags are the keys whose values are true or false.
var flags = []string{"bmc.basicAuth", "bmc.insecure", "install", "secureBoot"}

// isList and isFlag report whether the value is not a text.
func (f Field) isList() bool { return slices.Contains(lists, f.Name) && len(f.Values) > 0 }
func (f Field) isFlag() bool { return slices.Contains(flags, f.Name) }

// addFields adds missing fields to a file. Every other byte stays as it is. Writing the parsed
// content would lose alignment, quotes and blank lines. The result is parsed again, and must
// contain the same values and the new fields.
func addFields(content []byte, fields []Field) ([]byte, error) {
	root, err := readMapping(content)
	if err != nil {
		return nil, err
	}
	e := editor{content: content, lineBreak: "\n", root: root, indent: strings.Repeat(" ", max(0, indentOf(root)-1))}
	if bytes.Contains(content, []byte("\r\n")) {
		e.lineBreak = "\r\n"
	}
	sections := map[string][]Field{}
	for _, f := range fields {
		if title, _, within := strings.Cut(f.Name, "."); within {
			sections[title] = append(sections[title], f)
			continue
		}
		if err := e.add(f); err != nil {
			return nil, err
		}
	}
	for _, title := range slices.Sorted(maps.Keys(sections)) {
		if err := e.addToSection(title, sections[title]); err != nil {
			return nil, err
		}
	}
	edited := e.apply()
	if err := verify(content, edited, fields); err != nil {
		return nil, err
	}
	return edited, nil
}

// readMapping returns the only document of the file, or nil if it is empty.
func readMapping(content []byte) (*yaml.Node, error) {
	decoder := yaml.NewDecoder(bytes.NewReader(content))
	var document, second yaml.Node
	if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
		return nil, nil //nolint:nilnil // an empty file has no mapping, which is no error
	} else if err != nil {
		return nil, fmt.Errorf("the file is not valid YAML: %w", err)
	}
	if err := decoder.Decode(&second); !errors.Is(err, io.EOF) {
		return nil, errors.New("the file has several documents")
	}
	switch root := document.Content[0]; {
	case root.Kind == yaml.MappingNode && len(root.Content) > 0:
		return root, nil
	case root.Kind == yaml.ScalarNode && root.Tag == "!!null" && root.Value == "":
		return nil, nil //nolint:nilnil // as above
	}
	return nil, errors.New("the file is not a mapping of keys to values")
}

// indentOf returns the column of a mapping's keys, from 1.
func indentOf(mapping *yaml.Node) int {
	if mapping == nil || mapping.Style&yaml.FlowStyle != 0 {
		return 1
	}
	return mapping.Content[0].Column
}

// verify parses the edited file again.
func verify(before, after []byte, fields []Field) error {
	var want, got map[string]any
	if err := yaml.Unmarshal(before, &want); err != nil {
		return fmt.Errorf("the file is not valid YAML: %w", err)
	}
	if err := yaml.Unmarshal(after, &got); err != nil {
		return fmt.Errorf("the file uses YAML syntax that cannot be edited automatically: %w", err)
	}
	if want == nil {
		want = map[string]any{}
	}
	for _, f := range fields {
		title, name, within := strings.Cut(f.Name, ".")
		if !within {
			want[f.Name] = f.value()
			continue
		}
		section, ok := want[title].(map[string]any)
		if !ok {
			section = map[string]any{}
			want[title] = section
		}
		section[name] = f.value()
	}
	if !reflect.DeepEqual(want, got) {
		return errors.New("the file uses YAML syntax that cannot be edited automatically")
	}
	return nil
}

// value returns the expected value after parsing.
func (f Field) value() any {
	switch {
	case len(f.Values) == 0:
		return nil
	case f.isFlag():
		return f.Values[0] == "true"
	case f.isList():
		list := make([]any, len(f.Values))
		for i, v := range f.Values {
			list[i] = v
		}
		return list
	}
	return f.Values[0]
}

// flow returns a value on one line.
func flow(f Field) string {
	switch {
	case len(f.Values) == 0:
		return "null"
	case f.isFlag():
		return f.Values[0]
	case f.isList():
		items := make([]string, len(f.Values))
		for i, v := range f.Values {
			items[i] = scalar(v)
		}
		return "[" + strings.Join(items, ", ") + "]"
	}
	return scalar(f.Values[0])
}

// block returns a value for the place after a colon. Each item of a list has its own line.
func block(f Field, indent, lineBreak string) string {
	if !f.isList() {
		return " " + flow(f)
	}
	var b strings.Builder
	for _, v := range f.Values {
		b.WriteString(lineBreak + indent + "- " + scalar(v))
	}
	return b.String()
}

// unquoted matches text that never needs quotes in YAML.
var unquoted = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._/:-]*[A-Za-z0-9])?$`)

// scalar quotes a text if necessary.
func scalar(text string) string {
	if plain, err := yaml.Marshal(text); err == nil && unquoted.MatchString(text) && string(plain) == text+"\n" {
		return text
	}
	quoted, err := yaml.Marshal(&yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text, Style: yaml.DoubleQuotedStyle})
	if err != nil {
		return `""` // not reached, because every text can be quoted; verify would report it
	}
	return strings.TrimSuffix(string(quoted), "\n")
}
