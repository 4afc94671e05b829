package install

import (
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// ObserveProblem makes an event from a problem that DHCP reports about a node that is being booted,
// for example a boot loop. Problems of other machines are only logged.
func (c *Controller) ObserveProblem(p dhcp.Problem) {
	if n := c.env.active.byMAC(p.MAC); n != nil && n.armed() {
		if p.Kind == dhcp.PoolExhausted || p.Kind == dhcp.ReservationBlocked {
			n.trace.change(func(seen *requests) { seen.noAddress = p.Message })
		}
		n.trace.report(string(p.Kind) + ": " + p.Message)
	}
}

// followProblem returns a transition with a new problem as its message. The node stays in its
// state.
func (nb *networkBoot) followProblem() transition {
	n := nb.node

	problem := n.trace.change(func(seen *requests) { seen.problem = "" }).problem
	if problem == "" {
		return transition{}
	}

	record := n.snapshot()

	return transition{State: lifecycle.State(record.State), Step: step(record.Step), Message: problem}
}
