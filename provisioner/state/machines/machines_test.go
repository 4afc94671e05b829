package machines_test

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// These are the boards of one chassis, and a single machine.
var (
	board1 = identity.Facts{Serial: "CHASSIS", BoardSerial: "ZM1", UUID: "7a1e0000-0000-4000-8000-000000000001", MACs: []string{"0c:c4:7a:00:00:01"}}
	board2 = identity.Facts{Serial: "CHASSIS", BoardSerial: "ZM2", UUID: "7a1e0000-0000-4000-8000-000000000002", MACs: []string{"0c:c4:7a:00:00:02"}}
	board9 = identity.Facts{Serial: "CHASSIS", BoardSerial: "ZM9", UUID: "7a1e0000-0000-4000-8000-000000000009", MACs: []string{"0c:c4:7a:00:00:09"}}
	nobody = identity.Facts{}
)

func node(name, bmc string) inventory.Node {
	n := inventory.Node{Cluster: "lab", Name: name, File: "lab/" + name + ".yaml"}
	if bmc != "" {
		n.BMC.Address = "https://" + bmc
	}
	return n
}

func open(t *testing.T) *store.Store {
	t.Helper()
	s, err := store.Open(filepath.Join(t.TempDir(), "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// known returns a state with two installed machines, behind 10.0.0.1 and 10.0.0.2.
func known(t *testing.T) (*store.Store, *machines.Known) {
	t.Helper()
	s := open(t)
	for i, m := range []store.Machine{{ID: "m1", Node: "n1", Facts: board1}, {ID: "m2", Node: "n2", Facts: board2}} {
		m.Cluster, m.ConfiguredBy, m.LastPowerOn = "lab", "run-"+m.ID, time.Unix(int64(1000*(i+1)), 0)
		m.BMC = node("", "10.0.0."+string(rune('1'+i))).BMC.Key()
		if err := s.SaveMachines(m); err != nil {
			t.Fatal(err)
		}
	}
	k, err := machines.Load(s)
	if err != nil {
		t.Fatal(err)
	}
	return s, k
}

// I11: this tests every line of the table under "Protection follows the machine" in docs/reference/safety.md.
func TestI11WhatProtectsAMachineFollowsIt(t *testing.T) {
	t.Parallel()
	withSerial := node("n7", "10.0.0.7")
	withSerial.BoardSerial = "ZM2"
	_, k := known(t)
	for _, test := range []struct {
		what      string
		node      inventory.Node
		reported  identity.Facts
		id, was   string // id is "" for a machine that the state does not know
		installed string
		doubt     bool
	}{
		{"the same as ever", node("n1", "10.0.0.1"), board1, "m1", "", "run-m1", false},
		{"renamed", node("crane", "10.0.0.1"), board1, "m1", "lab/n1", "run-m1", false},
		{"renamed, and its BMC is silent", node("crane", "10.0.0.1"), nobody, "m1", "lab/n1", "run-m1", false},
		{"another BMC address", node("n1", "10.0.0.7"), board1, "m1", "", "run-m1", false},
		{"moved to the slot of another", node("n1", "10.0.0.2"), board1, "m1", "", "run-m1", false},
		{"two files were swapped", node("n1", "10.0.0.2"), board2, "m2", "lab/n2", "run-m2", false},
		{"another board behind its BMC", node("n1", "10.0.0.1"), board9, "", "", "run-m1", true},
		{"another board in the chassis, with a BMC of its own", node("n9", "10.0.0.9"), board9, "", "", "", false},
		{"known by the serial in its file", withSerial, nobody, "m2", "lab/n2", "run-m2", false},
		{"new", node("n8", "10.0.0.8"), nobody, "", "", "", false},
	} {
		f := k.Find(test.node, test.reported)
		id := f.ID
		if f.New {
			id = ""
		}
		if id != test.id || f.Was() != test.was || f.Installed() != test.installed || (f.Doubt() != "") != test.doubt {
			t.Errorf("%s: machine %q, was %q, installed by %q, doubt %q", test.what, id, f.Was(), f.Installed(), f.Doubt())
		}
	}
}

// I11: a node that takes a machine which may be another one also takes over its protection. It is
// the one behind this BMC from then on.
func TestI11AReplacedBoardTakesItsPlaceWithItsProtection(t *testing.T) {
	t.Parallel()
	s, k := known(t)
	taken := k.Find(node("n1", "10.0.0.1"), board9).Adopt(board9, time.Now())
	if err := s.SaveMachines(taken); err != nil {
		t.Fatal(err)
	}
	k, err := machines.Load(s)
	if err != nil {
		t.Fatal(err)
	}
	if f := k.Find(node("n1", "10.0.0.1"), nobody); f.ID != taken.ID || f.Installed() != "run-m1" || f.Doubt() != "" {
		t.Errorf("behind the BMC is %+v", f)
	}
	if f := k.Find(node("spare", "10.0.0.5"), board1); f.ID != "m1" || f.Installed() != "run-m1" {
		t.Errorf("the old board in another place is %+v", f)
	}
}

func TestI11ABoardWithoutABMCIsToldFromItsInstalledNeighbourByCardAndAddress(t *testing.T) {
	t.Parallel()
	s := open(t)
	if err := s.SaveMachines(store.Machine{ID: "m1", Cluster: "lab", Node: "n1", BMC: "10.0.0.1", Facts: board1, ConfiguredBy: "run-m1", Address: "10.1.0.1"}); err != nil {
		t.Fatal(err)
	}
	k, err := machines.Load(s)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		ip        string
		macs      []string
		installed string
	}{
		{"10.1.0.2", board2.MACs, ""},
		{"10.1.0.1", board2.MACs, "run-m1"},
		{"", board2.MACs, "run-m1"},
		{"10.1.0.2", nil, "run-m1"},
		{"10.1.0.2", board1.MACs, "run-m1"},
	} {
		for _, name := range []string{"n1", "n2"} {
			n := node(name, "")
			n.Serial, n.IP, n.MACs = "CHASSIS", test.ip, test.macs
			if got := k.Find(n, nobody).Installed(); got != test.installed {
				t.Errorf("%s at %q with the cards %v was installed by %q, want %q", name, test.ip, test.macs, got, test.installed)
			}
		}
	}
}

// I11: a run continues with the machines that it began with, even if other machines have their
// names now.
func TestI11MachinesAreFoundByTheNamesThatTheyHad(t *testing.T) {
	t.Parallel()
	_, k := known(t)
	nodes := []inventory.Node{
		node("crane", "10.0.0.1"), // was n1
		node("n1", "10.0.0.8"),    // a new machine with the old name
		node("n9", "10.0.0.9"),    // new
		node("n2", "10.0.0.2"),
	}
	got := make([]string, 0, 2)
	for was, n := range k.Named(nodes, "lab", []string{"lab/n1", "lab/n9", "lab/gone"}) {
		got = append(got, was+" is "+n.Name)
	}
	slices.Sort(got)
	if want := []string{"lab/n1 is crane", "lab/n9 is n9"}; !slices.Equal(got, want) {
		t.Errorf("found %q, want %q", got, want)
	}
	if other := k.Named(nodes, "depot", []string{"lab/n1"}); len(other) != 0 {
		t.Errorf("another cluster has %v", other)
	}
}

// I7, I11: a power cycle that is not part of an installation counts too, whatever the node is
// called.
func TestI7APowerOnIsNotedForTheMachine(t *testing.T) {
	t.Parallel()
	s, _ := known(t)
	now := time.Now().UTC()
	powered, err := machines.At(s, node("n1", "10.0.0.1"))
	if err != nil {
		t.Fatal(err)
	}
	if err := powered.NotePowerOn(s, identity.Facts{}, now); err != nil {
		t.Fatal(err)
	}
	f, err := machines.At(s, node("crane", "10.0.0.1"))
	if err != nil || !f.PoweredOn().Equal(now) {
		t.Errorf("powered on %v, error %v", f.PoweredOn(), err)
	}
}

// I11: a hold applies to the machine and to its BMC, whichever machine is behind it.
func TestI11AHoldIsOfTheMachineAndItsBMC(t *testing.T) {
	t.Parallel()
	s, _ := known(t)
	if err := machines.Hold(s, node("n1", "10.0.0.1"), store.Hold{Reason: "fan", By: "ops"}); err != nil {
		t.Fatal(err)
	}
	k, err := machines.Load(s)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		what     string
		node     inventory.Node
		reported identity.Facts
		held     bool
	}{
		{"under another name", node("crane", "10.0.0.1"), board1, true},
		{"behind another BMC", node("n1", "10.0.0.7"), board1, true},
		{"another machine behind its BMC", node("n2", "10.0.0.1"), board2, true},
		{"another machine with its name", node("n1", "10.0.0.2"), board2, false},
	} {
		if f := k.Find(test.node, test.reported); (f.Hold != nil) != test.held {
			t.Errorf("%s: hold %+v, want one: %v", test.what, f.Hold, test.held)
		}
	}
	if released, err := machines.Release(s, node("crane", "10.0.0.1")); err != nil || !released {
		t.Errorf("released %v, error %v", released, err)
	}
	if holds, err := s.Holds(); err != nil || len(holds) != 0 {
		t.Errorf("%d holds are left, error %v", len(holds), err)
	}
}

// In a state of schema 3, a hold contains only the node's name.
func TestAHoldOfAnOlderStateIsRenamedAndReleased(t *testing.T) {
	t.Parallel()
	s := open(t)
	if err := s.SetHold(store.Hold{Cluster: "lab", Node: "n1", Reason: "fan"}); err != nil {
		t.Fatal(err)
	}
	f, err := machines.At(s, node("n1", "10.0.0.1"))
	if err != nil || f.Hold == nil {
		t.Fatalf("hold %+v, error %v", f.Hold, err)
	}
	if err := machines.Hold(s, node("n1", "10.0.0.1"), *f.Hold); err != nil {
		t.Fatal(err)
	}
	if holds, err := s.Holds(); err != nil || len(holds) != 1 || holds[0].Machine == "" {
		t.Errorf("holds %+v, error %v", holds, err)
	}
	// Its file has been removed, and only the name is known.
	if released, err := machines.Release(s, inventory.Node{Cluster: "lab", Name: "n1"}); err != nil || !released {
		t.Errorf("released %v, error %v", released, err)
	}
}

// If the files of several boards contain only the shared serial of their chassis, a hold of one
// must not apply to the others.
func TestAHoldOfABoardIsNotThatOfItsNeighbours(t *testing.T) {
	t.Parallel()
	s := open(t)
	first, second := node("n1", "10.0.0.1"), node("n2", "10.0.0.2")
	first.Serial, second.Serial = "CHASSIS", "CHASSIS"
	if err := machines.Hold(s, first, store.Hold{Reason: "fan"}); err != nil {
		t.Fatal(err)
	}
	k, err := machines.Load(s)
	if err != nil {
		t.Fatal(err)
	}
	for _, reported := range []identity.Facts{nobody, board2} {
		if f := k.Find(second, reported); f.Hold != nil {
			t.Errorf("the neighbour is held: %+v", f.Hold)
		}
	}
	if released, err := machines.Release(s, second); released || err != nil {
		t.Errorf("released %v, error %v", released, err)
	}
}

func TestI11ARemovalEndsWhatAFormerBoardPassesOnBehindItsBMC(t *testing.T) {
	t.Parallel()
	newServer := identity.Facts{Serial: "NEW", BoardSerial: "ZM77"}
	for name, bmc := range map[string]string{"with its file": "10.0.0.1", "without its file": ""} {
		s, k := known(t)
		first := k.Find(node("n1", "10.0.0.1"), board1).Adopt(board1, time.Now().Add(-time.Hour))
		repaired := node("n1", bmc)
		repaired.BoardSerial = board9.BoardSerial
		event := store.Event{Time: time.Now(), Run: "removal", Cluster: "lab", Node: "n1"}
		err := errors.Join(
			s.SaveMachines(first),
			machines.Removed(s, repaired, event, true),
			machines.RemovePredecessors(s, []inventory.Node{node("n2", "10.0.0.2")}, event),
		)
		if err != nil {
			t.Fatal(err)
		}
		if k, err = machines.Load(s); err != nil {
			t.Fatal(err)
		}

		if f := k.Find(node("n1", "10.0.0.1"), newServer); f.Installed() != "" || !k.WasRemoved("lab", "n1") {
			t.Errorf("%s: the new server is %+v", name, f)
		}
		if f := k.Find(node("spare", "10.0.0.5"), board1); f.Installed() != "run-m1" {
			t.Errorf("%s: the first board has lost its protection: %+v", name, f)
		}
	}
}
