package settings

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"time"
)

// schema is the part of JSON Schema that provision.yaml needs.
type schema struct {
	Schema      string             `json:"$schema,omitempty"`
	Title       string             `json:"title,omitempty"`
	Description string             `json:"description,omitempty"`
	Type        []string           `json:"type"`
	Items       *schema            `json:"items,omitempty"`
	Properties  map[string]*schema `json:"properties,omitempty"`
	// AdditionalProperties is false or a schema.
	AdditionalProperties any `json:"additionalProperties,omitempty"`
}

// Schema returns the JSON Schema of provision.yaml, for editors. It has the keys and their types. Load checks the values.
func Schema() ([]byte, error) {
	root := schemaOf(reflect.TypeFor[File]())
	root.Schema, root.Title = "https://json-schema.org/draft/2020-12/schema", DefaultFile
	text, err := json.MarshalIndent(root, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode the schema of %s: %w", DefaultFile, err)
	}
	return append(text, '\n'), nil
}

func schemaOf(t reflect.Type) *schema {
	s := &schema{Description: expected[t]}
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[time.Duration]():
		s.Type = []string{"string"}
	case kind == reflect.String, parsesText(t):
		s.Type = []string{"string", "number", "boolean"} // any scalar is read as text, as in maxFailures: 3
	case kind == reflect.Bool:
		s.Type = []string{"boolean"}
	case kind == reflect.Slice:
		s.Type, s.Items = []string{"array"}, schemaOf(t.Elem())
	case kind == reflect.Map:
		s.Type, s.AdditionalProperties = []string{"object"}, schemaOf(t.Elem())
	case kind == reflect.Struct:
		s.Type, s.Properties, s.AdditionalProperties = []string{"object"}, map[string]*schema{}, false
		for i, key := range keysOf(t) {
			s.Properties[key] = schemaOf(t.Field(i).Type)
		}
	default:
		s.Type = []string{"integer"}
	}
	s.Type = append(s.Type, "null")
	return s
}

// parsesText reports whether a type is written as one scalar, whatever its kind.
func parsesText(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}
