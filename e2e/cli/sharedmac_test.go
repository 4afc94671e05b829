package cli_test

import (
	"slices"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
)

// metal3-docs#595, ironic-agent-image#195: every board of a model has the same MAC on its link to
// the BMC. Talos shows this MAC on all boards. Of the BMCs, only that of the first board shows it.
func TestIssue595BoardsThatShareAMACAreInstalled(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 4, Adjust: func(m *fleet.Machine) {
		shown := m.Hardware
		shown.MACs = append(slices.Clone(shown.MACs), "b2:41:7e:00:10:01")
		m.TalosIdentity = &shown
		if m.Name == "node-01" {
			m.Hardware.MACs = shown.MACs
		}
	}})
	r, last := installDemo(t, f)
	if r.status != exitDone {
		t.Errorf("status %d\n%s", r.status, r.err)
	}
	for _, m := range f.Machines() {
		if e := last[m.Name]; e.State != "Maintenance" || m.BMC().PowerOns() != 1 {
			t.Errorf("%s ended %s after %d power-ons, want Maintenance after one: %s", m.Name, e.State, m.BMC().PowerOns(), e.Error)
		}
	}
}
