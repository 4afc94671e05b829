package cli_test

import (
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
)

// For UEFI HTTP boot the program gives the URI to the BMC. The machine then needs no boot file from
// DHCP.
func TestNodesThatBootByUEFIHTTPAreInstalled(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2, Adjust: func(m *fleet.Machine) { m.BootKind = "uefi-http" }})
	r, last := installDemo(t, f)
	for _, m := range f.Machines() {
		boots := m.Boots()
		if e := last[m.Name]; r.status != exitDone || e.State != "Maintenance" || len(boots) != 1 || boots[0].Target != "UefiHttp" {
			t.Errorf("status %d, %s ended %s after %+v: %s %s\n%s", r.status, m.Name, e.State, boots, e.Message, e.Error, r.err)
		}
	}
}

// The machine boots from the virtual medium once, and the medium is then ejected. The DHCP server
// offers nothing.
func TestNodesThatBootFromVirtualMediaAreInstalledAndTheMediumIsEjected(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2, Adjust: func(m *fleet.Machine) { m.BootKind = "virtual-media" }})
	r, last := installDemo(t, f)
	for _, m := range f.Machines() {
		boots := m.Boots()
		if e := last[m.Name]; r.status != exitDone || e.State != "Maintenance" || len(boots) != 1 || boots[0].Version != "v1.13.9" {
			t.Errorf("status %d, %s ended %s after %+v: %s %s\n%s", r.status, m.Name, e.State, boots, e.Message, e.Error, r.err)
		}
		if medium := m.BMC().Media(); medium != "" {
			t.Errorf("%s still has the medium %s", m.Name, medium)
		}
	}
	noSessions(t, f)
}
