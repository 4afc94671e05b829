package power

import (
	"context"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
)

// restarter is a Client that can reset a machine without taking its power away.
type restarter interface {
	Restart(ctx context.Context) error
}

var _ restarter = (*bmc.Client)(nil)

// MaySwitchOff returns a preflight.Refusal for a node that must never be off.
func MaySwitchOff(n inventory.Node) error {
	if !n.BMC.NeverOff {
		return nil
	}
	return preflight.Refusal{
		Code: preflight.CodeBMC, Text: "it has bmc.neverOff, so its BMC could not power it on again",
		Hint: advice.PowerCycle.Of(n.Cluster, n.Name).Inline() + " restarts it",
	}
}

// Restart resets the machine, or switches it on. It ends what runs there, so it needs the permit of a power-off.
func (s *Session) Restart(ctx context.Context, permit preflight.Permit) error {
	client, can := s.client.(restarter)
	if !can {
		return fmt.Errorf("restart the machine behind %s: %w", s.node.BMC.Address, errors.ErrUnsupported)
	}
	if err := s.permitCut(ctx, permit); err != nil {
		return err
	}
	return client.Restart(ctx)
}
