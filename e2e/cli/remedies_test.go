package cli_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
)

func TestStatusShowsNodesThatWereNotRunAndEachRemedyOnce(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 3})
	config := []string{"--config", f.ConfigFile()}
	if out := provision(t, append(config, "status")...).out; strings.Count(out, notRunYet) != 3 || len(status(t, f)) != 0 {
		t.Errorf("before the first run, JSON has %d nodes, and the table is:\n%s", len(status(t, f)), out)
	}
	put(t, f, "bmc-password", "wrong")
	r := provision(t, append(config, "install", "node-[01-02]", "-y", "-o", "json")...)
	failed := lastEvents(t, r.out)["node-01"]
	if failed.Hint == "" || strings.Contains(failed.Error, "bmc.username") {
		t.Fatalf("the error is %q, and its remedy %q", failed.Error, failed.Hint)
	}
	if out := provision(t, append(config, "status")...).out; strings.Count(out, failed.Hint) != 1 || strings.Count(out, notRunYet) != 1 {
		t.Errorf("want the remedy once, and one node that was not run:\n%s", out)
	}
	if out := provision(t, append(config, "status", "--no-headers")...).out; strings.Count(out, "\n") != 3 {
		t.Errorf("want only the rows:\n%s", out)
	}
}

func TestTheRemedyForADeadBMCHasItsAddress(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2})
	const dead = "https://127.0.0.1:1"
	edit(t, f, "nodes/demo/node-01.yaml", f.Machines()[0].BMC().URL(), dead)
	edit(t, f, "nodes/demo/node-02.yaml", f.Machines()[1].BMC().URL(), "https://127.0.0.1:2")
	for line, want := range map[string]int{"plan": 1, "install demo -y": 2} { // a run shows its plan and its end
		if out := provision(t, append(strings.Fields(line), "--config", f.ConfigFile())...).out; strings.Count(out, "curl -k "+dead) != want || strings.Count(out, "curl") != want {
			t.Errorf("%s: want one remedy for both nodes, with an address:\n%s", line, out)
		}
	}
	n := planned(t, f, "demo")["node-01"]
	if n.Cause != api.CauseBMCUnreachable || !strings.Contains(n.Hint, "curl -k "+dead+"/redfish/v1/") || strings.Contains(n.Reason, "bmc.address") {
		t.Errorf("cause %q, reason %q, remedy %q", n.Cause, n.Reason, n.Hint)
	}
}

func TestThePlanNamesWhatTellsTheBoardsOfAChassisApart(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 5}) // the fifth board is alone in its chassis
	nodes := planned(t, f, "demo")
	if shared, alone := nodes["node-01"].IdentifiedBy, nodes["node-05"].IdentifiedBy; shared != identity.KeyBoardSerial || alone != identity.KeySerial {
		t.Errorf("a board that shares its serial is identified by %q, and one that does not by %q", shared, alone)
	}
}

func TestTheDoctorFailsForAMachineConfigThatARunRefuses(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	edit(t, f, "nodes/demo/node-01.yaml", "install:", "machineConfig: missing.yaml\ninstall:")
	provision(t, "install", "demo", "-y", "--config", f.ConfigFile()).says(t, exitUsage, "missing.yaml")
	provision(t, "doctor", "--config", f.ConfigFile()).says(t, exitFailed, "fail: machine configs", "missing.yaml")
}
