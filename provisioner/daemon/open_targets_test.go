package daemon

import (
	"encoding/json"
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
)

func TestI11AnUnfinishedJobOnlyContinuesOnItsMachine(t *testing.T) {
	t.Parallel()
	node := func(serial, ip, bmc string) inventory.Node {
		n := inventory.Node{Cluster: "prod", Name: "node-02"}
		n.Serial, n.IP, n.BMC.Address = serial, ip, bmc
		return n
	}
	first := node("S4711", "10.0.0.2", "https://10.9.0.2")
	for name, tt := range map[string]struct {
		before, now inventory.Node
		want        bool
	}{
		"unchanged":                    {first, first, true},
		"a corrected ip":               {first, node("S4711", "10.0.0.9", "https://10.9.0.2"), true},
		"another server":               {first, node("S0815", "10.0.0.3", "https://10.9.0.3"), false},
		"a replacement in its place":   {first, node("S0815", "10.0.0.2", "https://10.9.0.2"), false},
		"another board of its chassis": {first, node("S4711", "10.0.0.3", "https://10.9.0.3"), false},
		"unchanged, without a BMC":     {node("S4711", "10.0.0.2", ""), node("S4711", "10.0.0.2", ""), true},
		"another one without a BMC":    {node("S4711", "10.0.0.2", ""), node("S0815", "10.0.0.3", ""), false},
		"it had no file":               {inventory.Node{}, first, false},
	} {
		ordered := machines.New(nil, nil).Find(tt.before, identity.Facts{}).Machine
		if got := isMachine(tt.now, ordered); got != tt.want {
			t.Errorf("%s: the job continues: %t, want %t", name, got, tt.want)
		}
	}
}

func TestOnlyARemovalContinuesWithoutItsNodeFile(t *testing.T) {
	t.Parallel()
	renamed := inventory.Node{Cluster: "prod", Name: "crane", Serial: "S4711", IP: "10.0.0.2"}
	other := inventory.Node{Cluster: "prod", Name: "node-03", Serial: "S0815", IP: "10.0.0.3"}
	before := renamed
	before.Name = "node-02"
	machine, err := json.Marshal(machines.New(nil, nil).Find(before, identity.Facts{}).Machine)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		kind      rollout.Software
		left      inventory.Node
		continues bool
	}{
		{rollout.SoftwareRemoval, other, true},
		{rollout.SoftwareRemoval, renamed, false},
		{rollout.SoftwareWipe, other, false},
		{rollout.SoftwareWipe, renamed, false},
		{rollout.SoftwareWipe, before, true},
	} {
		job := record.OpenJob{Kind: string(tt.kind), Nodes: "node-02", Targets: []record.Target{{Node: "node-02", Machine: machine}}}
		if err := refuseOtherMachine("prod", job, []inventory.Node{tt.left}); (err == nil) != tt.continues {
			t.Errorf("a %s with only %s in the inventory: %v", tt.kind, tt.left.Name, err)
		}
	}
}
