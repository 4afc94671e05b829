package machineconfig

import (
	"bytes"
	"encoding/base32"
	"encoding/base64"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/Masterminds/semver/v3"
	sprig "github.com/go-task/slim-sprig/v3"
	"gopkg.in/yaml.v3"
)

// functionGroups are all functions that templates get from sprig, sprout or ownFunctions. Each depends only on its arguments and
// changes none: a path must be the same when it is checked and when it is read, and a config the same on every host.
var functionGroups = []struct{ title, names string }{
	{"defaults", "default coalesce empty required fail all any ternary"},
	{"strings", "cat contains hasPrefix hasSuffix indent lower nindent plural quote repeat replace squote substr title trim trimAll trimPrefix trimSuffix trunc upper"},
	{"lists of strings", "join sortAlpha split splitList splitn toStrings"},
	{"regular expressions", "regexFind regexFindAll regexMatch regexQuoteMeta regexReplaceAll regexReplaceAllLiteral regexSplit"},
	{"lists", "append chunk compact concat first has initial last list prepend rest reverse seq tuple uniq until untilStep without"},
	{"maps", "dict dig get hasKey keys omit pick pluck values"},
	{"numbers", "add add1 ceil div floor max maxf min minf mod mul round sub"},
	{"types", "atoi deepEqual float64 int int64 kindIs kindOf toDecimal toString"},
	{"encodings", "b32dec b32enc b64dec b64enc fromJson toJson toPrettyJson toRawJson toYaml"},
	{"hashes", "adler32sum sha1sum sha256sum"},
	{"paths, URLs and versions", "base clean dir ext isAbs urlJoin urlParse semverCompare"},
	{"names in sprout", strings.Join(listSproutNames(), " ")},
}

// ownFunctions are missing in the library, depend on the order of a map there, or return an error as their text.
func ownFunctions() map[string]any {
	return map[string]any{
		"required": required,
		"fail":     func(message string) (any, error) { return nil, refusal(message) },
		"b32dec":   func(text string) (string, error) { return asText(base32.StdEncoding.DecodeString(text)) },
		"b64dec":   func(text string) (string, error) { return asText(base64.StdEncoding.DecodeString(text)) },
		"toYaml":   toYAML, "semverCompare": semverCompare, "dig": dig,
		"keys": func(all ...map[string]any) (keys []string) {
			for _, m := range all {
				keys = append(keys, slices.Sorted(maps.Keys(m))...)
			}
			return keys
		},
		"values": func(m map[string]any) []any {
			values := make([]any, 0, len(m))
			for _, key := range slices.Sorted(maps.Keys(m)) {
				values = append(values, m[key])
			}
			return values
		},
	}
}

// function is one of functionGroups.
type function struct {
	name string
	do   reflect.Value
}

// library has the functions by the names that templates use. Where sprig has a variant that returns its error, such as
// mustFromJson, both names mean that one.
var library = sync.OnceValue(func() map[string]function {
	theirs, all := sprig.GenericFuncMap(), map[string]function{}
	maps.Copy(theirs, ownFunctions())
	maps.Copy(theirs, sproutFunctions())
	for _, group := range functionGroups {
		for name := range strings.FieldsSeq(group.names) {
			all[name] = function{name, reflect.ValueOf(theirs[name])}
			if must := "must" + strings.ToUpper(name[:1]) + name[1:]; theirs[must] != nil {
				all[name] = function{name, reflect.ValueOf(theirs[must])}
				all[must] = all[name]
			}
		}
	}
	return all
})

// FunctionGroup is the functions of templates that have one topic.
type FunctionGroup struct {
	Title string
	Names []string
}

// ListFunctionGroups returns all functions that a template can call.
func ListFunctionGroups() []FunctionGroup {
	groups := make([]FunctionGroup, len(functionGroups))
	for i, group := range functionGroups {
		groups[i] = FunctionGroup{Title: group.title, Names: strings.Fields(group.names)}
	}
	return groups
}

var errArguments = errors.New("invalid function arguments")

// arguments returns values as the function takes them.
func (f function) arguments(args []any) ([]any, error) {
	t := f.do.Type()
	if len(args) != t.NumIn() && (!t.IsVariadic() || len(args) < t.NumIn()-1) {
		return nil, errArguments
	}
	converted := make([]any, 0, len(args))
	for i, arg := range args {
		wanted := f.parameter(i)
		switch v := arg.(type) {
		case []string:
			arg = slices.Clone(v) // sortAlpha sorts in place, and the list may be the inventory's
		case map[string]string:
			if wanted.Kind() == reflect.Map {
				arg, _ = anyMap(v)
			}
		case int64: // the result of arithmetic
			if wanted.Kind() == reflect.Int {
				arg = int(v)
			}
		}
		if wanted.Kind() != reflect.Interface && reflect.TypeOf(arg) != wanted {
			return nil, errArguments
		}
		converted = append(converted, arg)
	}
	return converted, nil
}

func (f function) parameter(i int) reflect.Type {
	t := f.do.Type()
	if t.IsVariadic() && i >= t.NumIn()-1 {
		return t.In(t.NumIn() - 1).Elem()
	}
	return t.In(i)
}

// call takes the result of arguments. The template library recovers from a panic, by which sprig reports many errors.
func (f function) call(args []any) (any, error) {
	in := make([]reflect.Value, 0, len(args))
	for i, arg := range args {
		if in = append(in, reflect.ValueOf(arg)); arg == nil {
			in[i] = reflect.Zero(f.parameter(i))
		}
	}
	out := f.do.Call(in)
	if len(out) > 1 {
		if err, failed := out[1].Interface().(error); failed {
			return nil, err
		}
	}
	return out[0].Interface(), nil
}

// anyMap lets labels be used like the maps of data.
func anyMap(value any) (_ map[string]any, ok bool) {
	texts, areTexts := value.(map[string]string)
	if !areTexts {
		m, ok := value.(map[string]any)
		return m, ok
	}
	m := make(map[string]any, len(texts))
	for key, text := range texts {
		m[key] = text
	}
	return m, true
}

// dig takes keys, a default and a map.
func dig(args ...any) (any, error) {
	if len(args) < 3 {
		return nil, errArguments
	}
	value := args[len(args)-1]
	for _, arg := range args[:len(args)-2] {
		key, isText := arg.(string)
		m, isMap := anyMap(value)
		if !isText || !isMap {
			return nil, errArguments
		}
		if value = m[key]; value == nil {
			return args[len(args)-2], nil
		}
	}
	return value, nil
}

func asText(data []byte, err error) (string, error) { return string(data), err }

// toYAML is that of Helm: without the last line break.
func toYAML(value any) (string, error) {
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(len(Indentation))
	err := errors.Join(encoder.Encode(value), encoder.Close())
	return strings.TrimSuffix(text.String(), "\n"), err
}

func semverCompare(constraint, version string) (bool, error) {
	c, errConstraint := semver.NewConstraint(constraint)
	v, errVersion := semver.NewVersion(version)
	if err := errors.Join(errConstraint, errVersion); err != nil {
		return false, err
	}
	return c.Check(v), nil
}
