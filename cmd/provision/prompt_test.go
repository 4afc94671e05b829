package main

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/install"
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
	if got[0] != install.ByBMCAddress || got[1] != install.ByBMCAddress || got[2] != identity.KeySerial {
		t.Errorf("identified by %q", got)
	}
}

// The comment of a merge request names these machines, but does not contain their identities (I9).
func TestAPlanInMarkdownNamesMachinesThatAreKnownByTheirBMCAddressAlone(t *testing.T) {
	t.Parallel()
	doubtful := install.PlanNode{
		Node: "node-01", Action: install.ActionInstall, Power: "On", IdentifiedBy: install.ByBMCAddress, BMC: "https://canary-bmc", Facts: identity.Facts{Serial: "canary-serial"},
	}
	off := doubtful
	off.Node, off.Power = "node-02", "Off"
	got := markdownOf(t, install.Plan{Cluster: "x", Nodes: []install.PlanNode{doubtful, off}})
	want := "\n**" + checkThatTheyAreYours(1) + "** (`provision bmc info` shows what they are)\n\n- **node-01**\n"
	if !strings.HasSuffix(got, want) || strings.Contains(got, "canary") {
		t.Errorf("got:\n%s\nwant at its end:\n%s", got, want)
	}
}

// A plan shows the former name of a machine. If the machine is to be power cycled, this is beside
// its name. If the machine is left alone, it is before the reason.
func TestAPlanSaysWhatAMachineWasCalled(t *testing.T) {
	t.Parallel()
	held := install.PlanNode{Node: "crane-01", Action: install.ActionHold, Was: "prod/node-01", Cause: install.CauseConfigured, Reason: "was prod/node-01; run r installed it", Hint: "name it"}
	if got := markdownOf(t, install.Plan{Cluster: "x", Nodes: []install.PlanNode{held}}); !strings.Contains(got, "| was prod/node-01; already configured |") {
		t.Errorf("markdown:\n%s", got)
	}
	installed := install.PlanNode{Node: "crane-02", Action: install.ActionInstall, Was: "prod/node-02"}
	cycled, _ := (&session{}).affected(install.Plan{Nodes: []install.PlanNode{held, installed}})
	if got := strings.Join(cycled, ", "); got != "crane-02 (was prod/node-02)" {
		t.Errorf("these would be power cycled: %s", got)
	}
}

func TestNodesInMaintenanceCountAsInstallations(t *testing.T) {
	t.Parallel()
	plan := install.Plan{Nodes: []install.PlanNode{{Action: install.ActionConfigure}, {Action: install.ActionConfigure}, {Action: install.ActionResume}}}
	var out strings.Builder
	if err := (&app{out: &out}).planTable(plan); err != nil {
		t.Fatal(err)
	}
	if got := out.String() + markdownOf(t, plan); !strings.Contains(got, "2 to install, 1 to resume") || !strings.Contains(got, "3 nodes install") {
		t.Errorf("want 2 to install and 1 to resume, which are 3 installations:\n%s", got)
	}
}
