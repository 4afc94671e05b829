package machines_test

import (
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// I11: a held machine is found by its BMC, its board and its name. Its hold must not
// match the other boards of its chassis.
func TestI11AHoldIsFoundOnlyOnItsOwnMachine(t *testing.T) {
	t.Parallel()
	board := func(serial string) identity.Facts { return identity.Facts{Serial: "CHS1", BoardSerial: serial} }
	at := func(cluster, name, address string) inventory.Node {
		return inventory.Node{Cluster: cluster, Name: name, BMC: inventory.BMC{Address: address}}
	}
	known := machines.New(
		[]store.Machine{
			{ID: "m1", Cluster: "c", Node: "worked", Facts: board("BRD1"), BMC: at("", "", "10.0.0.1").BMC.Key()},
			{ID: "m2", Cluster: "c", Node: "free", Facts: board("BRD2")},
			{ID: "m3", Cluster: "c", Node: "new", BMC: at("", "", "10.0.0.3").BMC.Key()},
			{ID: store.Hold{Cluster: "c", Node: "named"}.MachineID(), Cluster: "c", Node: "named"},
		},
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
