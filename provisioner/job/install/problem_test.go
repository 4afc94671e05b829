package install

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// A problem that DHCP reports becomes one event of its node. The node stays in its state.
func TestAProblemOfDHCPIsAnEventOfTheNode(t *testing.T) {
	t.Parallel()
	loop := func(mac string) dhcp.Problem {
		return dhcp.Problem{Kind: dhcp.BootLoop, MAC: mac, Message: "it loads iPXE again and again"}
	}
	for name, tc := range map[string]struct {
		state   lifecycle.State
		problem dhcp.Problem
		told    bool
	}{
		"of the node's machine": {lifecycle.PowerCycled, loop(board1.MACs[0]), true},
		"while it boots":        {lifecycle.Booting, loop(board1.MACs[0]), true},
		"of its neighbour":      {lifecycle.PowerCycled, loop(board2.MACs[0]), false},
		"of a stranger":         {lifecycle.PowerCycled, loop("02:00:00:00:00:09"), false},
		"of nobody":             {lifecycle.PowerCycled, loop(""), false},
		"it is not armed":       {lifecycle.Identified, loop(board1.MACs[0]), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := atWork(t, tc.state, step(stageDHCP))
			n := pipelineOf(c, "a/node-1")
			c.ObserveProblem(tc.problem)
			var want transition
			if tc.told {
				want = transition{State: tc.state, Step: step(stageDHCP), Message: "boot loop: it loads iPXE again and again"}
			}
			if diff := cmp.Diff(want, n.networkBoot.followProblem()); diff != "" {
				t.Error(diff)
			}
			if again := n.networkBoot.followProblem(); again.State != "" {
				t.Error("it is told twice")
			}
		})
	}
}

// If a machine asked DHCP and no address was left, the failure does not blame its cable.
func TestAMachineWithoutAnAddressFailsForThat(t *testing.T) {
	t.Parallel()
	c := atWork(t, lifecycle.PowerCycled, stepNone)
	n := pipelineOf(c, "a/node-1")
	if cause, _ := n.networkBoot.stuck(); cause != api.CauseNoDHCP {
		t.Errorf("without a request the cause is %q", cause)
	}
	c.ObserveProblem(dhcp.Problem{Kind: dhcp.PoolExhausted, MAC: board1.MACs[0], Message: "all addresses of the range are in use"})
	if cause, reason := n.networkBoot.stuck(); cause != api.CauseNoAddress || reason != "all addresses of the range are in use" {
		t.Errorf("the cause is %q: %s", cause, reason)
	}
}
