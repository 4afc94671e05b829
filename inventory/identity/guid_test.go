package identity_test

import (
	"testing"

	"github.com/talos-provision/provision/inventory/identity"
)

func TestAGUIDIdentifiesButContradictsOnlyAnotherGUID(t *testing.T) {
	const a, b, c = "7a1e0000-0000-4000-8000-0cc47a00000a", "7a1e0000-0000-4000-8000-0cc47a00000b", "7a1e0000-0000-4000-8000-0cc47a00000c"
	type facts = identity.Facts
	index := identity.NewIndex([]identity.Candidate{
		{Name: "twin-a", Facts: []facts{{Serial: "TWINS", GUID: a}}},
		{Name: "twin-b", Facts: []facts{{Serial: "TWINS", GUID: b}}},
		{Name: "single", Facts: []facts{{Serial: "SINGLE", GUID: c}}},
		{Name: "listed", Facts: []facts{{Serial: "LISTED", UUID: "7a1e0000-0000-4000-8000-0cc47a00000d"}}},
	})
	const other = "7a1e0000-0000-4000-8000-0cc47a0000ff"
	for _, tc := range []struct {
		seen facts
		want string
	}{
		{facts{Serial: "TWINS", UUID: b}, "twin-b"},
		{facts{Serial: "TWINS", UUID: other}, ""},
		{facts{Serial: "SINGLE", UUID: other}, "single"},
		{facts{Serial: "LISTED", GUID: other}, "listed"},
		{facts{Serial: "SINGLE", GUID: other}, ""},
		{facts{Serial: "SINGLE", UUID: a}, ""},
	} {
		if got := index.Match(tc.seen); got.Name != tc.want {
			t.Errorf("%+v: %+v, want %q", tc.seen, got, tc.want)
		}
	}
}
