package reference

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/web"
)

// openAPI has the parts of the OpenAPI document that the page needs.
type openAPI struct {
	Paths      map[string]map[string]operation `json:"paths"`
	Components struct {
		Schemas map[string]schema `json:"schemas"`
	} `json:"components"`
}

type operation struct {
	Summary     string                `json:"summary"`
	Description string                `json:"description"`
	Parameters  []parameter           `json:"parameters"`
	RequestBody *body                 `json:"requestBody"`
	Responses   map[string]body       `json:"responses"`
	Security    []map[string][]string `json:"security"`
}

type parameter struct {
	Name        string `json:"name"`
	In          string `json:"in"`
	Description string `json:"description"`
	Required    bool   `json:"required"`
}

type body struct {
	Description string `json:"description"`
	Content     map[string]struct {
		Schema schema `json:"schema"`
	} `json:"content"`
}

type schema struct {
	Ref                  string            `json:"$ref"`
	Type                 string            `json:"type"`
	Format               string            `json:"format"`
	Description          string            `json:"description"`
	Enum                 []string          `json:"enum"`
	Items                *schema           `json:"items"`
	Required             []string          `json:"required"`
	Properties           map[string]schema `json:"properties"`
	AllOf                []schema          `json:"allOf"`
	AdditionalProperties json.RawMessage   `json:"additionalProperties"`
}

const apiHead = `# Admin API

<!-- Made from the code: UPDATE=1 go test ./docs/site/reference -->

` + "`provision serve`" + ` serves the admin API at ` + "`/api/v1`" + `, on the socket ` + "`run.sock`" + ` in its state directory and at
` + "`admin.listen`" + ` ([provision.yaml](../reference/deployment.md#provisionyaml)). Local users with access to the socket have full permissions.
At ` + "`admin.listen`" + `, clients need a token or a client certificate. A read-only token allows ` + "`GET`" + ` only. The
commands and the dashboard use the same API. ` + "`/api/v1/openapi.json`" + ` is the machine-readable description.

Errors are JSON objects with ` + "`error`, `hint` and `code`" + `, see [Error](#error).

`

// API returns the page about the admin API, from its OpenAPI document.
func API(string) ([]byte, error) {
	raw, err := web.OpenAPI()
	if err != nil {
		return nil, err
	}
	var document openAPI
	if err := json.Unmarshal(raw, &document); err != nil {
		return nil, fmt.Errorf("read the OpenAPI document: %w", err)
	}
	var b strings.Builder
	b.WriteString(apiHead)
	for _, path := range slices.Sorted(maps.Keys(document.Paths)) {
		for _, method := range slices.Sorted(maps.Keys(document.Paths[path])) {
			writeOperation(&b, strings.ToUpper(method), path, document.Paths[path][method])
		}
	}
	b.WriteString("## Types\n\nKeys that are not marked as optional are always present.\n")
	for _, name := range slices.Sorted(maps.Keys(document.Components.Schemas)) {
		writeSchema(&b, name, document.Components.Schemas[name])
	}
	return []byte(withoutInvariants(b.String())), nil
}

func writeOperation(b *strings.Builder, method, path string, o operation) {
	fmt.Fprintf(b, "## %s %s\n\n%s\n", method, path, sentence(o.Summary))
	if o.Security != nil && len(o.Security) == 0 {
		b.WriteString("No authentication required.\n")
	}
	if o.Description != "" {
		fmt.Fprintf(b, "\n%s\n", sentence(o.Description))
	}
	if len(o.Parameters) > 0 {
		b.WriteString("\n| parameter | in | meaning |\n| --- | --- | --- |\n")
		for _, p := range o.Parameters {
			fmt.Fprintf(b, "| `%s` | %s | %s |\n", p.Name, p.In, oneLine(p.Description))
		}
	}
	if o.RequestBody != nil {
		fmt.Fprintf(b, "\nBody: %s.\n", o.RequestBody.shape())
	}
	b.WriteString("\n| status | response |\n| --- | --- |\n")
	for _, status := range slices.Sorted(maps.Keys(o.Responses)) {
		r := o.Responses[status]
		if status == "default" {
			continue
		}
		text := oneLine(r.Description)
		if shape := r.shape(); shape != "" {
			text = strings.TrimSuffix(text, ".") + ": " + shape
		}
		fmt.Fprintf(b, "| %s | %s |\n", status, text)
	}
	b.WriteString("\n")
}

// shape describes the types that a body may have.
func (b body) shape() string {
	shapes := make([]string, 0, len(b.Content))
	for _, kind := range slices.Sorted(maps.Keys(b.Content)) {
		text := b.Content[kind].Schema.words()
		if kind != "application/json" {
			text += " (`" + kind + "`)"
		}
		shapes = append(shapes, text)
	}
	return strings.Join(shapes, ", or ")
}

// words describes the type of a value.
func (s schema) words() string {
	switch {
	case s.Ref != "":
		name := s.Ref[strings.LastIndex(s.Ref, "/")+1:]
		return "[" + name + "](#" + strings.ToLower(name) + ")"
	case s.Type == "array" && s.Items != nil:
		return "list of " + s.Items.words()
	case len(s.Enum) > 0:
		return "`" + strings.Join(s.Enum, "`, `") + "`"
	case s.Format == "date-time":
		return "time"
	case s.Type == "string":
		return "text"
	case s.Type == "boolean":
		return "boolean"
	case s.Type == "integer", s.Type == "number":
		return "number"
	case s.Type == "":
		return "any value"
	}
	return s.Type
}

func writeSchema(b *strings.Builder, name string, s schema) {
	fmt.Fprintf(b, "\n### %s\n", name)
	if s.Description != "" {
		fmt.Fprintf(b, "\n%s\n", sentence(s.Description))
	}
	for _, part := range s.AllOf {
		if part.Ref != "" {
			fmt.Fprintf(b, "\nAll fields of %s, plus:\n", part.words())
		}
	}
	if len(s.Properties) == 0 {
		if words := s.words(); words != "object" {
			fmt.Fprintf(b, "\nType: %s.\n", words)
		}
		return
	}
	b.WriteString("\n| key | type | meaning |\n| --- | --- | --- |\n")
	for _, key := range slices.Sorted(maps.Keys(s.Properties)) {
		property := s.Properties[key]
		kind := property.words()
		if !slices.Contains(s.Required, key) {
			kind += ", optional"
		}
		fmt.Fprintf(b, "| `%s` | %s | %s |\n", key, kind, oneLine(property.Description))
	}
}

// sentence returns a text with a full stop at its end.
func sentence(text string) string {
	text = strings.TrimSpace(text)
	if text == "" || strings.HasSuffix(text, ".") {
		return text
	}
	return text + "."
}
