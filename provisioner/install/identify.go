package install

import (
	"context"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/safety/power"
	"github.com/talos-provision/provision/provisioner/store"
)

// identify is the handler of Pending. The plan has observed the machine already, but some time ago.
func identify(ctx context.Context, n *node) (transition, error) {
	if err := n.awaitTurn(ctx); err != nil {
		return transition{}, err
	}
	wasControlPlane := n.controlPlane
	if err := n.permitCycle(ctx); err != nil {
		return transition{}, err
	}
	if n.mustLeaveEtcd() && !wasControlPlane {
		n.freeCycleSlot()
		return transition{State: Pending, Message: "detected as a control plane"}, nil
	}
	if n.manual {
		return transition{State: Identified, Message: "has no BMC; its machine must report the " + string(n.snapshot().IdentifiedBy) + " from the inventory"}, nil
	}
	if running, isUpdate := errors.AsType[*power.UpdateError](n.session.RefuseUpdate(ctx)); isUpdate {
		return awaitUpdate(ctx, n, running)
	}
	id := n.session.Identity
	return transition{State: Identified, Message: fmt.Sprintf("%s %s, by %s", id.Vendor, id.Model, n.c.identifiedBy(n.Node, id.Facts, n.machine))}, nil
}

// amend changes the record in memory. The next transition stores the change.
func (n *node) amend(change func(*store.Node)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change(&n.record)
}

// openBMC opens a session with the BMC if none is open. A session stays open only with the node's own
// machine (I1).
func (n *node) openBMC(ctx context.Context) (err error) {
	if n.session != nil {
		return nil
	}
	if n.session, err = n.c.bmcs().Open(ctx, n.Node); err != nil {
		return err
	}
	if err := n.session.Verify(); err != nil {
		n.closeBMC(ctx)
		return err
	}
	id := n.session.Identity
	n.wasOn = id.PowerState == bmc.On
	n.notePower(id.PowerState)
	n.amend(func(r *store.Node) { r.Facts, r.Vendor, r.Model = id.Facts, id.Vendor, id.Model })
	return nil
}

// readBMC lets read ask the BMC in a session of its own. It saves the many requests that identify the
// machine, so read must not change anything (I1).
func (n *node) readBMC(ctx context.Context, read func(BMC) error) error {
	n.closeBMC(ctx)
	client, err := n.c.bmcs().Connect(ctx, n.Node)
	if err != nil {
		return err
	}
	defer func() { n.warnOfSession(client.Close(ctx)) }()
	return read(client)
}

// closeBMC ends the BMC session, even if ctx has ended. BMCs allow few sessions, and keep a
// forgotten one for half an hour (iDRAC RAC0218).
func (n *node) closeBMC(ctx context.Context) {
	if n.session != nil {
		n.warnOfSession(n.session.Close(ctx))
		n.session = nil
	}
}

func (n *node) warnOfSession(err error) {
	if err != nil {
		n.c.opts.Log.Warn("could not close the BMC session", "node", n.ID(), "bmc", n.BMC.Address, "error", err)
	}
}
