package outofband

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/safety/observation"
	"github.com/talos-provision/provision/internal/safety/power"
)

// openOutlet reads the power state of a node with a power driver.
func (b *Batch) openOutlet(ctx context.Context, m *Machine) (err error) {
	switch {
	case !b.Job.forOutlets:
		return errors.New("it has a power driver and no BMC, so only `provision bmc power` works")
	case b.Job.grace > 0:
		return errors.New("its power driver cannot shut down the operating system: omit --graceful")
	}
	if m.outlet, err = power.OutletOf(b.opts.Outlets, m.Node); err != nil {
		return err
	}
	m.Identity.PowerState, err = m.outlet.State(ctx)
	m.Result.PowerState = m.Identity.PowerState
	return err
}

// admitOutlet refuses a cut that needs a person who is not asked.
func (b *Batch) admitOutlet(m *Machine) error {
	if !b.Job.cuts {
		return nil
	}
	// An outlet that is off while the machine answers feeds another one, whatever was shown earlier.
	if m.Identity.PowerState == bmc.Off && m.observed.System != observation.Silent {
		m.observed.Known.Outlet = nil
	}
	m.Unproven = !m.outlet.Feeds(m.observed)
	return m.outlet.MayCut(m.observed, b.opts.Confirm != nil)
}

// switchOutlet is the change of every power job for a node with a power driver.
func (b *Batch) switchOutlet(ctx context.Context, m *Machine) (err error) {
	// Unproven was shown to the person. A proof that has ended since the question stops the cut (I15).
	if b.Job.powersOn == nil {
		return m.setPower(bmc.Off, m.outlet.PowerOff(ctx, m.permit, m.Unproven))
	}
	if b.Job.cuts {
		const limit = 10 * time.Minute
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), limit) // Ctrl-C must not leave the machine off
		defer cancel()
		if err = m.outlet.PowerOff(ctx, m.permit, m.Unproven); err == nil {
			err = m.outlet.StayOff(ctx)
		}
	}
	reached := bmc.On
	if m.Identity.PowerState == bmc.Unknown { // the driver cannot confirm it (I21)
		reached = bmc.Unknown
	}
	return m.setPower(reached, errors.Join(err, m.outlet.PowerOn(ctx)))
}
