package install

import (
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// The notes in a record are for people who look at the fleet later, so that no BMC must be asked for them. No
// decision depends on them (I14).

// notePlan notes what the node is asked to become, and what the plan has seen of it.
func (n *node) notePlan(p PlanNode) {
	n.amend(func(r *store.Node) {
		r.Role, r.Goal, r.Until, r.MaxFailures = string(p.role), string(p.Until), n.run.Until, n.run.MaxFailures
	})
	n.notePowerAt(bmc.PowerState(p.Power), p.observed)
}

// notePower notes the power state that the machine has now.
func (n *node) notePower(state bmc.PowerState) { n.notePowerAt(state, time.Now()) }

// notePowerAt keeps the last note if the state is unknown or in between.
func (n *node) notePowerAt(state bmc.PowerState, seen time.Time) {
	if state == bmc.On || state == bmc.Off {
		n.amend(func(r *store.Node) { r.Power, r.PowerSeen = string(state), seen })
	}
}
