package identity_test

import (
	"testing"

	"github.com/talos-provision/provision/inventory/identity"
)

func TestI5ANodeIDOnlyCountsWhereNeitherSideHasAHardwareIdentity(t *testing.T) {
	t.Parallel()
	type facts = identity.Facts
	id := facts{NodeID: "abc"}
	for name, tc := range map[string]struct {
		known    []facts
		observed facts
		key      identity.Key
		same     bool
	}{
		"the same ID":              {[]facts{id}, id, identity.KeyNodeID, true},
		"beside a placeholder":     {[]facts{id}, facts{NodeID: "abc", Serial: "Not Specified"}, identity.KeyNodeID, true},
		"another ID":               {[]facts{id}, facts{NodeID: "abC"}, identity.KeyNodeID, false},
		"no ID":                    {[]facts{id}, facts{}, "", false},
		"a serial with that text":  {[]facts{id}, facts{Serial: "abc"}, "", false},
		"the machine has hardware": {[]facts{id}, facts{NodeID: "abc", Serial: "S1"}, "", false},
		"the node has hardware":    {[]facts{{NodeID: "abc", Serial: "S1"}}, id, "", false},
		"a BMC knows its hardware": {[]facts{id, {Serial: "S1"}}, id, "", false},
		"the hardware differs":     {[]facts{{NodeID: "abc", Serial: "S1"}}, facts{NodeID: "abc", Serial: "S2"}, identity.KeySerial, false},
		"the hardware is the same": {[]facts{{NodeID: "abc", Serial: "S1"}}, facts{NodeID: "xyz", Serial: "S1"}, identity.KeySerial, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if key, same, why := identity.Compare(tc.known, tc.observed); key != tc.key || same != tc.same {
				t.Errorf("Compare: %q, %t (%s), want %q, %t", key, same, why, tc.key, tc.same)
			}
			verdict := identity.NewIndex([]identity.Candidate{{Name: "n", Facts: tc.known}}).Match(tc.observed)
			if (verdict.Outcome == identity.Match) != tc.same {
				t.Errorf("Match: %+v, want a match: %t", verdict, tc.same)
			}
		})
	}
}

func TestI1ANodeIDOfTwoNodesIdentifiesNeither(t *testing.T) {
	t.Parallel()
	id := []identity.Facts{{NodeID: "abc"}}
	if verdict := identity.NewIndex([]identity.Candidate{{Name: "a", Facts: id}, {Name: "b", Facts: id}}).Match(id[0]); verdict.Outcome != identity.Conflict {
		t.Errorf("%+v, want a conflict", verdict)
	}
}
