package install

import "github.com/talos-provision/provision/pxe/dhcp"

// ObserveProblem makes an event from a problem that DHCP reports about a node that is being booted,
// for example a boot loop. Problems of other machines are only logged.
func (c *Controller) ObserveProblem(p dhcp.Problem) {
	if n := c.byMAC(p.MAC); n != nil && n.armed() {
		if p.Kind == dhcp.PoolExhausted || p.Kind == dhcp.ReservationBlocked {
			n.mu.Lock()
			n.seen.noAddress = p.Message
			n.mu.Unlock()
		}
		n.report(string(p.Kind) + ": " + p.Message)
	}
}

// report lets the node publish a problem as an event.
func (n *node) report(problem string) {
	n.mu.Lock()
	n.seen.problem = problem
	n.mu.Unlock()
	n.wake()
}

// followProblem returns a transition with a new problem as its message. The node stays in its
// state.
func (n *node) followProblem() transition {
	n.mu.Lock()
	defer n.mu.Unlock()
	problem := n.seen.problem
	n.seen.problem = ""
	if problem == "" {
		return transition{}
	}
	return transition{State: State(n.record.State), Step: step(n.record.Step), Message: problem}
}
