package preflight

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Effect is a change of a machine that needs a permit.
type Effect string

// The effects.
const (
	Arm          Effect = "arm"
	PowerOff     Effect = "power off"
	WipeDisk     Effect = "wipe the system disk of"
	wipeVolumes  Effect = "wipe old volumes of"
	reset        Effect = "reset"
	resetVolumes Effect = "reset the system volumes of"
	wipeEtcd     Effect = "wipe the etcd data of"
	leaveEtcd    Effect = "remove from etcd"
	bootstrap    Effect = "bootstrap etcd on"

	wipeDataDisks  Effect = "wipe data disks of"
	resetDataDisks Effect = "reset data disks of"
)

// effects has the actions whose permit covers each effect.
var effects = map[Effect]Action{
	Arm:          powers,
	PowerOff:     powers | Remove,
	WipeDisk:     Wipe,
	wipeVolumes:  Sweep,
	reset:        Remove,
	resetVolumes: Reset,
	wipeEtcd:     Restore,
	leaveEtcd:    Reinstall | removes,
	bootstrap:    Bootstrap,

	wipeDataDisks:  WipeData,
	resetDataDisks: WipeData | removes,
}

// lifetime is how long after its observation a permit is valid. Callers ask for one right before they
// act, so it only ends for a process that was paused, or for code that has kept a permit over a wait.
const lifetime = 5 * time.Minute

// ErrNoPermit means that an effect was asked for without a valid permit, and did not take place.
var ErrNoPermit = errors.New("not permitted by the preflight checks")

// Permit allows one action on the machine that was observed. Only Check makes a valid one.
type Permit struct {
	machine *observation.Machine
	action  Action
	consent Consent
}

// Machine returns the observation that the permit is for. It is nil for an invalid permit.
func (p Permit) Machine() *observation.Machine { return p.machine }

// Covers returns an error unless the permit allows an effect at this moment.
func (p Permit) Covers(e Effect) error {
	switch {
	case effects[e]&p.action == 0:
		return fmt.Errorf("%s a machine: %w", e, ErrNoPermit)
	case time.Since(p.machine.At) > lifetime:
		return fmt.Errorf("%s %s: %w for more than %s; retry", e, p.machine.Node.Name, ErrNoPermit, lifetime)
	}
	return nil
}

// Resetter resets the node at a host.
type Resetter interface {
	Reset(ctx context.Context, host string) error
	ResetAndReboot(ctx context.Context, host string) error
}

// Reset lets the machine wipe the disks with its system volumes, and switch itself off. One that must
// never be off reboots instead.
func (p Permit) Reset(ctx context.Context, node Resetter) error {
	if err := p.Covers(reset); err != nil {
		return err
	}
	if p.machine.System != observation.Configured {
		return fmt.Errorf("reset %s: %w, because it did not respond; retry", p.machine.Node.Name, ErrNoPermit)
	}
	if !p.machine.Node.BMC.NeverOff {
		return node.Reset(ctx, p.machine.Host)
	}
	return node.ResetAndReboot(ctx, p.machine.Host)
}

// EtcdRemover asks the etcd member on a host to remove another member.
type EtcdRemover interface {
	EtcdRemove(ctx context.Context, host string, member uint64) error
}

// LeaveEtcd lets another control plane remove the machine's member, if it has one. It returns the name
// of that control plane, or "".
func (p Permit) LeaveEtcd(ctx context.Context, reach func(*observation.Machine) EtcdRemover) (by string, err error) {
	if err := p.Covers(leaveEtcd); err != nil {
		return "", err
	}
	etcd := p.machine.Etcd
	if etcd.Member != observation.Yes || etcd.By == nil {
		return "", nil
	}
	if err := reach(etcd.By).EtcdRemove(ctx, etcd.By.Host, etcd.ID); err != nil {
		return "", fmt.Errorf("ask %s to remove it from etcd: %w", etcd.By.Node.Name, err)
	}
	return etcd.By.Node.Name, nil
}

// Bootstrapper begins a new etcd on a host.
type Bootstrapper interface {
	Bootstrap(ctx context.Context, host string) error
}

// Bootstrap begins a new etcd on the machine.
func (p Permit) Bootstrap(ctx context.Context, node Bootstrapper) error {
	if err := p.Covers(bootstrap); err != nil {
		return err
	}
	return node.Bootstrap(ctx, p.machine.Host)
}

// VolumeWiper wipes partitions of a node in maintenance.
type VolumeWiper interface {
	WipeVolumes(ctx context.Context, host string, volumes []talos.Volume, confirm func(talos.Observation) error) error
}

// WipeLeftovers wipes the old system volumes that a new installation would take over.
func (p Permit) WipeLeftovers(ctx context.Context, node VolumeWiper, confirm func(talos.Observation) error) error {
	if err := p.Covers(wipeVolumes); err != nil {
		return err
	}
	return node.WipeVolumes(ctx, p.machine.Host, Leftovers(p.machine), confirm)
}
