package install

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
)

// I5: A node is up if the machine that answers shows its UUID and serial. All boards of this model
// have the same MAC on their link to the BMC. Talos shows this MAC on all of them, and only some of
// the BMCs do. It must not make one node look like another.
func TestI5ANodeIsConfirmedThoughItShowsAMACThatAnotherNodesBMCLists(t *testing.T) {
	t.Parallel()
	const link = "b2:41:7e:00:10:01"
	for listed := range 5 {
		t.Run(fmt.Sprintf("%d of 4 BMCs list it", listed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, 1, nodeOf("a", 1), nodeOf("a", 2), nodeOf("a", 3), nodeOf("a", 4))
				for i, m := range l.w.machines {
					m.facts.MACs = append(slices.Clone(m.facts.MACs), link)
					if i < listed {
						m.reports.MACs = m.facts.MACs
					}
				}
				summary, err := l.run(l.open(), l.request("a"))
				if err != nil {
					t.Fatal(err)
				}
				l.close()
				l.check()
				want := []string{"a/node-1", "a/node-2", "a/node-3", "a/node-4"}
				if diff := cmp.Diff(want, names(summary.Done)); diff != "" {
					t.Errorf("confirmed (-want +got):\n%s", diff)
				}
				if ons := l.deeds("", didOn); len(ons) != len(want) {
					t.Errorf("%d power-ons, want one for each node", len(ons))
				}
			})
		})
	}
}
