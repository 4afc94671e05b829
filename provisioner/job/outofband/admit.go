package outofband

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/talos"
)

// admit refuses the machines that must not be changed, and asks the person about the others.
func (b *Batch) admit(ctx context.Context) error {
	remaining := b.remaining()
	var err error
	b.opts.Meanwhile(func() { err = b.observe(ctx, remaining...) })
	if err != nil {
		return nil //nolint:nilerr // it is that of ctx, and so no change follows
	}
	for _, m := range remaining {
		m.Hold, m.HoldUnknown = m.observed.Known.Hold, m.observed.StateErr
		if m.observed.RunsConfig() {
			m.Runs = describeTalos(m.observed)
		}
		// If the state is broken, a person can still confirm a machine. If only rights are missing, the
		// person can find out instead.
		m.consent.Held = b.opts.Confirm != nil && (m.Hold != nil || m.HoldUnknown != nil && !errors.Is(m.HoldUnknown, fs.ErrPermission))
		var against error
		switch {
		case m.outlet != nil:
			against = b.admitOutlet(ctx, m)
		case b.Job.switchesOff:
			against = power.MaySwitchOff(m.node())
		}
		if refusal, refused := errors.AsType[preflight.Refusal](against); m.check(b.Job) && refused {
			m.refuse(refusal.Text, refusal.Hint)
		}
	}
	if asked := b.ToConfirm(); len(asked) > 0 && b.opts.Confirm != nil {
		return b.opts.Confirm(ctx, asked)
	}
	return nil
}

func describeTalos(m *observation.Machine) string {
	return strings.TrimSpace("a configured Talos at " + m.Host + " " + roleNotes[m.Role])
}

var roleNotes = map[observation.Role]string{observation.ControlPlane: "as a CONTROL PLANE", observation.Worker: "as a worker"}

// check runs the preflight, and reports whether the machine may be changed.
func (m *Machine) check(job Job) bool {
	action := preflight.Manual
	if job.powersOn != nil {
		action |= preflight.Start
	}
	permit, refusals := preflight.Check(m.observed, action, m.consent)
	switch m.permit = permit; {
	case refusals == nil:
	case errors.Is(m.observed.StateErr, fs.ErrPermission):
		m.refuse("cannot determine whether it is on hold", m.observed.StateErr.Error())
	default:
		m.refuse(refusals[0].Text, refusals[0].Hint)
	}
	return refusals == nil
}

// fresh is for how long an observation and the holds count as made right before a change.
const fresh = 5 * time.Second

// recheck runs the preflight again if the person or the power window has taken some time (I15).
func (b *Batch) recheck(ctx context.Context, m *Machine) (allowed bool, err error) {
	if time.Since(m.observed.At) < fresh {
		return true, nil
	}
	if err := b.observe(ctx, m); err != nil {
		return false, err
	}
	return m.check(b.Job), nil
}

// observe observes machines whose BMC has answered. It fails only if ctx ends.
func (b *Batch) observe(ctx context.Context, some ...*Machine) error {
	targets := make([]observation.Target, 0, len(some))
	for _, m := range some {
		target := observation.Target{Node: m.node()}
		if m.session != nil {
			target.BMC = m.session.Identified
		}
		targets = append(targets, target)
	}
	observer, stateErr := b.currentObserver(ctx)
	observed, err := observer.Observe(ctx, targets...)
	for i, seen := range observed {
		seen.StateErr, some[i].observed = stateErr, seen
	}
	return err
}

// currentObserver returns an observer with fresh holds, and why they could not be read.
func (b *Batch) currentObserver(ctx context.Context) (*observation.Observer, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.holdsRead) < fresh {
		return b.observer, b.stateErr
	}
	limited, cancel := context.WithTimeout(ctx, holdsTimeout)
	defer cancel()
	known, err := b.opts.Known(limited)
	if err != nil {
		known = machines.New(nil, nil)
	}
	b.observer = &observation.Observer{
		Fleet: b.fleet, Known: known, Probe: talos.Prober{}.Probe,
		Admin: observation.Admins(machineconfig.NewAccesses(b.opts.Configs).Of, 0), Config: observation.Configs(b.opts.Configs),
	}
	b.stateErr, b.holdsRead = err, time.Now()
	return b.observer, err
}

// holdsTimeout limits how long the state may take to list the holds. Somebody may have to switch a server off
// while the state is unavailable.
const holdsTimeout = 10 * time.Second

func (m *Machine) refuse(why, hint string) {
	m.Result.Warning = ""
	m.Result.Outcome, m.Result.Error = Refused, why+"; nothing was done; "+hint
}

// ToConfirm returns the machines that a person must confirm. These are all machines whose power is switched, the
// ones that may be on hold, and those at --address, because no inventory says which machine should be there. Before Run, the
// holds are not known.
func (b *Batch) ToConfirm() []*Machine {
	if b.Job.change == nil {
		return nil
	}
	return slices.DeleteFunc(b.remaining(), func(m *Machine) bool { return b.Job.keepsPower && !m.AdHoc() && m.Hold == nil && m.HoldUnknown == nil })
}

// noteUpdate leaves a power cut during a firmware update to a person who is shown that update (I30).
func (m *Machine) noteUpdate(ctx context.Context, isAsked bool) {
	running, isUpdate := errors.AsType[*power.UpdateError](m.session.RefuseUpdate(ctx))

	switch {
	case !isUpdate:
	case isAsked:
		m.Update = running.Reading.DescribeActivity()
		m.session.InterruptUpdate()
	default:
		m.refuse(running.Reading.DescribeActivity(), "wait until it has ended; if it is stuck, run this command at a terminal without --yes, and confirm it")
	}
}
