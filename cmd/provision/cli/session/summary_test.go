package session

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory"
)

func TestNamesAreFoldedIntoAHostlist(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		want  string
		names []string
	}{
		{"", nil},
		{"a", []string{"a", "a"}},
		{"node-01", []string{"node-01"}},
		{"node-[01-03,09]", []string{"node-09", "node-02", "node-01", "node-03"}},
		{"node-1,node-[01-02]", []string{"node-01", "node-02", "node-1"}},
		{"node-[9-10,100]", []string{"node-9", "node-100", "node-10"}},
		{"node-9,node-[08-11]", []string{"node-9", "node-10", "node-08", "node-09", "node-11"}}, // 09 is not 9
		{"db,rack1-n[2-3].site", []string{"rack1-n2.site", "db", "rack1-n3.site"}},
		{"n-12345678901", []string{"n-12345678901"}},
		{"rack1-n[1-2],rack2-n1", []string{"rack1-n1", "rack1-n2", "rack2-n1"}},
	} {
		if got := FoldNames(tc.names); got != tc.want {
			t.Errorf("%v is %q, want %q", tc.names, got, tc.want)
		}
	}
}

// The printed list can be given to --node, and means the same nodes.
func TestAFoldedHostlistMeansTheSameNodes(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2)) //nolint:gosec // the same names every time
	for range 300 {
		var names []string
		for range 1 + random.IntN(40) {
			forms := []string{"node-%d", "node-%02d", "n%d-rack", "r%03dx2", "db"}
			name := forms[random.IntN(len(forms))]
			if name != "db" {
				name = fmt.Sprintf(name, random.IntN(30))
			}
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		folded := FoldNames(names)
		got, err := inventory.ParseHostlist(folded)
		if err != nil {
			t.Fatalf("%q of %v: %v", folded, names, err)
		}
		slices.Sort(got)
		slices.Sort(names)
		if diff := cmp.Diff(names, got); diff != "" {
			t.Fatalf("%q means other names (-want +got):\n%s", folded, diff)
		}
	}
}
