package web

import (
	_ "embed" // for openapi.json
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"github.com/talos-provision/provision/provisioner/api"
)

// schemas is the OpenAPI document. Its schemas are written by hand, and a test compares them with the types
// of Go. Its paths are made from the routes.
//
//go:embed openapi.json
var schemas []byte

// schema is a JSON schema.
type schema map[string]any

// media has a schema for each media type.
type media map[string]schema

// MarshalJSON writes the form that OpenAPI wants.
func (m media) MarshalJSON() ([]byte, error) {
	content := map[string]map[string]schema{}
	for kind, s := range m {
		content[kind] = map[string]schema{"schema": s}
	}
	return json.Marshal(content)
}

func jsonOf[T any]() media { return media{api.JSONType: schemaOf(reflect.TypeFor[T]())} }

// schemaOf returns the schema of a list, of a map, or of a type that openapi.json describes by name.
func schemaOf(t reflect.Type) schema {
	switch t.Kind() {
	case reflect.Slice:
		return schema{"type": "array", "items": schemaOf(t.Elem())}
	case reflect.Map:
		return schema{"type": "object"}
	case reflect.String:
		return schema{"type": "string"}
	default:
		name := t.Name()
		return schema{"$ref": "#/components/schemas/" + strings.ToUpper(name[:1]) + name[1:]}
	}
}

// parameter is a parameter in the path or the query of a URL.
type parameter struct {
	Name        string `json:"name"`
	In          string `json:"in"`
	Required    bool   `json:"required,omitempty"`
	Description string `json:"description"`
	Schema      schema `json:"schema"`
}

func queryParameter(name, kind, description string) parameter {
	return parameter{Name: name, In: "query", Description: description, Schema: schema{"type": kind}}
}

// pathParameters returns the parameters in a path such as /runs/{id}.
func pathParameters(path string) []parameter {
	descriptions := map[string]string{"cluster": "The name of a cluster.", "node": "The name of a node of the cluster.", "id": "The id of a job."}
	matches := regexp.MustCompile(`\{(\w+)\}`).FindAllStringSubmatch(path, -1)
	all := make([]parameter, 0, len(matches))
	for _, match := range matches {
		all = append(all, parameter{Name: match[1], In: "path", Required: true, Description: descriptions[match[1]], Schema: schema{"type": "string"}})
	}
	return all
}

// operation describes a route.
func (rt route) operation() map[string]any {
	status, result := rt.status, map[string]any{"description": rt.result}
	if rt.gives != nil {
		result["content"] = rt.gives
	}
	if status == 0 {
		status = http.StatusOK
		if rt.gives == nil {
			status = http.StatusNoContent
		}
	}
	responses := map[string]any{strconv.Itoa(status): result, "default": schema{"$ref": "#/components/responses/Error"}}
	o := map[string]any{"operationId": rt.id, "summary": rt.summary, "responses": responses}
	if rt.unhealthy != "" {
		responses["503"] = map[string]any{"description": rt.unhealthy, "content": rt.gives}
	}
	if parameters := append(pathParameters(rt.path), rt.query...); len(parameters) > 0 {
		o["parameters"] = parameters
	}
	if rt.takes != nil {
		o["requestBody"] = map[string]any{"required": true, "content": media{api.JSONType: schemaOf(rt.takes)}}
	}
	if rt.role == roleNone {
		o["security"] = []any{}
	}
	return o
}

// OpenAPI returns the OpenAPI document of the API.
func OpenAPI() ([]byte, error) {
	var document map[string]any
	if err := json.Unmarshal(schemas, &document); err != nil {
		return nil, fmt.Errorf("read openapi.json: %w", err)
	}
	paths := map[string]map[string]any{}
	for _, rt := range routes() {
		if paths[rt.path] == nil {
			paths[rt.path] = map[string]any{}
		}
		paths[rt.path][strings.ToLower(rt.method)] = rt.operation()
	}
	document["paths"] = paths
	return json.Marshal(document)
}

func (s *Server) openAPI(w *response, _ *call) error {
	document, err := OpenAPI()
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, json.RawMessage(document))
}
