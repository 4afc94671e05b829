package power

import (
	"cmp"
	"context"
	"fmt"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/outlet"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Outlet is the power driver of a node. It cannot tell which machine it feeds. So anybody may switch it on, but a cut
// needs a permit, and either a proof or a person's word (I1, I14).
type Outlet struct {
	driver *outlet.Outlet
	node   inventory.Node
}

// OutletOf returns nil for a node without a power driver. It runs no command.
func OutletOf(all *outlet.Set, n inventory.Node) (*Outlet, error) {
	if n.Power.Driver == "" {
		return nil, nil //nolint:nilnil // most nodes have none
	}
	driver, err := all.Of(n)
	if err != nil {
		return nil, err
	}
	return &Outlet{driver: driver, node: n}, nil
}

// Name is the driver with its parameters.
func (o *Outlet) Name() string { return o.driver.Name() }

// Digest stands for the driver's commands in a proof.
func (o *Outlet) Digest() string { return o.driver.Digest() }

// CanCut reports whether the driver can switch off.
func (o *Outlet) CanCut() bool { return o.driver.CanCut() }

// State reads the power state. It is bmc.Unknown if the driver cannot.
func (o *Outlet) State(ctx context.Context) (bmc.PowerState, error) { return o.driver.State(ctx) }

// PowerOn switches the outlet on.
func (o *Outlet) PowerOn(ctx context.Context) error { return o.driver.On(ctx) }

// Feeds reports whether the outlet has been shown to feed an observed machine, with the same parameters and commands.
func (o *Outlet) Feeds(m *observation.Machine) bool {
	proof := m.Known.Outlet
	return proof != nil && proof.Name == o.Name() && proof.Digest == o.Digest()
}

// Command returns the command line with which a person switches the outlet: on, off or cycle.
func (o *Outlet) Command(action string) string {
	return advice.Verb("bmc power "+action).Of(o.node.Cluster, o.node.Name).String()
}

// MayCut returns a preflight.Refusal unless the outlet may be switched off. confirmed means that a person was shown that
// it may feed another machine.
func (o *Outlet) MayCut(m *observation.Machine, confirmed bool) error {
	switch {
	case !o.CanCut() && m.System == observation.Configured:
		return preflight.Refusal{
			Code: preflight.CodeBMC, Text: "its power driver " + o.node.Power.Driver + " has no command off",
			Hint: "shut it down through Talos with `" + o.Command("off") + "`, and then run `" + o.Command("on") + "`",
		}
	case !o.CanCut():
		return preflight.Refusal{
			Code: preflight.CodeBMC, Text: "its power driver " + o.node.Power.Driver + " has no command off, and no Talos of its cluster runs on it",
			Hint: "if the machine is on, press its power button",
		}
	case !confirmed && !o.Feeds(m):
		return preflight.Refusal{
			Code: preflight.CodeWrongMachine, Text: cmp.Or(preflight.DescribeOutletOwner(m), "the outlet "+o.Name()+" has not been shown to feed its machine"),
			Hint: "check the cabling, run this command at a terminal without --yes, and confirm it",
		}
	}
	return MaySwitchOff(o.node)
}

// Arm sets a one-time network boot, if the driver can.
func (o *Outlet) Arm(ctx context.Context, permit preflight.Permit) error {
	if err := o.permitted(permit, preflight.Arm); err != nil {
		return err
	}
	return o.driver.NetworkBoot(ctx)
}

// PowerOff cuts the power. confirmed is as for MayCut.
func (o *Outlet) PowerOff(ctx context.Context, permit preflight.Permit, confirmed bool) error {
	if err := o.permitted(permit, preflight.PowerOff); err != nil {
		return err
	}
	if err := o.MayCut(permit.Machine(), confirmed); err != nil {
		return err
	}
	return o.driver.Off(ctx)
}

// ShutDown asks Talos to power the machine off, for a driver that cannot. The node has proven its identity, so the outlet needs no proof.
func (o *Outlet) ShutDown(ctx context.Context, permit preflight.Permit, node talos.Admin) error {
	if err := o.permitted(permit, preflight.PowerOff); err != nil {
		return err
	}
	if permit.Machine().System != observation.Configured {
		return o.MayCut(permit.Machine(), false)
	}
	if err := MaySwitchOff(o.node); err != nil {
		return err
	}
	return node.Shutdown(ctx, permit.Machine().Host)
}

// StayOff waits until a machine has noticed that its power was cut.
func (o *Outlet) StayOff(ctx context.Context) error { return clock.Sleep(ctx, o.driver.OffTime()) }

func (o *Outlet) permitted(permit preflight.Permit, effect preflight.Effect) error {
	if err := permit.Covers(effect); err != nil {
		return err
	}
	if permit.Machine().Node.ID() != o.node.ID() {
		return fmt.Errorf("%s the machine at %s: %w, but for another machine; retry", effect, o.Name(), preflight.ErrNoPermit)
	}
	return nil
}
