package release_test

import (
	"testing"

	"github.com/talos-provision/provision/inventory/release"
)

func TestAVersionHasThreeNumbersAndMayHaveTwoSuffixes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]release.Version{
		"v1.14.1":                            {Major: 1, Minor: 14, Patch: 1},
		"1.36.3+vendor.1":                    {Major: 1, Minor: 36, Patch: 3},
		"v1.15.0-alpha.1-12-g0123abcd-dirty": {Major: 1, Minor: 15, Pre: "alpha.1-12-g0123abcd-dirty"},
	} {
		if got, valid := release.Parse(text); !valid || got != want {
			t.Errorf("%s: got %+v, %t", text, got, valid)
		}
	}
	for _, text := range []string{"", "v1.14", "1.14.1.1", "latest", "v1.14.1 ", "vv1.14.1", "v1.014.1", "v1.1234567.0", "v1.14.1-"} {
		if got, valid := release.Parse(text); valid {
			t.Errorf("%q is read as %+v", text, got)
		}
	}
}
