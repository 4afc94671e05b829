package cli_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
)

func TestOnlyARunSwitchesAServerOffToArmIt(t *testing.T) {
	needs.E2E(t, "waits twice for the end of POST")
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1, Profile: redfishtest.HPE(), Adjust: func(m *fleet.Machine) { m.Mute = true }})
	m := f.Machines()[0]
	if err := m.PowerOn(t.Context(), redfishtest.Boot{}); err != nil {
		t.Fatal(err)
	}
	r := provision(t, adHoc(f, m, "boot", "pxe", "--yes")...)
	if r.status != exitFailed || !strings.Contains(r.out+r.err, bmc.ErrMustBeOff.Error()) || len(m.BMC().Resets()) != 0 {
		t.Errorf("bmc boot: status %d, resets %v\n%s%s", r.status, m.BMC().Resets(), r.out, r.err)
	}

	edit(t, f, "provision.yaml", "bootTimeout: 2m", "bootTimeout: 2s")
	edit(t, f, "provision.yaml", "attempts: 2", "attempts: 1")
	_, last := installDemo(t, f)
	if boots := m.Boots(); !slices.Equal(m.BMC().Resets(), []string{"ForceOff", "On"}) || boots[len(boots)-1].Target != "Pxe" {
		t.Errorf("a run: resets %v, boots %+v", m.BMC().Resets(), boots)
	}
	// The machine is mute, so the run ends with what it has not heard.
	for _, want := range []string{m.Hardware.MACs[0], "no other machine", "InPostDiscoveryComplete"} {
		if e := last["node-01"]; !strings.Contains(e.Error, want) {
			t.Errorf("%q is missing in %+v", want, e)
		}
	}
}
