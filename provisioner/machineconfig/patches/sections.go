package patches

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// sectionOf returns the name of what stays in v1alpha1 if the keys of a kind do, or "" if it has none. listed means that it
// is one of inventory.LegacySections. For the others, it is enough that the patches keep their keys.
func sectionOf(kind string) (name string, listed bool) {
	for _, s := range inventory.LegacySections() {
		if slices.Contains(s.Kinds, kind) {
			return s.Name, true
		}
	}
	if i := slices.IndexFunc(table(), func(c Conflict) bool { return c.Kind == kind }); i >= 0 {
		return table()[i].Key, false
	}
	return "", false
}

// SectionAt returns the section of a setting in either form, or "" if it has none.
func SectionAt(kind string, path []string) (name string) {
	switch key := strings.Join(path, "."); {
	case canonical.SameSection(kind, "LinkConfig"), kind == canonical.Legacy && Conflict{Key: inventory.LegacyInterfaces}.Covers(key):
		return inventory.LegacyInterfaces
	case kind == canonical.Legacy:
		if rows := findOwners(table(), path); len(rows) > 0 {
			kind = rows[0].Kind
		}
	}
	name, _ = sectionOf(kind)
	return name
}

// SettingError is an error of a patch, with the setting that it is about. Kind and Path are empty if they are not known.
type SettingError struct {
	Kind string
	Path []string
	Err  error
}

func (e *SettingError) Error() string { return e.Err.Error() }

func (e *SettingError) Unwrap() error { return e.Err }
