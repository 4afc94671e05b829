package machineconfig

import (
	"cmp"
	"encoding"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
)

// typeOfKind returns the library's type for a kind of document, or nil.
func typeOfKind(kind string) reflect.Type {
	if kind == MainKind {
		return reflect.TypeFor[v1alpha1.Config]()
	}
	provider, err := configloader.NewFromBytes([]byte("apiVersion: v1alpha1\nkind: " + strconv.Quote(kind) + "\n"))
	if err != nil || len(provider.Documents()) == 0 {
		return nil
	}
	return reflect.TypeOf(provider.Documents()[0])
}

// fieldNames has the names of the fields of each kind of document that the library knows.
var fieldNames sync.Map

// IsField reports whether the last key of a place is a word of Talos.
func IsField(p Place) bool {
	known, there := fieldNames.Load(p.Kind)
	if !there {
		names, seen := map[string]bool{}, map[reflect.Type]bool{}
		if t := typeOfKind(p.Kind); t != nil {
			addFields(names, seen, t)
		}
		known, _ = fieldNames.LoadOrStore(p.Kind, names)
	}
	return known.(map[string]bool)[p.Last()] //nolint:forcetypeassert // the map contains nothing else
}

func addFields(names map[string]bool, seen map[reflect.Type]bool, t reflect.Type) {
	if seen[t] {
		return
	}
	seen[t] = true
	if slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, t.Kind()) {
		addFields(names, seen, t.Elem())
	}
	for i := 0; t.Kind() == reflect.Struct && i < t.NumField(); i++ {
		if field := t.Field(i); field.IsExported() {
			name, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
			names[cmp.Or(name, strings.ToLower(field.Name))] = true
			addFields(names, seen, field.Type)
		}
	}
}

// isEnum reports whether Talos takes only some words of its own at a place, such as the types of filesystems.
func isEnum(p Place) bool {
	t := typeOfKind(p.Kind)
	for _, key := range p.Path {
		t = typeOfField(t, key)
	}
	t = elementType(t)
	return t != nil && t.Kind() >= reflect.Int && t.Kind() <= reflect.Uint64 && reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

func elementType(t reflect.Type) reflect.Type {
	for t != nil && (t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice) {
		t = t.Elem()
	}
	return t
}

// typeOfField returns nil unless a struct has the key.
func typeOfField(t reflect.Type, key string) reflect.Type {
	if t = elementType(t); t == nil || t.Kind() != reflect.Struct {
		return nil
	}
	for field := range t.Fields() {
		name, options, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		if name == key {
			return field.Type
		}
		if options == "inline" && typeOfField(field.Type, key) != nil {
			return typeOfField(field.Type, key)
		}
	}
	return nil
}
