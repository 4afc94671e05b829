package fault

import (
	"errors"
	"maps"
	"slices"
)

// Parts is the error of work that has failed for some parts, such as disks, and is done for all others. It has their
// errors by their names.
type Parts map[string]error

func (p Parts) Error() string { return errors.Join(p.Unwrap()...).Error() }

// Unwrap returns the errors in the order of the names.
func (p Parts) Unwrap() (all []error) {
	for _, name := range slices.Sorted(maps.Keys(p)) {
		all = append(all, p[name])
	}
	return all
}
