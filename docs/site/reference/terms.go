package reference

import (
	"bytes"
	"fmt"
	"text/template"
)

// term is a word that the program prints, and that users look up.
type term struct {
	Value, Meaning, Remedy string
}

// terms returns the constants of a type, which their comments explain, with their remedies in a map of the same file.
// Each needs one, unless table is empty.
func terms(file, typeName, table string) ([]term, error) {
	constants, err := Constants(file, typeName)
	if err != nil {
		return nil, err
	}
	var remedies map[string]string
	if table != "" {
		if remedies, err = Texts(file, table); err != nil {
			return nil, err
		}
	}
	all := make([]term, 0, len(constants))
	for _, c := range constants {
		if c.Comment == "" {
			return nil, fmt.Errorf("%s does not explain %s: say what it means in a comment at the end of its line", file, c.Name)
		}
		if table != "" && remedies[c.Name] == "" {
			return nil, fmt.Errorf("%s has no remedy for %s: add it to %s", file, c.Name, table)
		}
		all = append(all, term{c.Value, oneLine(c.Comment), oneLine(remedies[c.Name])})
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
