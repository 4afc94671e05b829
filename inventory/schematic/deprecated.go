package schematic

import "fmt"

// Check returns the id of the schematic. It returns an error if id is given and is another one.
//
// Deprecated: Compare the id with the result of ID.
func (s Schematic) Check(id string) (string, error) {
	computed, err := s.ID()
	if err != nil {
		return "", err
	}
	if id != "" && id != computed {
		return "", fmt.Errorf("schematicID is %s, but the schematic beside it has the id %s; remove one of them", id, computed)
	}
	return computed, nil
}
