package install

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// MayBootOver returns an error if booting a node from the network over its installation would harm
// its data or cannot work. It contacts no machine.
func (c *Controller) MayBootOver(n inventory.Node) error { return machines.CheckBootOver(n) }

// BootOver boots an installed node once from the network, over its installation, with the version
// and schematic of n. It returns when Talos is up with the config from the disk. The boot services
// must be listening, and the images must be in the cache.
func (c *Controller) BootOver(ctx context.Context, inventoried inventory.Node) error {
	if err := c.MayBootOver(inventoried); err != nil {
		return fmt.Errorf("boot %s from the network: %w", inventoried.Name, err)
	}
	if c.env.opts.Store == nil {
		return errors.New("boot a node from the network without a state store: after a crash, there would be no record of what was done")
	}
	args, err := inventoried.BootCommandLine()
	if err != nil {
		return err
	}
	facts := c.env.fleet.Reported(inventoried.ID())
	known, err := machines.Load(c.env.opts.Store)
	if err != nil {
		return err
	}
	n, err := c.env.newNode(&run{Run: store.Run{ID: lifecycle.NewRunID(time.Now())}, observer: c.env.observer(known)}, PlanNode{
		Cluster: inventoried.Cluster, Node: inventoried.Name, KernelArgs: args, Until: api.UntilMaintenance, Facts: facts, node: inventoried,
	}, known)
	if err != nil {
		return err
	}
	n.bootedOver = true
	if err := c.env.active.register(n); err != nil {
		return err
	}
	defer c.unregister(n)
	if err := n.saveTransition(transition{
		State: lifecycle.Pending, Message: "booting Talos " + inventoried.TalosVersion + " from the network over its installation",
	}); err != nil {
		return err
	}
	if err := newPipeline(n, PlanNode{}, c.gate, c.proofs).drive(ctx); err != nil {
		return err
	}
	switch record := n.snapshot(); {
	case ctx.Err() != nil:
		return ctx.Err()
	case lifecycle.State(record.State).GivenUp():
		return fmt.Errorf("%s: %s; %s", record.Message, record.Error, record.Hint)
	}
	return nil
}
