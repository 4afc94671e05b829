package identity

import "slices"

// mostSharing is how many candidates may share a value that Sharing uses. Thousands of nodes may
// have an unknown placeholder, or the MAC of the link to the BMC.
const mostSharing = 64

// Sharing returns the positions of the candidates that have a value in common with a machine. Only
// these need a Compare.
func (x *Index) Sharing(observed Facts) []int {
	x.mu.RLock()
	defer x.mu.RUnlock()
	var found []int
	for _, c := range claims(observed) {
		owners := x.owners[c.token]
		if len(owners) > mostSharing {
			continue
		}
		for _, o := range owners {
			found = append(found, int(o.candidate))
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}
