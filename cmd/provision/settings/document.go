package settings

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
)

// Document is a provision.yaml with its comments, for writing another one.
type Document struct{ root *yaml.Node }

// ReadDocument reads a file that Load accepts, or none for "". It makes the paths absolute, so that the
// result works in any folder.
func ReadDocument(file string) (Document, error) {
	var document yaml.Node
	if file != "" {
		text, err := input.Settings.Read(file) // Load has checked the limits, and Root would drop the first comments
		if err = cmp.Or(err, yaml.Unmarshal(text.Data, &document)); err != nil {
			return Document{}, fmt.Errorf("read the configuration: %w", err)
		}
	}
	if len(document.Content) == 0 || document.Content[0].Kind != yaml.MappingNode {
		document = yaml.Node{Kind: yaml.DocumentNode, Content: []*yaml.Node{{Kind: yaml.MappingNode}}}
	}
	r := configReader{file: file, places: places{}, absolute: true}
	r.read(document.Content[0], reflect.TypeFor[File](), "")
	return Document{&document}, nil
}

// Set gives a key such as serve.git.url a value. nil removes the key.
func (d Document) Set(key string, value *yaml.Node) {
	mapping, names := d.root.Content[0], strings.Split(key, ".")
	for i, name := range names {
		at, last := 0, i == len(names)-1
		for at < len(mapping.Content) && mapping.Content[at].Value != name {
			at += 2
		}
		switch missing := at == len(mapping.Content); {
		case missing && value == nil:
			return
		case missing:
			mapping.Content = append(mapping.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: name}, &yaml.Node{})
		case last && value == nil:
			mapping.Content = append(mapping.Content[:at], mapping.Content[at+2:]...)
			return
		}
		if mapping = mapping.Content[at+1]; last {
			value.LineComment, value.Anchor = mapping.LineComment, mapping.Anchor
			*mapping = *value
		} else if mapping.Kind != yaml.MappingNode {
			*mapping = yaml.Node{Kind: yaml.MappingNode}
		}
	}
}

// Settings returns the settings of the document, without those of the environment.
func (d Document) Settings() (File, error) {
	c := Default()
	if err := d.root.Decode(&c); err != nil {
		return File{}, err
	}
	return c, c.check()
}

// Keys returns the key of each setting, such as backup.keep. A list or a map is one setting.
func Keys() []string {
	paths := keyPaths(reflect.TypeFor[File](), "")
	keys := make([]string, 0, len(paths))
	for i, path := range paths { // the keys of a section follow it
		if isSection := i+1 < len(paths) && strings.HasPrefix(paths[i+1], path+"."); !isSection && !strings.Contains(path, "[]") {
			keys = append(keys, path)
		}
	}
	return keys
}

// Bytes returns the text.
func (d Document) Bytes() ([]byte, error) {
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	err := errors.Join(encoder.Encode(d.root), encoder.Close())
	return text.Bytes(), err
}

// Absolute returns the value of a setting with a path as an absolute one. An address of etcd stays.
func Absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil && path != "" && !strings.Contains(path, "://") {
		return whole
	}
	return path
}

// IPXEDirOf returns the folder of the iPXE binaries for a configuration that names none, and whether it is beside that.
func IPXEDirOf(file string) (dir string, beside bool) {
	dir = defaultIPXEDir(file)
	return dir, dir != systemIPXE
}
