package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"

	"github.com/talos-provision/provision/e2e/firmware"
)

// Rack puts a fleet on a bridge instead of loopback. Its machines broadcast their DHCP requests and
// use the standard ports, so a host on the bridge needs no special configuration, and the fleet
// writes none. Config.Network is the provisioning network, with the router at .1 and that host at .2.
//
// The process must be root in a network namespace of its own, which acts as the router and already
// has its address. Tags and LACP are worked out by a model, because many kernels lack their modules.
type Rack struct {
	Bridge string
	// BMCs is the network of the BMCs. The first one is at .2.
	BMCs netip.Prefix
	// Endpoint is the address of the API with Config.Kubernetes. The machine configs must name it.
	Endpoint netip.Addr
	// BootFile, if set, returns the files of the Image Factory in place of stand-ins.
	BootFile func(version, name string) ([]byte, error)
}

// The ports of a Rack.
const (
	rackTFTPPort = 69
	rackBMCPort  = 443
)

// FactoryURL returns the address of the fleet's Image Factory.
func (f *Fleet) FactoryURL() string { return f.factory.url }

func (f *Fleet) startRack(ctx context.Context) (err error) {
	rack := f.config.Rack
	f.tftpPort, f.bmcPort = rackTFTPPort, rackBMCPort
	if f.factory, err = startFactory(ctx, f.address(relayOffset), f.config); err != nil {
		return err
	}
	if f.relay, err = firmware.NewSegment(rack.Bridge); err != nil {
		return err
	}
	f.makeMachines()
	address := rack.BMCs.Masked().Addr().Next()
	for _, m := range f.machines {
		if address = address.Next(); !rack.BMCs.Contains(address) {
			return fmt.Errorf("start a rack: %d BMCs do not fit into %s", len(f.machines), rack.BMCs)
		}
		m.bmcIP = address
		if err := rack.change(netlink.AddrAdd, address); err != nil {
			return err
		}
	}
	if err := f.startBMCs(ctx); err != nil || !f.config.Kubernetes {
		return err
	}
	if err := rack.change(netlink.AddrAdd, rack.Endpoint); err != nil {
		return err
	}
	return f.startKubernetes(ctx)
}

// change adds an address to the bridge or removes it. It ignores the zero value.
func (r *Rack) change(how func(netlink.Link, *netlink.Addr) error, address netip.Addr) error {
	if !address.IsValid() {
		return nil
	}
	bridge, err := netlink.LinkByName(r.Bridge)
	if err == nil {
		err = how(bridge, &netlink.Addr{IPNet: netlink.NewIPNet(address.AsSlice())})
	}
	if err != nil {
		return fmt.Errorf("change the address %s of the bridge %s: %w", address, r.Bridge, err)
	}
	return nil
}

// moveTo makes a machine of a Rack answer at this address, and no longer at its last one. With the
// zero value it answers nowhere, not even to ARP.
func (m *Machine) moveTo(address netip.Addr) {
	rack := m.fleet.config.Rack
	if rack == nil || address == m.onBridge {
		return
	}
	if err := errors.Join(rack.change(netlink.AddrDel, m.onBridge), rack.change(netlink.AddrAdd, address)); err != nil {
		m.log.Error("a machine did not get its address", "machine", m.Name, "error", err)
	}
	m.onBridge = address
}

// served implements firmware.Machine.OnServed.
func (m *Machine) served(what firmware.Served) {
	if what.Lease.IsValid() {
		m.moveTo(what.Lease)
	}
	m.ledger.served(what)
}
