package reference

import (
	"encoding"
	"fmt"
	"go/ast"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"time"
)

// module is the import path of the repository's root.
const module = "github.com/talos-provision/provision"

// key is a key of provision.yaml, such as dhcp.subnets[].cidr.
type key struct{ Name, Default, Meaning string }

// keysOf returns the keys of a struct, with its values as their defaults and the comments of its fields as
// their meanings.
func keysOf(root, prefix string, v reflect.Value) ([]key, error) {
	comments, err := commentsOf(root, v.Type())
	if err != nil {
		return nil, err
	}
	var all []key
	for field, value := range v.Fields() {
		name := prefix + field.Tag.Get("yaml")
		if field.Type.Kind() == reflect.Slice && hasKeys(field.Type.Elem()) {
			name, value = name+"[]", reflect.Zero(field.Type.Elem())
		}
		if hasKeys(value.Type()) {
			below, err := keysOf(root, name+".", value)
			if err != nil {
				return nil, err
			}
			all = append(all, below...)
			continue
		}
		meaning, found := strings.CutPrefix(comments[field.Name], field.Name+" ")
		if !found {
			return nil, fmt.Errorf("the key %s is not explained: give %s.%s a comment that begins with its name", name, v.Type(), field.Name)
		}
		all = append(all, key{name, written(value), withoutSubject(meaning)})
	}
	return all, nil
}

// hasKeys reports whether a type is a mapping in YAML and not a single text.
func hasKeys(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && !reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// commentsOf returns the comments of the fields of a struct, by their names.
func commentsOf(root string, t reflect.Type) (map[string]string, error) {
	files, err := filepath.Glob(filepath.Join(root, strings.TrimPrefix(t.PkgPath(), module), "*.go"))
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		specs, err := declarations[*ast.TypeSpec](file)
		if err != nil {
			return nil, err
		}
		for _, spec := range specs {
			if declared, isStruct := spec.Type.(*ast.StructType); isStruct && spec.Name.Name == t.Name() {
				comments := map[string]string{}
				for _, field := range declared.Fields.List {
					for _, name := range field.Names {
						comments[name.Name] = oneLine(field.Doc.Text())
					}
				}
				return comments, nil
			}
		}
	}
	return nil, fmt.Errorf("no file below %s declares %s", root, t)
}

// withoutSubject makes a cell of what follows the name in a comment: "is the folder." becomes "The folder."
func withoutSubject(text string) string {
	text = strings.TrimPrefix(strings.TrimPrefix(text, "is "), "are ")
	return strings.ToUpper(text[:1]) + text[1:]
}

// written returns a default as a user would write it, or "" if there is none.
func written(value reflect.Value) string {
	if duration, is := value.Interface().(time.Duration); is && duration != 0 {
		text := duration.String()
		if strings.HasSuffix(text, "m0s") {
			return strings.TrimSuffix(text, "0s")
		}
		return text
	}
	// A zero says something only for a switch or a count.
	if kind := value.Kind(); value.IsZero() && kind != reflect.Bool && kind != reflect.Int {
		return ""
	}
	return fmt.Sprint(value.Interface())
}

var keyLine = regexp.MustCompile(`(?m)^([ -]*)(\w+):`)

// keysIn returns the keys of a template of YAML that is indented by two spaces, such as dhcp.subnets.cidr.
func keysIn(text string) []string {
	lines := keyLine.FindAllStringSubmatch(text, -1)
	all := make([]string, 0, len(lines))
	var path []string
	for _, line := range lines {
		path = append(path[:min(len(line[1])/2, len(path))], line[2])
		all = append(all, strings.Join(path, "."))
	}
	return all
}

// textConstant returns the value of a string constant of a Go file.
func textConstant(file, name string) (string, error) {
	specs, err := declarations[*ast.ValueSpec](file)
	if err != nil {
		return "", err
	}
	for _, spec := range specs {
		if spec.Names[0].Name == name && len(spec.Values) == 1 {
			if text, isText := textOf(spec.Values[0]); isText {
				return text, nil
			}
		}
	}
	return "", fmt.Errorf("%s declares no text %s: has it moved?", file, name)
}
