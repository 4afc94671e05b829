package outofband

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/talos"
)

// openOutlet reads the power state of a node with a power driver.
func (b *Batch) openOutlet(ctx context.Context, m *Machine) (err error) {
	if !b.Job.forOutlets {
		return errors.New("it has a power driver and no BMC, so only `provision bmc power` works")
	}
	if m.outlet, err = power.OutletOf(b.opts.Outlets, m.Node); err != nil {
		return err
	}
	if b.Job.grace > 0 && m.outlet.CanCut() {
		return errors.New("its power driver cannot shut down the operating system: omit --graceful")
	}
	m.Identity.PowerState, err = m.outlet.State(ctx)
	m.Result.PowerState = m.Identity.PowerState
	return err
}

// admitOutlet refuses a cut that needs a person who is not asked.
func (b *Batch) admitOutlet(ctx context.Context, m *Machine) error {
	if b.shutsDown(m) && m.observed.System == observation.Configured {
		return power.MaySwitchOff(m.Node)
	}
	if err := b.admitOutletOwner(ctx, m); err != nil || !b.Job.cuts {
		return err
	}
	// An outlet that is off while the machine answers feeds another one, whatever was shown earlier.
	if m.Identity.PowerState == bmc.Off && m.observed.System != observation.Silent {
		m.observed.Known.Outlet = nil
	}
	m.Unproven = !m.outlet.Feeds(m.observed)
	return m.outlet.MayCut(m.observed, b.opts.Confirm != nil)
}

// admitOutletOwner warns of the other machine that the outlet has been shown to feed. The preflight has its hold and its stale data.
func (b *Batch) admitOutletOwner(ctx context.Context, m *Machine) error {
	owner := m.observed.Known.OutletOwner
	if owner == nil {
		return nil
	}
	m.Result.Warning = preflight.DescribeOutletOwner(m.observed)
	observer, _ := b.currentObserver(ctx) // the preflight reports a state that cannot be read
	for _, node := range observer.Known.Named(b.opts.Inventory, owner.Cluster, []string{owner.NodeID()}) {
		if seen, err := observer.One(ctx, observation.Target{Node: node}); err == nil && seen.RunsConfig() {
			m.Result.Warning += ", which runs " + describeTalos(seen)
		}
		if b.Job.cuts && node.BMC.NeverOff {
			return preflight.Refusal{Code: preflight.CodeWrongMachine, Text: m.Result.Warning + ", and has bmc.neverOff", Hint: "fix power.parameters"}
		}
	}
	return nil
}

// shutsDown reports whether only Talos can do the job.
func (b *Batch) shutsDown(m *Machine) bool { return b.Job.powersOn == nil && !m.outlet.CanCut() }

const (
	// cutTimeout allows for a device that switches some time after it has confirmed the command.
	cutTimeout = 15 * time.Second
	// shutdownTimeout allows for the grace periods of the pods.
	shutdownTimeout = 5 * time.Minute
	switchTimeout   = 10 * time.Minute
)

var errStillRuns = errors.New("its Talos still responds")

// switchOutlet is the change of every power job for a node with a power driver.
func (b *Batch) switchOutlet(ctx context.Context, m *Machine) (err error) {
	if b.shutsDown(m) {
		return m.setPower(bmc.Off, b.shutDown(ctx, m))
	}
	if b.Job.cuts {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), switchTimeout) // Ctrl-C must not leave a machine off by mistake
		defer cancel()
		err = m.cutOutlet(ctx)
		mayHaveHitAnother := errors.Is(err, errStillRuns) && m.Identity.PowerState != bmc.Off
		if b.Job.powersOn == nil && !mayHaveHitAnother {
			return m.setPower(bmc.Off, err)
		}
		if err == nil {
			err = m.outlet.StayOff(ctx)
		}
	}
	if notOn := m.outlet.PowerOn(ctx); notOn != nil {
		err = errors.Join(err, notOn)
	} else if err != nil {
		err = fmt.Errorf("%w; the outlet is on now", err)
	}
	reached := bmc.On
	if m.Identity.PowerState == bmc.Unknown { // the driver cannot confirm it (I21)
		reached = bmc.Unknown
	}
	return m.setPower(reached, err)
}

// cutOutlet returns nil once the machine is silent too (I21).
func (m *Machine) cutOutlet(ctx context.Context) error {
	// Unproven was shown to the person. A proof that has ended since the question stops the cut (I15).
	if err := m.outlet.PowerOff(ctx, m.permit, m.Unproven); err != nil {
		return err
	}
	if err := m.awaitSilence(ctx, cutTimeout); err != nil {
		return fmt.Errorf("the outlet was switched off, but %w: look for a second power supply, and check whether another machine has lost its power", err)
	}
	return nil
}

func (b *Batch) shutDown(ctx context.Context, m *Machine) error {
	access, err := machineconfig.NewAccesses(b.opts.Configs).Of(m.Node)
	if err != nil {
		return err
	}
	if err := m.outlet.ShutDown(ctx, m.permit, talos.Admin{Access: access}); err != nil && !errors.Is(err, talos.ErrOutcomeUnknown) {
		return err
	}
	if err := m.awaitSilence(ctx, max(b.Job.grace, shutdownTimeout)); err != nil {
		return fmt.Errorf("it was told to shut down, but %w: check its console", err)
	}
	return nil
}

func (m *Machine) awaitSilence(ctx context.Context, limit time.Duration) error {
	if m.observed.System == observation.Silent {
		return nil
	}
	return guard.Retry(ctx, time.Now().Add(limit), time.Second, func() error {
		if (talos.Prober{}).Probe(ctx, m.observed.Host).State != talos.Unreachable {
			return fmt.Errorf("%w at %s after %s", errStillRuns, m.observed.Host, limit)
		}
		return ctx.Err()
	})
}
