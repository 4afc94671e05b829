package install

import (
	"fmt"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
)

// Order is what a job has seen of a machine when its wipe was confirmed. While that job is open, no request wipes anything else
// under the machine's name. Otherwise a script that retries would turn a refusal into a wipe (I15).
type Order struct {
	Job     string
	Machine identity.Facts
	// Installation and Unseen are those of record.Target.
	Installation string
	Unseen       bool
	// Renamed means that the machine has another name by now, and that the request has its former one.
	Renamed bool
}

// Order returns what confirming the plan allows to wipe. An earlier order that is still open goes on limiting that.
func (p PlanNode) Order() Order {
	if p.order != nil && (p.order.Installation != "" || p.order.Unseen) {
		return *p.order
	}

	wasAsked := !p.observed.IsZero()

	return Order{Installation: p.installation(), Unseen: wasAsked && p.configured == nil}
}

// checkOrder returns the failure for a machine, or an installation, that the open order of the node has not seen.
func (p PlanNode) checkOrder(m *observation.Machine, request Request) *Failure {
	if p.order == nil {
		return nil
	}

	key, agrees, _ := identity.Compare([]identity.Facts{p.order.Machine}, m.Facts)
	isReplaced := p.order.Installation != "" && p.installation() != "" && p.installation() != p.order.Installation

	var f *Failure

	switch {
	case p.order.Renamed, key != "" && !agrees:
		f = held(api.CauseIdentity, "it is another machine than the one that job %s was confirmed to wipe", p.order.Job)
	case isReplaced, p.order.Unseen && m.RunsConfig():
		f = held(api.CauseConfigured, "it runs an installation at %s that job %s had not seen when its wipe was confirmed", m.Host, p.order.Job)
	default:
		return nil
	}

	giveUp := advice.Resume.Of(p.Cluster).With("--abandon", p.order.Job)
	f.Hint = fmt.Sprintf("give that job up with %s; to wipe it anyway, then run `%s`", giveUp.Inline(), reinstallCommand(p.node, request))

	return f
}
