package install

import (
	"context"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// identification is the phase in which a node waits for its turn, and its BMC is checked against its file.
type identification struct {
	node    *node
	bmc     *bmcSession
	guards  *serviceGuards
	permits *permits
	turns   *turns

	// pulled means that the node has pulled its installer.
	pulled bool
}

// identify is the work of Pending. The plan has observed the machine already, but some time ago.
func (idn *identification) identify(ctx context.Context) (transition, error) {
	n := idn.node

	if err := idn.awaitTurn(ctx); err != nil {
		return transition{}, err
	}
	wasControlPlane := n.controlPlane
	if err := idn.permits.permitCycle(ctx); err != nil {
		return transition{}, err
	}
	if n.mustLeaveEtcd() && !wasControlPlane {
		idn.turns.freeCycleSlot()
		return transition{State: lifecycle.Pending, Message: "detected as a control plane"}, nil
	}
	if n.manual {
		return transition{
			State: lifecycle.Identified, Message: "has no BMC; its machine must report the " + string(n.snapshot().IdentifiedBy) + " from the inventory",
		}, nil
	}
	if running, isUpdate := errors.AsType[*power.UpdateError](idn.bmc.current.RefuseUpdate(ctx)); isUpdate {
		return idn.turns.awaitUpdate(ctx, running)
	}
	id := idn.bmc.current.Identity
	return transition{State: lifecycle.Identified, Message: fmt.Sprintf("%s %s, by %s", id.Vendor, id.Model, n.env.identifiedBy(n.Node, id.Facts, n.machine))}, nil
}
