package settings

import (
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/input/yamlhint"
	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// readFile reads the file over the defaults, and returns the place of each setting.
func (c *File) readFile(file string) (places, error) {
	if file == "" {
		return nil, nil
	}
	text, err := input.Settings.Read(file)
	if err != nil {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	found, err := c.decode(file, text.Data)
	if err != nil {
		return nil, cmp.Or(invisibleIn(file, text.Data), err)
	}
	return found, nil
}

// Parse returns the YAML of a provision.yaml without checking its keys, or nil if it is empty.
func Parse(file string, stored []byte) (*yaml.Node, error) {
	text, err := input.Settings.Decode(file, stored)
	if err != nil {
		return nil, err
	}
	return text.Root()
}

func (c *File) decode(file string, text []byte) (places, error) {
	root, err := Parse(file, text)
	if root == nil { // an empty file means that everything has its default
		return nil, err
	}
	r := configReader{file: file, places: places{}}
	r.read(root, reflect.TypeFor[File](), "")
	if len(r.mistakes) > 0 {
		return nil, fmt.Errorf("%s", strings.Join(r.mistakes, "\n"))
	}
	if err := root.Decode(c); err != nil {
		return nil, fmt.Errorf("%s", placed(file, err))
	}
	return r.places, nil
}

// places has FILE:LINE:COLUMN for each setting, by its key.
type places map[string]string

// in adds the place to an error about a setting.
func (p places) in(err error) error {
	key, found := input.KeyOf(err)
	if !found || p[key] == "" {
		return err
	}
	return fmt.Errorf("%s%w", p[key], err)
}

var yamlPlace = regexp.MustCompile(`(?m)^(yaml: (unmarshal errors:)?)?\s*line (\d+): `)

// placed returns an error of the YAML library with the file and the line as editors expect them.
func placed(file string, err error) string {
	return strings.TrimPrefix(yamlPlace.ReplaceAllString(strings.ReplaceAll(err.Error(), "errors:\n", "errors:"), file+":$3: "), "yaml: ")
}

// configReader compares a file with the types of the configuration. So it can report all mistakes at once,
// each with its place and what is expected there.
type configReader struct {
	file     string
	mistakes []string
	places   places
	absolute bool // paths are made so
}

// expected describes the values of a type by an example. For other types, their kind says enough.
var expected = map[reflect.Type]string{
	reflect.TypeFor[time.Duration](): "a duration with a unit, such as 15m or 10s",
	reflect.TypeFor[netip.Addr]():    "an address, such as 10.20.0.2",
	reflect.TypeFor[netip.Prefix]():  "a network, such as 10.20.0.0/24",
	reflect.TypeFor[dhcp.Range]():    "two full addresses, such as 10.20.0.100-10.20.0.199",
	reflect.TypeFor[[]netip.Addr]():  "a list of addresses, such as [10.20.0.1, 10.20.0.2]",
	reflect.TypeFor[[]Subnet]():      "a list, such as [{cidr: 10.20.0.0/24, range: 10.20.0.100-10.20.0.199}]",
}

func expects(t reflect.Type) string {
	if text := expected[t]; text != "" {
		return text
	}
	switch t.Kind() { //nolint:exhaustive // the configuration has no others
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		return "a list, such as [a, b]"
	case reflect.String:
		return "text"
	case reflect.Map, reflect.Struct:
		return "a mapping"
	}
	return "a whole number"
}

func (r *configReader) mistake(n *yaml.Node, format string, args ...any) {
	r.mistakes = append(r.mistakes, r.place(n)+fmt.Sprintf(format, args...))
}

func (r *configReader) place(n *yaml.Node) string {
	return fmt.Sprintf("%s:%d:%d: ", r.file, n.Line, n.Column)
}

// read checks the value of a key, such as network.interface.
func (r *configReader) read(n *yaml.Node, t reflect.Type, key string) {
	r.places[key] = r.place(n)
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	before := len(r.mistakes)
	r.parts(n, t, key)
	if together, ok := reflect.New(t).Interface().(maintenance.Consistent); ok && len(r.mistakes) == before && n.Decode(together) == nil {
		if err := together.Consistent(); err != nil {
			r.mistake(n, "%s %v", key, err)
		}
	}
}

// parts checks the parts of a value separately.
func (r *configReader) parts(n *yaml.Node, t reflect.Type, key string) {
	isText := parsesText(t)
	switch kind := t.Kind(); {
	case n.Tag == "!!null":
	case kind == reflect.Struct && !isText && n.Kind == yaml.MappingNode:
		r.settings(n, t, key)
	case kind == reflect.Slice && n.Kind == yaml.SequenceNode:
		for i, item := range n.Content {
			r.read(item, t.Elem(), fmt.Sprintf("%s[%d]", key, i))
		}
	case kind == reflect.Map && n.Kind == yaml.MappingNode:
		for i := 1; i < len(n.Content); i += 2 {
			r.read(n.Content[i], t.Elem(), key+"."+n.Content[i-1].Value)
		}
	case kind == reflect.Struct && !isText:
		r.mistake(n, "%s must be a mapping with these keys: %s", cmp.Or(key, "the file"), strings.Join(keysOf(t), ", "))
	default:
		r.value(n, t, key)
	}
}

// programKey matches the key of the first word of a command.
var programKey = regexp.MustCompile(`(\.program|^powerDrivers\[\d+\]\.\w+)\[0\]$`)

// value checks a scalar.
func (r *configReader) value(n *yaml.Node, t reflect.Type, key string) {
	switch err := n.Decode(reflect.New(t).Interface()); {
	case err != nil && expected[t] == "" && !strings.HasPrefix(err.Error(), "yaml:"): // the type has the best message
		r.mistake(n, "%s: %v", key, err)
	case err != nil && strings.Contains(n.Value, "AGE-SECRET-KEY-"): // pasted in place of a recipient (I9)
		r.mistake(n, "%s is a private age key: use a list of public keys, such as [age1…]", key)
	case err != nil && t.Kind() == reflect.String && n.Kind == yaml.MappingNode: // as YAML reads a placeholder such as {pdu}
		r.mistake(n, "%s is a mapping: expected text; if the braces are part of the text, quote it", key)
	case err != nil, t.Kind() == reflect.Int && n.Tag == "!!float": // the library would cut off the fraction
		r.mistake(n, "%s is %q: expected %s", key, n.Value, expects(t))
	case t.Kind() == reflect.String && IsPath(key):
		if n.Value = r.beside(n.Value); r.absolute {
			n.Value, n.Tag = Absolute(n.Value), "!!str"
		}
	case r.absolute && programKey.MatchString(key) && strings.Contains(n.Value, "/"):
		n.Value = Absolute(n.Value)
	}
}

// settings checks the keys of a mapping, and their values.
func (r *configReader) settings(n *yaml.Node, t reflect.Type, above string) {
	for i := 0; i+1 < len(n.Content); i += 2 {
		name, value := n.Content[i], n.Content[i+1]
		if name.Tag == "!!merge" {
			merged := []*yaml.Node{value}
			if value.Kind == yaml.SequenceNode {
				merged = value.Content
			}
			for _, m := range merged {
				r.read(m, t, above)
			}
			continue
		}
		key := strings.TrimPrefix(above+"."+name.Value, ".")
		at := slices.Index(keysOf(t), name.Value)
		if at < 0 {
			r.mistake(name, "unknown key %s; %s", key, yamlhint.Key(above, name.Value, keyPaths(reflect.TypeFor[File](), "")))
			continue
		}
		r.read(value, t.Field(at).Type, key)
	}
}

// keysOf returns the keys of a part of the configuration, in the order of its fields.
func keysOf(t reflect.Type) []string {
	keys := make([]string, t.NumField())
	for i := range keys {
		keys[i], _, _ = strings.Cut(t.Field(i).Tag.Get("yaml"), ",")
	}
	return keys
}

// IsPath returns true if a setting names a file or a folder of this host.
func IsPath(key string) bool {
	key, _, _ = strings.Cut(key[strings.LastIndex(key, ".")+1:], "[")
	return strings.HasSuffix(key, "File") || slices.Contains([]string{"inventory", "state", "local", "ipxeDir", "cache", "snapshots", "folder", "knownHosts", "verifyKeys"}, key)
}

// beside resolves a relative path. If it does not exist in the current folder, but in the folder of the
// configuration, it is taken from there, because the program may be started from anywhere.
func (r *configReader) beside(path string) string {
	there := filepath.Join(filepath.Dir(r.file), path)
	if path == "" || filepath.IsAbs(path) || exists(path) || !exists(there) {
		return path
	}
	return there
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
