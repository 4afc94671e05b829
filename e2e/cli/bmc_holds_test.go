package cli_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
)

// holdNode runs `provision hold` for a node of the cluster demo.
func holdNode(t *testing.T, f *fleet.Fleet, node, reason string) {
	t.Helper()
	if r := provision(t, "hold", node, "--cluster", "demo", "--reason", reason, "--config", f.ConfigFile()); r.status != exitDone {
		t.Fatalf("hold: status %d\n%s", r.status, r.err)
	}
}

// powerStates returns the power state of each machine in a fleet.
func powerStates(f *fleet.Fleet) []string {
	states := make([]string, 0, len(f.Machines()))
	for _, m := range f.Machines() {
		states = append(states, m.BMC().PowerState())
	}
	return states
}

// I11: a hold covers the machine and its BMC. Every command that would change the machine through
// the BMC is refused, even with --yes. This applies whether the user gives the name of the node or
// the address of its BMC.
func TestI11BMCCommandsLeaveAHeldMachineAlone(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2, PerChassis: 1})
	held := f.Machines()[0]
	holdNode(t, f, "node-01", "memory is being replaced")
	says := []string{userName() + " holds it", "memory is being replaced", "provision release node-01 --cluster demo"}
	for _, args := range [][]string{
		{"power", "on", "--yes"}, {"power", "cycle", "--yes"}, {"power", "off", "--yes"}, {"boot", "pxe"}, {"boot", "clear", "--yes"},
		{"media", "insert", "http://192.0.2.1/talos.iso"},
	} {
		provision(t, onFleet(f, "node-01", args...)...).says(t, exitRefused, says...)
	}
	for _, args := range [][]string{{"power", "on", "--yes"}, {"boot", "pxe", "--yes"}} {
		provision(t, append(adHoc(f, held, args...), "--config", f.ConfigFile())...).says(t, exitRefused, says...)
	}
	untouched(t, held)
	if got := held.BMC().Override().Enabled + held.BMC().Media(); got != "Disabled" {
		t.Errorf("the boot override or the medium of the held machine was changed: %s", got)
	}
	provision(t, onFleet(f, "", "power", "on", "--yes")...).says(t, exitRefused, says...)
	if diff := cmp.Diff([]string{"Off", "On"}, powerStates(f)); diff != "" {
		t.Errorf("power states after a command for both machines (-want +got):\n%s", diff)
	}
	move(t, f, "demo/node-01.yaml", "demo/crane-01.yaml")
	provision(t, onFleet(f, "crane-01", "power", "on", "--yes")...).says(t, exitRefused, "as demo/node-01", "provision release crane-01 --cluster demo")
	noSessions(t, f)
}

// I11: a user who is told that a machine is held may still confirm the change.
func TestI11APersonIsAskedAboutAHeldMachine(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2, PerChassis: 1})
	holdNode(t, f, "node-01", "memory is being replaced")
	at := func(answer string, args ...string) result {
		t.Helper()
		return provisionAt(t, strings.NewReader(answer), true, onFleet(f, "", args...)...)
	}
	at("no\n", "boot", "pxe").says(t, exitRefused, "This machine", "boot once by pxe", "HELD: "+userName()+" holds it", "memory is being replaced")
	if got := f.Machines()[1].BMC().Override().Enabled; got != "Disabled" {
		t.Errorf("after the answer no, the boot override of node-02 is %s", got)
	}
	at("yes\n", "power", "on").says(t, exitDone, "These 2 machines will be POWERED ON", "HELD: ")
	if diff := cmp.Diff([]string{"On", "On"}, powerStates(f)); diff != "" {
		t.Errorf("power states (-want +got):\n%s", diff)
	}
}

// I11: if a daemon has the state open, the BMC commands ask the daemon for the holds.
func TestI11BMCCommandsHeedTheHoldsOfADaemon(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2})
	startDaemon(t, f)
	holdNode(t, f, "node-01", "memory is being replaced")
	provision(t, onFleet(f, "", "power", "on", "--yes")...).says(t, exitRefused, "memory is being replaced", "provision release node-01 --cluster demo")
	provision(t, append(adHoc(f, f.Machines()[0], "power", "on", "--yes"), "--config", f.ConfigFile())...).says(t, exitRefused, "memory is being replaced")
	if diff := cmp.Diff([]string{"Off", "On"}, powerStates(f)); diff != "" {
		t.Errorf("power states (-want +got):\n%s", diff)
	}
}

// A state that is damaged or cannot be reached lifts no hold (I14), but a person who is told so can
// still switch machines on and off.
func TestOnlyAPersonSwitchesMachinesWhileTheStateIsBroken(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2, PerChassis: 1})
	holdNode(t, f, "node-01", "memory is being replaced")
	files, err := filepath.Glob(filepath.Join(folderOf(f), "state", "*"))
	if err != nil || len(files) == 0 {
		t.Fatalf("the files of the state are %v (%v)", files, err)
	}
	for _, file := range files {
		writeFile(t, file, strings.Repeat("not a state\n", 1000))
	}
	nobody := "etcd://" + f.Machines()[1].IP.String() + ":2379"
	for _, args := range [][]string{{"power", "cycle", "--yes"}, {"boot", "pxe"}} {
		provision(t, onFleet(f, "", args...)...).says(t, exitRefused, "on hold", "without --yes")
	}
	provisionAt(t, strings.NewReader("no\n"), true, onFleet(f, "", "boot", "pxe")...).says(t, exitRefused, "MAY BE HELD")
	untouched(t, f.Machines()...)
	for _, args := range [][]string{onFleet(f, "node-01", "power", "on"), onFleet(f, "node-02", "power", "on", "--state", nobody)} {
		provisionAt(t, strings.NewReader("yes\n"), true, args...).says(t, exitDone, "MAY BE HELD")
	}
	if diff := cmp.Diff([]string{"On", "On"}, powerStates(f)); diff != "" {
		t.Errorf("power states (-want +got):\n%s", diff)
	}
}
