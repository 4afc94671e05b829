package reference

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/web"
)

// routesMark ends the part of the page that is written by hand.
const routesMark = "<!-- The rest is made from the code: UPDATE=1 go test ./docs/site/reference -->\n"

// API returns the guide to the admin API below root, with a line for each route of the OpenAPI document at its end.
func API(root string) ([]byte, error) {
	file := filepath.Join(root, "docs/reference/api.md")
	page, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	guide, _, found := bytes.Cut(page, []byte(routesMark))
	if !found {
		return nil, fmt.Errorf("%s has no place for the routes: end it with %s", file, routesMark)
	}
	raw, err := web.OpenAPI()
	if err != nil {
		return nil, err
	}
	var document struct {
		Paths map[string]map[string]struct {
			Summary string `json:"summary"`
		} `json:"paths"`
	}
	if err := json.Unmarshal(raw, &document); err != nil {
		return nil, fmt.Errorf("read the OpenAPI document: %w", err)
	}
	page = slices.Concat(guide, []byte(routesMark+"\n| route | purpose |\n| --- | --- |\n"))
	for _, path := range slices.Sorted(maps.Keys(document.Paths)) {
		for _, method := range slices.Sorted(maps.Keys(document.Paths[path])) {
			page = fmt.Appendf(page, "| `%s %s` | %s |\n", strings.ToUpper(method), path, purposeOf(document.Paths[path][method].Summary))
		}
	}
	return page, nil
}

// purposeOf returns the first sentence of a summary, as it reads outside of the OpenAPI document.
func purposeOf(summary string) string {
	first, _, _ := strings.Cut(oneLine(summary), ". ")
	return strings.Replace(strings.TrimSuffix(first, "."), "This document", "The OpenAPI document", 1) + "."
}
