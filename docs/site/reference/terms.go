package reference

import (
	"bytes"
	"fmt"
	"slices"
	"text/template"
)

// term is a word that the program prints, and that users look up.
type term struct {
	Value, Meaning string
	Cells          []string // its row in the code's table
}

// terms returns the constants of a type, which their comments explain, with their rows in a map of the same file.
// Each needs a row, unless table is empty or its value is among the exceptions.
func terms(file, typeName, table string, exceptions ...string) ([]term, error) {
	constants, err := Constants(file, typeName)
	if err != nil {
		return nil, err
	}
	var rows map[string][]string
	if table != "" {
		if rows, err = rowsOf(file, table); err != nil {
			return nil, err
		}
	}
	all := make([]term, 0, len(constants))
	for _, c := range constants {
		if c.Comment == "" {
			return nil, fmt.Errorf("%s does not explain %s: say what it means in a comment at the end of its line", file, c.Name)
		}
		if table != "" && rows[c.Name] == nil && !slices.Contains(exceptions, c.Value) {
			return nil, fmt.Errorf("%s has no remedy for %s: add it to %s", file, c.Name, table)
		}
		t := term{Value: c.Value, Meaning: oneLine(c.Comment)}
		for _, cell := range rows[c.Name] {
			t.Cells = append(t.Cells, oneLine(cell))
		}
		all = append(all, t)
	}
	return all, nil
}

// fill returns the page that a template makes of its data.
func fill(name, page string, data any) ([]byte, error) {
	var b bytes.Buffer
	if err := template.Must(template.New(name).Parse(page)).Execute(&b, data); err != nil {
		return nil, fmt.Errorf("write the page about %s: %w", name, err)
	}
	return b.Bytes(), nil
}
