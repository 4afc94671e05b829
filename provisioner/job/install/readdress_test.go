package install

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
)

func TestANodeWhoseLeaseIsAnotherServersIsWarnedOfInThePlan(t *testing.T) {
	t.Parallel()

	ownLeases := func() map[string][]netip.Addr { return nil }

	for name, tt := range map[string]struct {
		ip     string
		leases func() map[string][]netip.Addr
		warns  bool
	}{
		"another DHCP server": {warns: true},
		"our DHCP server":     {leases: ownLeases},
		"with an ip":          {ip: "10.0.0.1"},
	} {
		pl := &planner{env: newEnvironment(Options{Leases: tt.leases})}
		plan := Plan{Nodes: []PlanNode{{Action: api.ActionInstall, Until: api.UntilReady, node: inventory.Node{Name: "node-1", IP: tt.ip}}}}

		pl.judgeAddresses(t.Context(), &plan, machines.New(nil, nil))

		if got := plan.Nodes[0].Warnings; (len(got) == 1) != tt.warns {
			t.Errorf("%s: the warnings are %q", name, got)
		}
	}
}

func TestANodeThatMayHaveAnotherLeaseGetsAReservationBeforeAnyWipe(t *testing.T) {
	t.Parallel()

	_, n, _ := inLife(t, &site{}, lifecycle.Configured, stepNone)
	n.IP = ""
	n.record.Address = "10.0.0.77"
	n.record.BootMAC = board1.MACs[0]
	n.diskBoot.wait.Began = time.Now().Add(-time.Hour)

	_, err := n.diskBoot.installFailed(t.Context())

	f := classify(err)
	reservation, wipe := strings.Index(f.Hint, board1.MACs[0]), strings.Index(f.Hint, "--reinstall")

	if !strings.Contains(f.Err.Error(), "10.0.0.77") || reservation < 0 || reservation > wipe {
		t.Errorf("the failure is %v, with the hint %q", f, f.Hint)
	}
}
