package cli

import (
	"cmp"
	"slices"

	"github.com/talos-provision/provision/internal/wording"
)

// foldNames returns a short hostlist for the names, which --node accepts.
func foldNames(names []string) string { return wording.FoldNames(names) }

// grouped returns a group for each key, with the names that have it. The groups are sorted by their first name.
func grouped[T any, K comparable](all []T, key func(T) K, name func(T) string) []alike[K] {
	at := map[K]int{}
	var groups []alike[K]
	for _, one := range all {
		k := key(one)
		i, known := at[k]
		if !known {
			i = len(groups)
			at[k] = i
			groups = append(groups, alike[K]{key: k})
		}
		groups[i].names = append(groups[i].names, name(one))
	}
	slices.SortStableFunc(groups, func(a, b alike[K]) int { return cmp.Compare(a.names[0], b.names[0]) })
	return groups
}

// alike is a group of nodes: what they have in common, and their names.
type alike[K any] struct {
	key   K
	names []string
}
