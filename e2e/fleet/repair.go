package fleet

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// These methods are a technician who pulls the power cord, swaps a part, and leaves the machine off.

// ReplaceBoard puts in an identical mainboard. It has another board serial and UUID, other MACs, and a BMC with a key of
// its own, which gets the address and the login of the old one.
func (m *Machine) ReplaceBoard(ctx context.Context) error {
	return m.repair(ctx, func() {
		m.change(func(s *talosnode.DiskState) {
			if s.Installed() {
				s.InstalledOn = cmp.Or(s.InstalledOn, m.Hardware.UUID)
			}
		})
		m.renewBoard()
	})
}

// ReplaceServer puts a new server with empty disks at the address of the BMC.
func (m *Machine) ReplaceServer(ctx context.Context) error {
	return m.repair(ctx, func() {
		m.renewBoard()
		m.Hardware.Serial = fmt.Sprintf("S4NEW%03d%04d", m.repairs, m.index+1)
		m.Hardware.ChassisSerial = fmt.Sprintf("C4NEW%03d%04d", m.repairs, m.index+1)
		m.change(func(s *talosnode.DiskState) { *s = talosnode.DiskState{} })
	})
}

// ReplaceNIC gives the card at an index another MAC.
func (m *Machine) ReplaceNIC(ctx context.Context, card int) error {
	return m.repair(ctx, func() { m.renewMAC(card) })
}

// ReplaceDisk takes the disk at a path away, with all that is on it, and puts an empty one in. The new one may have another path.
func (m *Machine) ReplaceDisk(path string, with talosnode.Device) {
	m.unplug()
	m.Devices = slices.DeleteFunc(slices.Clone(m.devices()), func(d talosnode.Device) bool { return d.Path == path })
	m.Devices = append(m.Devices, with)
	m.change(func(s *talosnode.DiskState) {
		isOnIt := func(p talosnode.Partition) bool { return p.Disk == path }
		s.Others, s.Remnants = slices.DeleteFunc(s.Others, isOnIt), slices.DeleteFunc(s.Remnants, isOnIt)
		if s.Device == path {
			*s = talosnode.DiskState{Others: s.Others, Remnants: s.Remnants}
		}
	})
}

// repair starts the BMC again after the swap, so that it reports the new parts.
func (m *Machine) repair(ctx context.Context, swap func()) error {
	m.unplug()
	m.bmc.Close()
	m.repairs++
	m.Hardware.MACs = slices.Clone(m.Hardware.MACs)
	swap()
	return m.fleet.startBMC(ctx, m)
}

func (m *Machine) renewBoard() {
	m.Hardware.BoardSerial = fmt.Sprintf("ZM4NEW%02d%04d", m.repairs, m.index+1)
	m.Hardware.UUID = fmt.Sprintf("7a1e%04x-0000-4000-8000-0cc47a%06x", m.repairs, m.index+1)
	for card := range m.Hardware.MACs {
		m.renewMAC(card)
	}
	m.certificate = nil
	m.broken.resume()
}

func (m *Machine) renewMAC(card int) {
	m.Hardware.MACs[card] = fmt.Sprintf("0c:c4:7a:%x%x:%02x:%02x", m.repairs&0xf, card&0xf, (m.index+1)>>8, (m.index+1)&0xff)
	if m.lease.card == card {
		m.lease = lease{}
	}
}

// BMCFingerprint returns the value of bmc.fingerprint for the key that the BMC has now.
func (m *Machine) BMCFingerprint() string { return bmc.Fingerprint(m.certificate.Leaf) }

func renewBMCKey(_ context.Context, m *Machine) error {
	certificate, err := m.fleet.authority.Certificate(m.bmcIP.String())
	if err != nil {
		return err
	}

	m.certificate = certificate
	m.bmc.ReplaceCertificate(certificate)

	return nil
}
