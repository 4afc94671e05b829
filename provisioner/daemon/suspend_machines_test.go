package daemon

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
)

// inOneChassis leaves the nodes only the serial of their chassis, and an ip in a subnet unless that is empty.
func inOneChassis(g source.Generation, subnet string) source.Generation {
	for i, n := range g.Tree.Nodes {
		g.Tree.Nodes[i] = inventory.Node{Cluster: n.Cluster, Name: n.Name, TalosVersion: n.TalosVersion, Serial: "CHASSIS"}
		if subnet != "" {
			g.Tree.Nodes[i].IP = fmt.Sprint(subnet, i+1)
		}
	}
	return g
}

func TestI11ASuspensionFollowsNodesThatHaveOnlyASerialAndSparesTheirNeighbours(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ before, after string }{
		"same ip":    {"10.0.0.", "10.0.0."},
		"another ip": {"10.0.0.", "10.0.1."},
		"no ip":      {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				shared := func(g source.Generation, subnet string) source.Generation {
					neighbour := inventory.Node{Cluster: "annex", Name: "node-1", Serial: "CHASSIS", IP: "10.9.0.1"}
					g = inOneChassis(g, subnet)
					g.Tree.Nodes = append([]inventory.Node{neighbour}, g.Tree.Nodes...)
					return g
				}
				s := newSite(t, openState(t), shared(versions("g1", good, good), tt.before), done)
				s.suspendNow()
				s.expect("at first", "demo suspend", 0)
				s.restart(shared(renamed(versions("g2", bad, bad)), tt.after))
				s.expect("after the rename", "quay suspend", 0)
				s.resume("quay")
				_, err := s.Suspend(t.Context(), "annex", "audit")
				must(t, err)
				s.expect("after the neighbour was suspended instead", "annex suspend", 1)
			})
		})
	}
}

func TestI22ASuspensionStaysWithItsClusterWhenAnotherTakesItsName(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		beside := func(g source.Generation, name string) source.Generation {
			g.Tree.Nodes = append(g.Tree.Nodes, inventory.Node{Cluster: name, Name: "other", BoardSerial: "OTHER", TalosVersion: good})
			return g
		}
		first := beside(versions("g1", good, good), "annex")
		s := newSite(t, openState(t), first, done)
		_, err := s.registry(first).NoteEtcd("demo")
		must(t, err)
		s.suspendNow()
		s.restart(beside(renamed(versions("g2", good, good)), "demo"))
		s.expect("after the cutover", "quay suspend", 0)
		s.resume("demo")
		s.expect("after the other cluster was resumed", "quay suspend", 0)
	})
}
