// Package qemu runs complete machines: QEMU with real firmware, on a bridge in its own network
// namespace. A Redfish service switches a Machine on and off. Each power-on is one QEMU process.
package qemu

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/qemu/disk"
)

// Config describes a machine.
type Config struct {
	// Name is used in logs and file names. It may contain letters, digits and dashes.
	Name string
	// Dir is the folder for the machine's files. It must exist, and no other machine may use it.
	Dir string
	// Firmware is UEFI (default), SecureUEFI, BIOS or ARM64.
	Firmware Firmware
	// Serial, UUID, Manufacturer and Product are values of SMBIOS type 1, BoardSerial of type 2,
	// and ChassisSerial of type 3.
	Serial, BoardSerial, ChassisSerial, UUID, Manufacturer, Product string
	// MAC is the address of the card that has the cable, such as 52:54:00:12:34:56.
	MAC string
	// UnpluggedMAC, if set, is the address of a card without a cable that comes before it.
	UnpluggedMAC string
	// SecondMAC, if set, is the address of a second NIC on the same bridge. The firmware does not boot from it.
	SecondMAC string
	// Disk is a raw disk image. If it is empty, the machine gets a disk that prints disk.Marker
	// when it boots.
	Disk string
	// DataDisks follow Disk, in this order. The firmware does not boot from them.
	DataDisks []DataDisk
	// KeepVariables keeps the EFI variables in Dir across power cycles, as an installed boot loader needs.
	KeepVariables bool
	// DefaultNetworkFirst makes the machine try the network before the disk. The default is the
	// disk first.
	DefaultNetworkFirst bool
	// HTTPBoot makes a UEFI firmware boot from the network by HTTP only, never by PXE.
	HTTPBoot bool
	// Kernel, Initramfs and Cmdline, if set, are booted directly without a boot loader.
	Kernel, Initramfs, Cmdline string
	// Memory is in MiB, by default 512. The real Talos needs 2048.
	Memory int
	// CPUs is the number of vCPUs, by default 1. CPU, if set, replaces the board's model for QEMU's -cpu.
	CPUs int
	CPU  string
	// Accelerator is the value for QEMU's -accel. The default is "tcg", because a KVM device can
	// exist and not work.
	Accelerator string
	// WarmReset, if set, returns what the machine boots after its system has reset it, because the
	// override of its BMC may still be active. If it is nil, the machine uses the default order.
	WarmReset func() redfishtest.Boot
	// Log may be nil.
	Log *slog.Logger
}

// DataDisk is a raw disk image.
type DataDisk struct {
	Path     string
	ReadOnly bool
	// Serial may be empty. Virtio has room for 20 characters.
	Serial string
	Bus    Bus
	// BootsFirst puts a virtio disk before the system disk in the boot order.
	BootsFirst bool
}

// Bus is how a disk is attached.
type Bus int

// The buses. The namespace of an NVMeSubsystem can have several controllers, as that of an enterprise drive.
const (
	Virtio Bus = iota
	NVMeSubsystem
	USB
)

// Machine is one computer. It implements redfishtest.Machine.
type Machine struct {
	config  Config
	network *Network
	// secondTap is empty without a second NIC.
	tap, secondTap string

	mu     sync.Mutex
	run    *run // nil when off
	boots  []redfishtest.Boot
	closed bool
}

var _ redfishtest.Machine = (*Machine)(nil)

var errClosed = errors.New("the machine was removed")

// NewMachine creates a machine that is off and connects it to the network. The caller must Close it
// before the network.
func NewMachine(ctx context.Context, network *Network, config Config) (*Machine, error) {
	config.Firmware = cmp.Or(config.Firmware, UEFI)
	config.Memory = cmp.Or(config.Memory, 512)
	config.Accelerator = cmp.Or(config.Accelerator, "tcg")
	if config.Log == nil {
		config.Log = slog.New(slog.DiscardHandler)
	}
	m := &Machine{config: config, network: network}
	if config.Disk == "" {
		m.config.Disk = filepath.Join(config.Dir, "disk.img")
		if err := writeDisk(ctx, config.Firmware, m.config.Disk); err != nil {
			return nil, fmt.Errorf("machine %s: %w", config.Name, err)
		}
	}
	tap, err := network.addTap(ctx)
	if err != nil {
		return nil, fmt.Errorf("machine %s: %w", config.Name, err)
	}
	m.tap = tap
	if config.SecondMAC != "" {
		if m.secondTap, err = network.addTap(ctx); err != nil {
			return nil, fmt.Errorf("machine %s: %w", config.Name, err)
		}
	}
	return m, nil
}

