package session

import (
	"cmp"
	"slices"

	"github.com/talos-provision/provision/internal/wording"
)

// FoldNames returns a short hostlist for the names, which --node accepts.
func FoldNames(names []string) string { return wording.FoldNames(names) }

// Grouped returns a group for each key, with the names that have it. The groups are sorted by their first name.
func Grouped[T any, K comparable](all []T, key func(T) K, name func(T) string) []Alike[K] {
	at := map[K]int{}
	var groups []Alike[K]
	for _, one := range all {
		k := key(one)
		i, known := at[k]
		if !known {
			i = len(groups)
			at[k] = i
			groups = append(groups, Alike[K]{Key: k})
		}
		groups[i].Names = append(groups[i].Names, name(one))
	}
	slices.SortStableFunc(groups, func(a, b Alike[K]) int { return cmp.Compare(a.Names[0], b.Names[0]) })
	return groups
}

// Alike is a group of nodes: what they have in common, and their names.
type Alike[K any] struct {
	Key   K
	Names []string
}
