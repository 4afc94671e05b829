package outofband

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/talos-provision/provision/bmc"
)

// Job is what a command does with each BMC.
type Job struct {
	// Action names the job in the output, such as "power on".
	Action string
	// WillBe completes the question "These 2 machines will be …".
	WillBe string

	// read reads from the BMC, and puts the answers into the machine. If it is nil, or if the job has a
	// change, the identity is read.
	read step
	// change changes the machine or its BMC. It starts after all BMCs were read and a person has agreed. It
	// is nil for jobs that change nothing.
	change step
	// keepsPower is true if the job does not switch the power. Then nobody is asked about nodes of the inventory,
	// because their identity is checked.
	keepsPower bool
	// switchesOff is true if the job cannot be done by a restart.
	switchesOff bool
	// forOutlets is true if a power driver can do the job, and cuts if it must switch off for that.
	forOutlets, cuts bool
	// grace is how long the operating system may take to shut down.
	grace time.Duration
	// powersOn reports whether the job switches a machine on, which must wait for the power window (I10). It
	// may be nil.
	powersOn func(*Machine) bool
}

type step func(context.Context, *Machine) error

// Info reads the identity, the power and the boot override.
func Info() Job { return Job{Action: "info"} }

func readIdentity(ctx context.Context, m *Machine) error {
	id, err := m.client.Identify(ctx)
	if err != nil {
		return err
	}
	m.setIdentity(id)
	return nil
}

func (m *Machine) setIdentity(id bmc.Identity) {
	m.Identity, m.Result.PowerState, m.Result.Boot = id, id.PowerState, &id.Boot
}

// Consoles reads how the serial line and the screen are reached.
func Consoles() Job {
	return Job{Action: "console", read: func(ctx context.Context, m *Machine) (err error) {
		if m.URL, err = url.Parse(m.client.URL()); err != nil {
			return err
		}
		// ssh would take such a value for an option, and people who may change the inventory must not run programs here.
		if strings.HasPrefix(m.URL.Hostname(), "-") || strings.HasPrefix(m.BMC.Username, "-") {
			return errors.New("the BMC host or username starts with a dash: fix bmc.address or bmc.username")
		}
		m.Consoles, err = m.client.Consoles(ctx)
		return err
	}}
}

// PowerStatus reads whether machines are on.
func PowerStatus() Job {
	return Job{Action: "power status", forOutlets: true, read: func(ctx context.Context, m *Machine) (err error) {
		m.Result.PowerState, err = m.client.PowerState(ctx)
		return err
	}}
}

// PowerOn switches on the machines that are off.
func PowerOn() Job {
	return Job{
		Action: "power on", WillBe: "POWERED ON", forOutlets: true,
		powersOn: func(m *Machine) bool { return m.Identity.PowerState != bmc.On },
		change:   func(ctx context.Context, m *Machine) error { return m.setPower(bmc.On, m.session.PowerOn(ctx)) },
	}
}

// PowerOff switches machines off. Their operating system has the time grace to shut down.
func PowerOff(grace time.Duration) Job {
	return Job{Action: "power off", WillBe: "POWERED OFF", forOutlets: true, cuts: true, grace: grace, switchesOff: true, change: func(ctx context.Context, m *Machine) error {
		return m.setPower(bmc.Off, m.session.ShutDown(ctx, m.permit, grace))
	}}
}

// PowerCycle switches machines off like PowerOff, and on again.
func PowerCycle(grace time.Duration) Job {
	return Job{
		Action: "power cycle", WillBe: "POWER CYCLED", forOutlets: true, cuts: true, grace: grace,
		switchesOff: grace > 0, powersOn: func(*Machine) bool { return true },
		change: func(ctx context.Context, m *Machine) error {
			return m.setPower(bmc.On, m.session.PowerCycle(ctx, m.permit, grace))
		},
	}
}

// setPower records the power state after a power command. It is unknown if the command failed.
func (m *Machine) setPower(reached bmc.PowerState, err error) error {
	m.Result.PowerState = reached
	if err != nil {
		m.Result.PowerState = bmc.Unknown
	}
	m.Result.Boot = nil // the machine may have used the one-time override for this boot
	return err
}

// Boot sets a one-time boot, and reads it back (I4).
func Boot(r bmc.BootRequest) Job {
	kind := string(r.Kind)
	return Job{Action: "boot " + kind, WillBe: "set to boot once by " + kind, keepsPower: true, change: func(ctx context.Context, m *Machine) error {
		now, err := m.session.Arm(ctx, m.permit, r)
		m.Result.Boot = &now
		if err != nil {
			return err
		}
		m.Result.Warning = m.Identity.ModeChange.String()
		if now.Lasting() {
			m.Result.Warning = strings.TrimPrefix(m.Result.Warning+"; this BMC keeps the boot override for every boot, not only for the next one; remove it after that boot: provision bmc boot clear "+m.flag(), "; ")
		}
		return nil
	}}
}

// ClearBoot removes the boot override.
func ClearBoot() Job {
	return Job{Action: "boot clear", WillBe: "reset to the default boot order", keepsPower: true, change: func(ctx context.Context, m *Machine) error {
		if err := m.client.ClearBootOverride(ctx); err != nil {
			return err
		}
		now, err := m.client.BootOverride(ctx)
		m.Result.Boot = &now
		return err
	}}
}

// ListMedia reads the virtual drives.
func ListMedia() Job { return Job{Action: "media list", read: readMedia} }

func readMedia(ctx context.Context, m *Machine) (err error) {
	m.Result.Media, err = m.client.Media(ctx)
	return err
}

// InsertMedia inserts an image into the virtual CD drive.
func InsertMedia(uri string) Job {
	return Job{Action: "media insert", WillBe: "given the medium " + uri, keepsPower: true, change: func(ctx context.Context, m *Machine) error {
		if err := m.client.InsertMedia(ctx, uri); err != nil {
			return err
		}
		return readMedia(ctx, m)
	}}
}

// EjectMedia empties the virtual drives.
func EjectMedia() Job {
	return Job{Action: "media eject", WillBe: "made to eject their virtual media", keepsPower: true, change: func(ctx context.Context, m *Machine) error {
		if err := m.client.EjectMedia(ctx); err != nil {
			return err
		}
		return readMedia(ctx, m)
	}}
}
