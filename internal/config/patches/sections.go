package patches

import (
	"slices"

	"github.com/talos-provision/provision/internal/config/legacy"
)

// SectionOf returns the name of what stays in v1alpha1 if the keys of a kind do, or "" if it has none. listed means that it
// is one of legacy.Sections. For the others, it is enough that the patches keep their keys.
func SectionOf(kind string) (name string, listed bool) {
	for _, s := range legacy.Sections() {
		if slices.Contains(s.Kinds, kind) {
			return s.Name, true
		}
	}
	if i := slices.IndexFunc(table(), func(c Conflict) bool { return c.Kind == kind }); i >= 0 {
		return table()[i].Key, false
	}
	return "", false
}
