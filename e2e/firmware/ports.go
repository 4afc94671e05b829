package firmware

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Port is a network port of a machine.
type Port struct {
	// MAC may have any notation that net.ParseMAC accepts.
	MAC  string
	Link Link
}

// Link says what a port is connected to.
type Link int

// The links.
const (
	// Connected reaches the boot services.
	Connected Link = iota
	// NoCable has no carrier.
	NoCable
	// NoDHCP has a carrier, but nobody answers, as in a wrong VLAN.
	NoDHCP
	// OtherNetwork has a DHCP server without boot files, and no route to the boot services.
	OtherNetwork
)

const (
	// romTimeout is the sum of the ROM's waits for an offer.
	romTimeout = time.Minute
	// ifconfTimeout is how long iPXE waits for a carrier (usr/ifmgmt.c), and also the sum of its waits
	// for an offer (config/dhcp.h).
	ifconfTimeout = 15 * time.Second
)

// nic is a Port during a boot.
type nic struct {
	mac  net.HardwareAddr
	link Link
}

// nics returns at least one port.
func (m Machine) nics() ([]*nic, error) {
	ports := m.Ports
	if len(ports) == 0 {
		ports = []Port{{MAC: m.MAC}}
	}
	nics := make([]*nic, len(ports))
	for i, p := range ports {
		mac, err := net.ParseMAC(p.MAC)
		if err != nil {
			return nil, err
		}
		nics[i] = &nic{mac, p.Link}
	}
	return nics, nil
}

// dhcpAsROM tries the ports in order, because each has an entry in the firmware's boot order.
func (b *boot) dhcpAsROM(ctx context.Context, c client) error {
	failures := make([]error, 0, len(b.nics))
	for _, n := range b.nics {
		b.mac, b.open = n.mac, []*nic{n}
		var err error
		switch n.link {
		case Connected:
			err = b.dhcp(ctx, c)
		case NoCable:
			err = fmt.Errorf("%s has no cable (PXE-E61)", n.mac)
		default:
			err = errors.Join(fmt.Errorf("%s got no offer with a boot file", n.mac), b.sleep(ctx, romTimeout))
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
		b.step("%v", err)
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

// probeNICs finds the ports of the iPXE that was loaded. The builds snponly and undionly only drive
// the port that loaded them, as net0.
func (b *boot) probeNICs() {
	if name := b.outcome.NetworkProgram.Name; strings.Contains(name, "snponly") || strings.Contains(name, "undionly") {
		b.nics = slices.Clone(b.open)
	}
}

// nic returns the port with one of iPXE's names, or nil. netX is the one that was opened last
// (net/netdev_settings.c).
func (b *boot) nic(name string) *nic {
	if name == "netX" && len(b.open) > 0 {
		return b.open[len(b.open)-1]
	}
	for i, n := range b.nics {
		if name == "net"+strconv.Itoa(i) {
			return n
		}
	}
	return nil
}

// named returns the ports that a command names, or all if it names none.
func (b *boot) named(names []string) []*nic {
	return slices.DeleteFunc(slices.Clone(b.nics), func(n *nic) bool {
		return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool { return b.nic(name) == n })
	})
}

// ifconf stops at the first port that gets a lease, and closes those that get none
// (hci/commands/ifmgmt_cmd.c).
func (b *boot) ifconf(ctx context.Context, names []string) error {
	err := errors.New("no such network device")
	for _, n := range b.named(names) {
		b.closeNIC(n)
		b.mac, b.open = n.mac, append(b.open, n)
		switch n.link {
		case Connected:
			err = b.dhcpAsIPXE(ctx)
		case OtherNetwork:
			b.step("iPXE: %s has a lease of another network", n.mac)
			err = nil
		default:
			err = errors.Join(fmt.Errorf("%s got no lease", n.mac), b.sleep(ctx, ifconfTimeout))
		}
		if err == nil || ctx.Err() != nil {
			break
		}
		b.closeNIC(n)
	}
	return err
}

func (b *boot) ifclose(names []string) {
	for _, n := range b.named(names) {
		b.closeNIC(n)
	}
}

func (b *boot) closeNIC(n *nic) {
	b.open = slices.DeleteFunc(b.open, func(open *nic) bool { return open == n })
}

// routed reports whether a packet reaches the boot services. Only open ports have routes
// (net/ipv4.c). The default route of another network may take the packet, and here it always does.
func (b *boot) routed() bool {
	return len(b.open) > 0 && !slices.ContainsFunc(b.open, func(n *nic) bool { return n.link != Connected })
}
