package identity_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory/identity"
)

func TestAnIndexWithAReplacedCandidateIsLikeANewOne(t *testing.T) {
	t.Parallel()

	serials := []string{"S4711A", "S4711B", "S4711C"}
	withSerial := func(name, serial string) identity.Candidate {
		return identity.Candidate{Name: name, Facts: []identity.Facts{{Serial: serial}}}
	}

	candidates := []identity.Candidate{withSerial("a", serials[0]), withSerial("b", serials[1])}
	index := identity.NewIndex(candidates)

	for _, replacement := range []string{serials[1], serials[2], serials[0]} {
		candidates[0] = withSerial("a", replacement)
		index.Replace(0, candidates[0])

		fresh := identity.NewIndex(candidates)

		for _, serial := range serials {
			facts := identity.Facts{Serial: serial}
			if diff := cmp.Diff(fresh.Match(facts), index.Match(facts)); diff != "" {
				t.Errorf("a has %s, and %s is asked for (-new +replaced):\n%s", replacement, serial, diff)
			}
		}

		if diff := cmp.Diff(fresh.Collisions(), index.Collisions()); diff != "" {
			t.Errorf("a has %s (-new +replaced):\n%s", replacement, diff)
		}
	}
}
