package machines_test

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/store"
)

// I11: the holds that another process reports are enough to find a held machine by its BMC, its
// board and its name. They must not match the other boards of its chassis.
func TestI11HoldsThatAreToldAreFound(t *testing.T) {
	t.Parallel()
	board := func(serial string) identity.Facts { return identity.Facts{Serial: "CHS1", BoardSerial: serial} }
	at := func(cluster, name, address string) inventory.Node {
		return inventory.Node{Cluster: cluster, Name: name, BMC: inventory.BMC{Address: address}}
	}
	known := machines.Told(
		[]store.Node{{Cluster: "c", Name: "worked", Machine: "m1", Facts: board("BRD1")}, {Cluster: "c", Name: "free", Machine: "m2", Facts: board("BRD2")}},
		[]store.Hold{
			{Cluster: "c", Node: "worked", Reason: "fans", Machine: "m1", BMC: at("", "", "10.0.0.1").BMC.Key()},
			{Cluster: "c", Node: "new", Reason: "disks", Machine: "m3", BMC: at("", "", "10.0.0.3").BMC.Key()},
			{Cluster: "c", Node: "named", Reason: "cables"},
		})
	for _, tc := range []struct {
		what     string
		node     inventory.Node
		reported identity.Facts
		want     string
	}{
		{"its BMC, without a name", at("", "", "https://10.0.0.1"), board("BRD1"), "fans"},
		{"its board, behind another BMC", at("d", "moved", "10.0.0.9"), board("BRD1"), "fans"},
		{"the BMC of one that no run has worked on", at("", "", "10.0.0.3"), board("BRD3"), "disks"},
		{"a hold that has a name alone", at("c", "named", "10.0.0.4"), board("BRD4"), "cables"},
		{"another board of the chassis", at("c", "free", "10.0.0.2"), board("BRD2"), ""},
		{"a new board of the chassis", at("c", "fifth", "10.0.0.5"), board("BRD5"), ""},
	} {
		got := ""
		if hold := known.Find(tc.node, tc.reported).Hold; hold != nil {
			got = hold.Reason
		}
		if got != tc.want {
			t.Errorf("%s: held for %q, want %q", tc.what, got, tc.want)
		}
	}
}

func TestI14AnInterruptedRemovalIsNotTakenForAFinishedOne(t *testing.T) {
	t.Parallel()
	hold := store.Hold{Cluster: "lab", Node: "n1", Machine: "m1", Removed: true, Since: time.Unix(1000, 0)}
	for name, tt := range map[string]struct {
		record  store.Node
		removed bool
	}{
		"finished":                     {store.Node{Name: "n2", Machine: "m2", State: "Ready"}, true},
		"finished, then not installed": {store.Node{Name: "n1", Machine: "m1", State: "Held", Since: time.Unix(2000, 0)}, true},
		"interrupted":                  {store.Node{Name: "n1", Machine: "m1", State: "Ready", Since: time.Unix(500, 0)}, false},
		"interrupted, only upgraded":   {store.Node{Name: "n1", State: "Upgraded", Since: time.Unix(500, 0)}, false},
	} {
		tt.record.Cluster = "lab"
		found := machines.Told([]store.Node{tt.record}, []store.Hold{hold}).Find(node("n1", ""), nobody)
		if found.Hold == nil || found.Removed.IsZero() == tt.removed {
			t.Errorf("%s: removed at %v, with the hold %v", name, found.Removed, found.Hold)
		}
	}
}
