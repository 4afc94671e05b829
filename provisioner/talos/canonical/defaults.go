package canonical

import (
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// restatesDefault reports whether a key that only one of two documents has makes no difference to either of them.
// It is for the kinds that have one form, and so no section.
func restatesDefault(before, after *decoded, c Change) bool {
	if before == nil || after == nil || c.Before != nil && c.After != nil {
		return false
	}
	return before.ignores(c.Path, c.After) && after.ignores(c.Path, c.Before)
}

// ignores reports whether every accessor of the document returns the same with another value at a path.
func (d *decoded) ignores(path []string, value *yaml.Node) (same bool) {
	defer func() { same = recover() == nil && same }() // an accessor of an invalid document may panic
	text, err := yaml.Marshal(with(encode(d.typed), path, value))
	if err != nil {
		return false
	}
	other, err := load(text)
	return err == nil && slices.Equal(readAccessors(d.typed), readAccessors(other))
}

// readAccessors returns a line for each value that the methods of a document return, directly or through what they return.
func readAccessors(document any) (lines []string) {
	walkAccessors("", reflect.ValueOf(document), nil, func(path string, value any) { lines = append(lines, fmt.Sprintf("%s=%q", path, fmt.Sprint(value))) })
	return lines
}

// walkAccessors visits the leaves below a value. above has the types on the way to it, since a document may return itself.
func walkAccessors(path string, v reflect.Value, above []reflect.Type, visit func(path string, value any)) {
	switch kind := v.Kind(); {
	case (kind == reflect.Interface || kind == reflect.Pointer) && v.IsNil():
		visit(path, nil)
	case kind == reflect.Interface:
		walkAccessors(path, v.Elem(), above, visit)
	case isMachineryObject(v.Type()):
		walkMethods(path, v, above, visit)
	case v.Type().Implements(reflect.TypeFor[encoding.TextMarshaler]()), v.Type().Implements(reflect.TypeFor[fmt.Stringer]()):
		visit(path, leafText(v.Interface()))
	case strings.HasPrefix(v.Type().Name(), "Optional["):
		result := v.MethodByName("Get").Call(nil)
		if visit(path+"?", result[1].Bool()); result[1].Bool() {
			walkAccessors(path, result[0], above, visit)
		}
	case kind == reflect.Pointer:
		walkAccessors(path, v.Elem(), above, visit)
	default:
		walkContent(path, v, above, visit)
	}
}

func walkContent(path string, v reflect.Value, above []reflect.Type, visit func(path string, value any)) {
	switch v.Kind() {
	case reflect.Slice, reflect.Array:
		visit(path+"#", v.Len())
		for _, item := range v.Seq2() {
			walkAccessors(path+"[]", item, above, visit)
		}
	case reflect.Map:
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
		for _, key := range keys {
			visit(path+"{}", key)
			walkAccessors(path+"[]", v.MapIndex(key), above, visit)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				walkAccessors(path+"."+field.Name, value, above, visit)
			} else {
				visit(path+"."+field.Name, value)
			}
		}
	default: // a function prints its address, and so at worst counts as changed
		visit(path, v)
	}
}

func walkMethods(path string, v reflect.Value, above []reflect.Type, visit func(path string, value any)) {
	if slices.Contains(above, v.Type()) {
		return
	}
	visit(path, "object")
	above = append(slices.Clip(above), v.Type())
	for method, bound := range v.Methods() {
		if bound.Type().NumIn() > 0 || !isAccessor(method.Name) {
			continue
		}
		for _, result := range bound.Call(nil) {
			walkAccessors(path+"."+method.Name, result, above, visit)
		}
	}
}

// isAccessor is false for the methods that return a document as it is written.
func isAccessor(method string) bool {
	return !slices.Contains([]string{"Clone", "DeepCopy", "Doc", "IsZero", "MarshalYAML", "Validate"}, method)
}

// isMachineryObject reports whether a type is a document or a part of one that has accessors.
func isMachineryObject(t reflect.Type) bool {
	named := t
	if t.Kind() == reflect.Pointer {
		named = t.Elem()
	}
	if !strings.Contains(named.PkgPath(), "/machinery/config/") || strings.HasSuffix(named.PkgPath(), "/meta") || named.Kind() != reflect.Struct {
		return false
	}
	for method := range t.Methods() {
		if method.Type.NumIn() == 1 && isAccessor(method.Name) {
			return true
		}
	}
	return false
}

func leafText(value any) string {
	if marshaler, is := value.(encoding.TextMarshaler); is {
		text, _ := marshaler.MarshalText() // it was parsed from one
		return string(text)
	}
	return fmt.Sprint(value)
}
