package identity

import (
	"cmp"
	"slices"
	"sync"
)

// Index decides which candidate a machine is. It is safe for concurrent use.
type Index struct {
	mu         sync.RWMutex
	candidates []candidate
	owners     map[string][]owner
}

// candidate has the normalised values of one node.
type candidate struct {
	name    string
	claims  []claim
	boards  []board
	uuids   []claim
	serials []claim  // of system and board, without those that are known to be of the chassis
	bare    []string // MACs from sources that reported nothing else
}

// owner is a candidate with a token, and the rank that the token has there.
type owner struct {
	candidate int32
	rank      rank
}

// NewIndex makes an index of the candidates. Their names should be unique. The order of the
// candidates and of their facts does not matter.
func NewIndex(candidates []Candidate) *Index {
	x := &Index{
		candidates: make([]candidate, len(candidates)),
		owners:     make(map[string][]owner, len(candidates)),
	}
	for i, c := range candidates {
		x.Replace(i, c)
	}
	return x
}

// Replace puts another candidate at a position. With thousands of them, that is much cheaper than a new index.
func (x *Index) Replace(i int, c Candidate) {
	k := know(c.Name, c.Facts)
	position := int32(i) //nolint:gosec // no fleet has that many nodes

	x.mu.Lock()
	defer x.mu.Unlock()

	for _, claim := range x.candidates[i].claims {
		x.owners[claim.token] = slices.DeleteFunc(x.owners[claim.token], func(o owner) bool { return o.candidate == position })
	}

	x.candidates[i] = k
	for _, claim := range k.claims {
		owners := x.owners[claim.token]
		at, _ := slices.BinarySearchFunc(owners, position, func(o owner, p int32) int { return cmp.Compare(o.candidate, p) })
		x.owners[claim.token] = slices.Insert(owners, at, owner{candidate: position, rank: claim.rank})
	}
}

// know normalises what several sources report about one machine.
func know(name string, facts []Facts) candidate {
	k := candidate{name: name}
	chassis := map[string]bool{} // serials that a source calls chassis serial, and nothing else
	for _, f := range facts {
		told := claims(f)
		bare := !slices.ContainsFunc(told, func(c claim) bool { return c.rank != rankMAC })
		for _, c := range told {
			k.claims = append(k.claims, c)
			if c.rank == rankChassis {
				chassis[c.token] = true
			}
			if c.rank == rankUUID {
				k.uuids = append(k.uuids, c)
			}
			if bare {
				k.bare = append(k.bare, c.token)
			}
		}
		if b, ok := parseBoard(f.BoardSerial); ok {
			k.boards = append(k.boards, b)
		}
	}
	if slices.ContainsFunc(k.claims, func(c claim) bool { return !c.isNodeID() }) { // one source knows the hardware
		k.claims = slices.DeleteFunc(k.claims, claim.isNodeID)
	}
	k.claims = strongest(k.claims)
	slices.SortFunc(k.uuids, func(a, b claim) int { return cmp.Or(cmp.Compare(a.token, b.token), cmp.Compare(a.text, b.text)) })
	slices.SortFunc(k.boards, func(a, b board) int { return cmp.Compare(a.principal, b.principal) })
	for _, c := range k.claims {
		switch c.rank {
		case rankBoard, rankSerial:
			if !chassis[c.token] {
				k.serials = append(k.serials, c)
			}
		case rankChassis, rankMAC, rankUUID, rankNodeID:
		}
	}
	return k
}

// rankOf returns the rank of a token for the candidate.
func (c candidate) rankOf(token string) (rank, bool) {
	for _, claim := range c.claims {
		if claim.token == token {
			return claim.rank, true
		}
	}
	return 0, false
}

// knowsBoard reports whether the board serial of the candidate is known, and whether it is the
// same.
func (c candidate) knowsBoard(b board) (known, same bool) {
	return len(c.boards) > 0, slices.ContainsFunc(c.boards, b.same)
}

// names returns the sorted names of candidates without duplicates.
func (x *Index) names(ids []int32) []string {
	names := make([]string, 0, len(ids))
	for _, id := range ids {
		names = append(names, x.candidates[id].name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Collision is a value that several candidates have. It identifies none of them.
type Collision struct {
	Key   Key      `json:"key"`
	Value string   `json:"value"`
	Names []string `json:"names"` // sorted
}

// Collisions returns every value that two or more candidates share. The strongest key comes first.
// It is normal that the boards of a chassis share a serial or chassis serial. A shared board
// serial, UUID or MAC is a mistake, or comes from a broken machine.
func (x *Index) Collisions() []Collision {
	x.mu.RLock()
	defer x.mu.RUnlock()
	var found []Collision
	for token, owners := range x.owners {
		if len(owners) < 2 {
			continue
		}
		ids := make([]int32, 0, len(owners))
		for _, o := range owners {
			ids = append(ids, o.candidate)
		}
		r := sharedRank(owners)
		found = append(found, Collision{Key: r.key(), Value: x.textOf(owners, token), Names: x.names(ids)})
	}
	slices.SortFunc(found, func(a, b Collision) int {
		return cmp.Or(
			cmp.Compare(slices.Index(keys[:], a.Key), slices.Index(keys[:], b.Key)),
			cmp.Compare(a.Value, b.Value),
		)
	})
	return found
}

// sharedRank returns the rank of a shared token. It is a board serial only if two candidates call
// it so. Otherwise the second strongest rank counts.
func sharedRank(owners []owner) rank {
	ranks := make([]rank, 0, len(owners))
	for _, o := range owners {
		ranks = append(ranks, o.rank)
	}
	slices.Sort(ranks)
	return ranks[1]
}

// textOf returns the value as its owners wrote it. It does not depend on their order.
func (x *Index) textOf(owners []owner, token string) string {
	var text string
	for _, o := range owners {
		for _, c := range x.candidates[o.candidate].claims {
			if c.token == token && (text == "" || c.text < text) {
				text = c.text
			}
		}
	}
	return text
}
