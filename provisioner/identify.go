package provisioner

import (
	"context"
	"fmt"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// identify is the handler of Pending. The BMC must belong to this node and no other (I1), and no
// configured Talos may run there (I2). The plan has checked both already, but some time ago.
func identify(ctx context.Context, n *node) (transition, error) {
	if err := n.awaitTurn(ctx); err != nil {
		return transition{}, err
	}
	id, err := n.connect(ctx)
	if err != nil {
		return transition{}, err
	}
	if n.IP != "" && !n.bootedOver && !n.reinstall {
		if o := n.c.opts.Prober.Probe(ctx, n.IP); o.State == talos.Configured {
			return transition{}, held(CauseConfigured, "a configured Talos answers at %s", n.IP)
		}
		if err := ctx.Err(); err != nil {
			return transition{}, err
		}
	}
	return transition{State: Identified, Message: fmt.Sprintf("%s %s, by %s", id.Vendor, id.Model, identifiedBy(n.Node, id.Facts, n.machine))}, nil
}

// connect opens a session with the BMC, if none is open, and checks that the machine is the node
// (I1). It returns what the BMC reported. A session stays open only with the right machine.
func (n *node) connect(ctx context.Context) (_ bmc.Identity, err error) {
	defer func() {
		if err != nil {
			n.closeBMC(ctx)
		}
	}()
	if err := n.dial(ctx); err != nil {
		return bmc.Identity{}, err
	}
	id, err := n.client.Identify(ctx)
	if err != nil {
		return bmc.Identity{}, err
	}
	n.c.fleet.Learn(n.ID(), id.Facts)
	if _, refusal := n.c.fleet.Verify(n.Node, id.Facts); refusal != nil {
		return bmc.Identity{}, refusal
	}
	n.wasOn = id.PowerState == bmc.On
	n.amend(func(r *store.Node) { r.Facts, r.Vendor, r.Model = id.Facts, id.Vendor, id.Model })
	return id, nil
}

// amend changes the record in memory. The next transition stores the change.
func (n *node) amend(change func(*store.Node)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change(&n.record)
}

// openBMC opens a session with the BMC if none is open.
func (n *node) openBMC(ctx context.Context) error {
	if n.client != nil {
		return nil
	}
	_, err := n.connect(ctx)
	return err
}

// readBMC lets read ask the BMC, and logs out afterwards. It saves the many requests that identify the
// machine, so read must not change anything (I1).
func (n *node) readBMC(ctx context.Context, read func(BMC) error) error {
	if err := n.dial(ctx); err != nil {
		return err
	}
	defer n.closeBMC(ctx)
	return read(n.client)
}

// dial logs in to the BMC if no session is open.
func (n *node) dial(ctx context.Context) error {
	if n.client != nil {
		return nil
	}
	client, err := n.c.opts.Dial(ctx, n.Node)
	if err == nil {
		n.client = client
	}
	return err
}

// closeBMC ends the BMC session, even if ctx has ended. BMCs allow few sessions, and keep a
// forgotten one for half an hour (iDRAC RAC0218).
func (n *node) closeBMC(ctx context.Context) {
	if n.client == nil {
		return
	}
	if err := n.client.Close(ctx); err != nil {
		n.c.opts.Log.Warn("could not end the BMC session", "node", n.ID(), "bmc", n.BMC.Address, "error", err)
	}
	n.client = nil
}
