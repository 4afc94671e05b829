package cli_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
)

// addressOnly returns a fleet of three machines. The files of the first two give no serial. The
// first and the third are switched on, so somebody may be using them.
func addressOnly(t *testing.T) *fleet.Fleet {
	t.Helper()
	f := startFleet(t, fleet.Config{Nodes: 3, PerChassis: 1})
	for _, m := range f.Machines()[:2] {
		edit(t, f, "nodes/demo/"+m.Name+".yaml", "serial: "+m.Hardware.Serial, "")
	}
	for _, m := range []*fleet.Machine{f.Machines()[0], f.Machines()[2]} {
		if err := m.PowerOn(t.Context(), redfishtest.Boot{}); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

// One wrong digit in bmc.address leads to the server of somebody else. The program therefore shows
// the machines that are on and known by this address alone, so that a person can recognise them.
func TestAPersonSeesWhichMachinesAreKnownByTheirBMCAddressAlone(t *testing.T) {
	t.Parallel()
	f := addressOnly(t)
	m := f.Machines()[0]
	r := provisionAt(t, strings.NewReader("no\n"), true, "--config", f.ConfigFile(), "--cluster", "demo", "--no-tui")
	r.says(t, exitRefused, "These 3 machines will be POWER CYCLED",
		"This machine is powered on", "it is yours:\n"+
			"  node-01: BMC "+m.BMC().URL()+", Supermicro Quad-Node Emulator, serial "+m.Hardware.Serial+"\nContinue? Type yes: ")
	if strings.Count(r.err, "Type yes") != 1 {
		t.Errorf("the program asks more than once:\n%s", r.err)
	}
	nodes := planned(t, f, "demo")
	got := []identity.Key{nodes["node-01"].IdentifiedBy, nodes["node-02"].IdentifiedBy, nodes["node-03"].IdentifiedBy}
	if got[0] != api.ByBMCAddress || got[1] != api.ByBMCAddress || got[2] != identity.KeySerial {
		t.Errorf("identified by %q", got)
	}
}
