package power

import (
	"context"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
)

// manual is the driver of a machine without a BMC. It refuses everything that only a person can see or do
// there. No boot override can be set, so there is none to read or to clear.
type manual struct{}

func (manual) Identify(context.Context) (bmc.Identity, error) {
	return bmc.Identity{}, observation.ErrNoBMC
}

func (manual) Arm(context.Context, bmc.BootRequest) (bmc.BootOverride, error) {
	return bmc.BootOverride{}, observation.ErrNoBMC
}

func (manual) BootOverride(context.Context) (bmc.BootOverride, error) { return bmc.BootOverride{}, nil }
func (manual) Disarm(context.Context) error                           { return nil }
func (manual) PowerOff(context.Context) error                         { return observation.ErrNoBMC }
func (manual) PowerOn(context.Context) error                          { return observation.ErrNoBMC }
func (manual) Close(context.Context) error                            { return nil }
