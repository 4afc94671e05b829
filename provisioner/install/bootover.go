package install

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// An installed node can boot from the network over its installation. Talos finds its config on the
// disk and uses it with the booted version. It does not change the disk.

const haltArgument = "talos.halt_if_installed"

// harmful are the kernel arguments with which such a boot would lose the node's data or would not
// come up.
var harmful = []struct{ prefix, why string }{
	{"talos.experimental.wipe=", "wipes its disk"},
	{haltArgument, "makes Talos halt if it finds an installation"},
	{httpboot.ConfigArg, "gives it another config"},
}

// MayBootOver returns an error if booting a node from the network over its installation would harm
// its data or cannot work. It contacts no machine.
func (c *Controller) MayBootOver(n inventory.Node) error {
	if n.BMC.Address == "" {
		return errors.New("it has no bmc.address in the inventory")
	}
	args, err := n.BootCommandLine()
	if err == nil {
		_, err = commandline.InScript(args)
	}
	if err != nil {
		return fmt.Errorf("its kernel arguments: %w", err)
	}
	for _, arg := range addSchematicArguments(args, n) {
		for _, h := range harmful {
			if strings.HasPrefix(arg, h.prefix) {
				return fmt.Errorf("its kernel argument %s %s", arg, h.why)
			}
		}
	}
	return nil
}

func addSchematicArguments(args string, n inventory.Node) []string {
	given := strings.Fields(args)
	if n.Schematic != nil {
		given = append(given, n.Schematic.Customization.ExtraKernelArgs...)
	}

	return given
}

// haltsIfInstalled reports whether the network boot of a node stops at a Talos on its disk (siderolabs/talos#9232).
func haltsIfInstalled(n inventory.Node) bool {
	args, _ := n.BootCommandLine() // the plan has refused what it cannot build

	return slices.ContainsFunc(addSchematicArguments(args, n), func(arg string) bool { return strings.HasPrefix(arg, haltArgument) })
}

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
		Cluster: inventoried.Cluster, Node: inventoried.Name, KernelArgs: args, Until: UntilMaintenance, Facts: facts, node: inventoried,
	}, known)
	if err != nil {
		return err
	}
	n.bootedOver = true
	if err := c.env.active.register(n); err != nil {
		return err
	}
	defer c.unregister(n)
	if err := n.saveTransition(transition{State: Pending, Message: "booting Talos " + inventoried.TalosVersion + " from the network over its installation"}); err != nil {
		return err
	}
	if err := newPipeline(n, PlanNode{}, c.gate, c.proofs).drive(ctx); err != nil {
		return err
	}
	switch record := n.snapshot(); {
	case ctx.Err() != nil:
		return ctx.Err()
	case State(record.State).GivenUp():
		return fmt.Errorf("%s: %s; %s", record.Message, record.Error, record.Hint)
	}
	return nil
}
