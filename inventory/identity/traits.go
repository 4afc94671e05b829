package identity

import "slices"

// Trait is a value that can identify a candidate.
type Trait struct {
	Key   Key    `json:"key"`
	Value string `json:"value"`
	// Shared are the other candidates with this value, sorted. A shared value identifies none of
	// them.
	Shared []string `json:"sharedWith,omitempty"`
}

// Traits returns the values of the i-th candidate of the index with the other candidates that share
// them. The strongest key comes first.
func (x *Index) Traits(i int) []Trait {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if i < 0 || i >= len(x.candidates) {
		return nil
	}
	c := x.candidates[i]
	traits := make([]Trait, 0, len(c.claims))
	for _, claim := range c.claims {
		t := Trait{Key: claim.rank.key(), Value: claim.text}
		var others []int32
		for _, o := range x.owners[claim.token] {
			if int(o.candidate) != i {
				others = append(others, o.candidate)
			}
		}
		if len(others) > 0 {
			t.Shared = x.names(others)
		}
		traits = append(traits, t)
	}
	slices.SortStableFunc(traits, func(a, b Trait) int {
		return slices.Index(keys[:], a.Key) - slices.Index(keys[:], b.Key)
	})
	return traits
}
