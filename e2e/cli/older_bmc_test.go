package cli_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
)

func TestNoCommandSwitchesOffAMachineThatMustStayOn(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	edit(t, f, "nodes/demo/node-01.yaml", "bmc:\n", "bmc:\n  neverOff: true\n  timeout: 30s\n")
	power := func(args ...string) result {
		return provision(t, slices.Concat([]string{"bmc", "power"}, args, []string{"--config", f.ConfigFile(), "--node", "node-01", "--yes"})...)
	}
	power("on").says(t, exitDone)
	power("off").says(t, exitRefused, "bmc.neverOff")
	power("cycle", "--graceful", "1s").says(t, exitRefused, "bmc.neverOff")
	power("cycle").says(t, exitDone)
	if got := f.Machines()[0].BMC().Resets(); !slices.Equal(got, []string{"On", "ForceRestart"}) {
		t.Errorf("resets: %v", got)
	}
}

func TestARemovalLeavesOnAMachineThatMustStayOn(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}})
	edit(t, s.Fleet, "nodes/prod/node-02.yaml", "bmc:\n", "bmc:\n  neverOff: true\n")
	s.remove("node-02", "--yes").says(t, exitDone, "and reboot it", "node-02 has left prod")
	if m := s.machine("node-02"); !m.Powered() || len(m.BMC().Resets()) > 0 {
		t.Errorf("on: %t, resets: %v", m.Powered(), m.BMC().Resets())
	}
}

func TestDescribeAsksTheBMCForTheHardwareOnRequest(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	m, args := f.Machines()[0], []string{"describe", "node-01", "--config", f.ConfigFile()}
	if provision(t, args...).says(t, exitDone); m.BMC().Logins() != 0 {
		t.Error("the BMC was asked without --hardware")
	}
	provision(t, append(args, "--hardware")...).says(t, exitDone, "Quad-Node Emulator", "1.0.0", m.Hardware.MACs[0])
	var got struct {
		Node     string
		Hardware bmc.Parts
	}
	r := provision(t, append(args, "--hardware", "-o", "json")...)
	if err := json.Unmarshal([]byte(r.out), &got); err != nil || got.Node != "node-01" || len(got.Hardware.Cards) != len(m.Hardware.MACs) || m.BMC().OpenSessions() != 0 {
		t.Errorf("%v\n%s%s", err, r.out, r.err)
	}
}

func TestABMCWithoutALicenceHasAnswered(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	body := redfishtest.ErrorBody("Base.v1_4_0.GeneralError", "Base.v1_4_0.OemLicenseNotPassed", "Not licensed to perform this request.")
	f.Machines()[0].BMC().Inject(redfishtest.Fault{Path: "/redfish/v1/Systems/**", Action: redfishtest.Respond(http.StatusForbidden, body)})
	r := discover(t, f)
	if r.says(t, exitFailed, "licence", "IPMI"); strings.Contains(r.err, "check --bmc") {
		t.Error(r.err)
	}
}