func writeDisk(ctx context.Context, firmware Firmware, path string) error {
	if firmware == BIOS {
		return disk.WriteBIOS(path)
	}
	return disk.WriteUEFI(ctx, path)
}

// PowerOn starts the machine and returns when its processor runs. It does nothing if the machine is
// on. The context limits the call, not the machine.
func (m *Machine) PowerOn(ctx context.Context, boot redfishtest.Boot) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return fmt.Errorf("powering on %s: %w", m.config.Name, errClosed)
	}
	if m.run != nil {
		return nil
	}
	return m.start(ctx, boot)
}

// start powers the machine on. The caller holds the lock.
func (m *Machine) start(ctx context.Context, boot redfishtest.Boot) error {
	m.boots = append(m.boots, boot)
	fail := func(err error) error {
		return fmt.Errorf("powering on %s: %w", m.config.Name, err)
	}
	firmware, err := m.firmwareArgs()
	if err != nil {
		return fail(err)
	}
	rom, err := optionROM(m.config.Firmware)
	if err != nil {
		return fail(err)
	}
	args := append(m.args(boot, m.serialPath(len(m.boots)), rom), firmware...)
	r, err := startRun(ctx, m.network, m.config.Firmware.program(), m.path("qemu.err"), args)
	if err != nil {
		return fail(err)
	}
	if m.config.UnpluggedMAC != "" {
		// QEMU has no option for this. The firmware needs seconds before it looks at a card.
		if _, err := r.control.WriteString(`{"execute":"set_link","arguments":{"name":"unplugged","up":false}}` + "\n"); err != nil {
			return fail(errors.Join(err, r.stop()))
		}
	}
	m.run = r
	m.config.Log.Info("machine powered on", "machine", m.config.Name, "target", boot.Target, "mode", boot.Mode, "pid", r.process.PID())
	go m.follow(r)
	return nil
}

// follow waits until the machine switches itself off or resets itself. After a reset, the machine
// boots what its BMC says at that time: a one-time boot target has been used up.
func (m *Machine) follow(r *run) {
	reset := r.awaitShutdown()
	_ = r.process.Kill()
	var boot redfishtest.Boot
	if reset && m.config.WarmReset != nil {
		boot = m.config.WarmReset() // without the lock, because the BMC asks this machine for its power state
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.run != r {
		return // it was switched off from outside in the meantime
	}
	m.run = nil
	m.config.Log.Info("machine stopped by itself", "machine", m.config.Name, "reset", reset)
	if !reset || m.closed {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	if err := m.start(ctx, boot); err != nil {
		m.config.Log.Error("machine does not come back from a reset", "machine", m.config.Name, "error", err)
	}
}

// PowerOff cuts the power and returns when the process has ended.
func (m *Machine) PowerOff(context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.stop()
}

// stop powers the machine off. The caller holds the lock.
func (m *Machine) stop() error {
	if m.run == nil {
		return nil
	}
	r := m.run
	m.run = nil
	if err := r.stop(); err != nil {
		return fmt.Errorf("powering off %s: %w", m.config.Name, err)
	}
	m.config.Log.Info("machine powered off", "machine", m.config.Name)
	return nil
}

// Powered reports whether the machine is on. A machine that shut itself down is off.
func (m *Machine) Powered() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.run != nil
}

// Boots returns every power-on so far. Resets by the machine itself are included and have no
// target.
func (m *Machine) Boots() []redfishtest.Boot {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]redfishtest.Boot(nil), m.boots...)
}

// Name returns the machine's name.
func (m *Machine) Name() string { return m.config.Name }

// Close powers the machine off permanently and removes its port. It may be called again.
func (m *Machine) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil
	}
	m.closed = true
	err := m.stop()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if m.secondTap != "" {
		err = errors.Join(err, m.network.removeTap(ctx, m.secondTap))
	}
	return errors.Join(err, m.network.removeTap(ctx, m.tap))
}

// SerialPath returns the file with the output since the last power-on.
func (m *Machine) SerialPath() string { return m.serialPath(len(m.Boots())) }

func (m *Machine) serialPath(powerOn int) string {
	return m.path("serial-" + strconv.Itoa(powerOn) + ".log")
}

func (m *Machine) path(name string) string { return filepath.Join(m.config.Dir, name) }
