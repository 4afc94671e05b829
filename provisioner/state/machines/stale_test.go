package machines_test

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// withStale returns the state of known, in which board1 has missed a restore.
func withStale(t *testing.T) *store.Store {
	t.Helper()
	s, _ := known(t)
	member, err := machines.NewStale(s, node("n1", "10.0.0.1"), "r1", time.Now())
	noError(t, err)
	_, err = s.UpdateCluster("c1", func(c *record.Cluster) { c.AddStale(member) })
	noError(t, err)
	return s
}

func findNow(t *testing.T, s *store.Store, n inventory.Node, reported identity.Facts) machines.Found {
	t.Helper()
	k, err := machines.Load(s)
	noError(t, err)
	return k.Find(n, reported)
}

func TestI11StaleEtcdDataFollowsTheMachine(t *testing.T) {
	t.Parallel()
	s, moved := withStale(t), node("crane", "10.0.0.7")
	moved.Cluster = "other"
	for name, tt := range map[string]struct {
		node     inventory.Node
		reported identity.Facts
		stale    bool
	}{
		"renamed, with a silent BMC":  {node("crane", "10.0.0.1"), nobody, true},
		"another cluster and address": {moved, board1, true},
		"a new mainboard":             {node("n1", "10.0.0.1"), board9, true},
		"its BMC without a node":      {node("", "10.0.0.1"), board1, true},
		"its neighbour with its name": {node("n1", "10.0.0.2"), board2, false},
	} {
		if f := findNow(t, s, tt.node, tt.reported); (f.Stale != nil) != tt.stale {
			t.Errorf("%s: stale is %+v", name, f.Stale)
		}
	}
}

func TestOnlyAWipeEndsStaleEtcdData(t *testing.T) {
	t.Parallel()
	s, n := withStale(t), node("n1", "10.0.0.1")
	noError(t, machines.Hold(s, n, store.Hold{Reason: "fan"}))
	_, err := machines.Release(s, n)
	noError(t, err)
	noError(t, machines.Removed(s, n, store.Event{Run: "dead", Time: time.Now()}, false))
	if findNow(t, s, n, board1).Stale == nil {
		t.Error("a release or a removal without a wipe has ended it")
	}
	noError(t, machines.Removed(s, n, store.Event{Run: "wipe", Time: time.Now()}, true))
	if stale := findNow(t, s, n, board1).Stale; stale != nil {
		t.Errorf("after a wipe: %+v", stale)
	}
}

func TestTheWipeOfAReplacementKeepsTheOldMachineStale(t *testing.T) {
	t.Parallel()
	s, n := withStale(t), node("n1", "10.0.0.1")
	replacement := findNow(t, s, n, board9)
	noError(t, replacement.AdoptStale(s))
	noError(t, s.SaveMachines(replacement.Adopt(board9, time.Now())))
	if findNow(t, s, node("n1", "10.0.0.9"), board9).Stale == nil {
		t.Error("the replacement may have the old disks, and is not stale before its wipe")
	}
	noError(t, replacement.EndStale(s))
	if own, old := findNow(t, s, n, board9).Stale, findNow(t, s, node("spare", "10.0.0.7"), board1).Stale; own != nil || old == nil {
		t.Errorf("the replacement has %+v, and the old machine %+v", own, old)
	}
}
