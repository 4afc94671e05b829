package install

import (
	"context"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
)

// mayPower returns an error if the power of the machine must not be changed now. In addition to the
// reasons of mayTouch, too many nodes of the run may have failed.
func (n *node) mayPower(ctx context.Context) error {
	if err := n.mayTouch(ctx); err != nil {
		return err
	}
	return n.mayGoOn()
}

// mayGoOn returns an error if too many nodes of the run have failed.
func (n *node) mayGoOn() error {
	if why := n.run.stopReason(); why != "" {
		return held(api.CauseTooManyFailures, "the run was stopped before this node was powered on: %s", why)
	}
	return nil
}

// mayTouch returns an error if the machine must be left alone now. In addition to the reasons of
// mayAct, a person may hold it since the run was planned.
func (n *node) mayTouch(ctx context.Context) error {
	if err := n.mayAct(ctx); err != nil {
		return err
	}
	hold, err := n.machine.Held(n.env.opts.Store)
	switch {
	case err != nil:
		return &lifecycle.StoreError{Err: err}
	case hold != nil:
		_, refusals := preflight.Check(&observation.Machine{Node: n.Node, Known: machines.Found{Hold: hold}}, preflight.Adopt, preflight.Consent{})
		return failureOf(refusals[0])
	}
	return nil
}

// mayAct returns an error if this controller must not change the machine now. It is called right
// before every change. If the state was unavailable or this process was paused, another controller
// may have claimed the node.
func (n *node) mayAct(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := n.env.opts.Store.MayWork(n.ID()); err != nil {
		return &lifecycle.StoreError{Err: err}
	}
	return nil
}
