package wording

import (
	"bytes"
	"encoding/json"
	"errors"

	"gopkg.in/yaml.v3"
)

// EscapeYAML returns a value as YAML, with the content of its JSON. A string that needs escaping is in double quotes, where YAML
// reads \u001b as JSON does. So the document is safe to show, and a parser gets the original values.
func EscapeYAML(value any) ([]byte, error) {
	encoded, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}

	decoder := json.NewDecoder(bytes.NewReader(encoded))
	decoder.UseNumber()

	var content any
	if err := decoder.Decode(&content); err != nil {
		return nil, err
	}

	var document bytes.Buffer
	encoder := yaml.NewEncoder(&document)
	encoder.SetIndent(2)

	if err := errors.Join(encoder.Encode(chooseStyles(content)), encoder.Close()); err != nil {
		return nil, err
	}

	return []byte(Escape(document.String())), nil
}

// chooseStyles takes what encoding/json decodes into an interface.
func chooseStyles(content any) any {
	switch v := content.(type) {
	case map[string]any:
		mapping := make(map[any]any, len(v))
		for key, value := range v {
			mapping[chooseStyles(key)] = chooseStyles(value)
		}

		return mapping
	case []any:
		for i, item := range v {
			v[i] = chooseStyles(item)
		}
	case json.Number:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: v.String()}
	case string:
		if EscapeLine(v) != v || v == "<<" { // the encoder leaves YAML's merge key plain
			return quoted(v)
		}
	}

	return content
}

type quoted string

// MarshalYAML implements yaml.Marshaler.
func (q quoted) MarshalYAML() (any, error) {
	return &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: string(q)}, nil
}
