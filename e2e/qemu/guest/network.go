package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/vishvananda/netlink"

	"github.com/talos-provision/provision/e2e/internal/talosnet"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// linkWait is how long a driver may take to create its interface and find a carrier.
const linkWait = 15 * time.Second

type logf func(format string, args ...any)

// network gives the kernel the links, addresses and routes that Talos would. It has no bonds.
type network struct {
	cmdline string
	log     logf
	// cards have the names that udev would give them, and devices are the same cards in the kernel.
	cards   []talosnet.Card
	devices []netlink.Link
}

// findCards waits until a card has a carrier.
func (n *network) findCards(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, linkWait)
	defer cancel()
	for {
		all, err := netlink.LinkList()
		if err != nil {
			return fmt.Errorf("listing network interfaces: %w", err)
		}
		n.cards, n.devices = nil, nil
		for _, link := range all {
			if err := netlink.LinkSetUp(link); err != nil {
				return fmt.Errorf("bringing the interface %s up: %w", link.Attrs().Name, err)
			}
			if link.Attrs().Flags&net.FlagLoopback == 0 {
				carrier := sysfs("/sys/class/net/"+link.Attrs().Name, "carrier") == "1"
				n.devices = append(n.devices, link)
				n.cards = append(n.cards, talosnet.Card{Name: fmt.Sprintf("eno%d", len(n.devices)), MAC: link.Attrs().HardwareAddr, Carrier: carrier})
			}
		}
		if slices.ContainsFunc(n.cards, func(card talosnet.Card) bool { return card.Carrier }) {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("no network interface had a carrier in %s: give the machine a NIC whose driver is in the initramfs", linkWait)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// connect implements talosnode.Config.Connect. It uses the kernel's real command line, and asks for a
// lease only if there is no static address.
func (n *network) connect(ctx context.Context, version, _ string, cfg config.Config) (talosnode.Network, error) {
	settings, err := talosnet.Configure(version, n.cards, n.cmdline, cfg)
	if err != nil {
		return talosnode.Network{}, err
	}
	if settings.Ignored != nil {
		n.log("ignoring the network configuration of the command line, as Talos would: %v", settings.Ignored)
	}
	result := talosnode.Network{Links: settings.Statuses()}
	var asking []netlink.Link
	for _, link := range settings.Links {
		if !link.Up {
			continue
		}
		device, err := n.device(settings, link)
		if err != nil {
			return result, err
		}
		if err := assign(device, link, n.log); err != nil {
			return result, fmt.Errorf("configuring the interface %s: %w", link.Name, err)
		}
		if len(link.Addresses) > 0 {
			result.Address = link.Addresses[len(link.Addresses)-1].Addr()
		}
		if link.DHCP && cmp.Or(link.Parent, link).Carrier {
			asking = append(asking, device)
		}
	}
	if !result.Address.IsValid() {
		if result.Address, err = lease(ctx, asking, n.log); err != nil {
			return result, err
		}
	}
	resolver := fmt.Appendf(nil, "nameserver %s\n", settings.Nameservers(nil)[0])
	return result, errors.Join(os.MkdirAll("/etc", 0o755), os.WriteFile("/etc/resolv.conf", resolver, 0o644))
}

// device returns the kernel's interface for a link, and creates that of a VLAN.
func (n *network) device(settings *talosnet.Settings, link *talosnet.Link) (netlink.Link, error) {
	card := slices.Index(settings.Links, cmp.Or(link.Parent, link))
	if card >= len(n.devices) {
		return nil, fmt.Errorf("the network is configured on %s, but the guest has no bonds", link.Name)
	}
	if link.Parent == nil {
		return n.devices[card], nil
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.ParentIndex, attrs.Flags = link.Name, n.devices[card].Attrs().Index, net.FlagUp
	if err := netlink.LinkAdd(&netlink.Vlan{LinkAttrs: attrs, VlanId: int(link.VLAN)}); err != nil && !errors.Is(err, os.ErrExist) {
		return nil, fmt.Errorf("adding VLAN %d on %s: %w", link.VLAN, link.Parent.Name, err)
	}
	return netlink.LinkByName(link.Name)
}

// assign replaces the addresses and routes of an interface by those of the link.
func assign(device netlink.Link, link *talosnet.Link, log logf) error {
	old, err := netlink.AddrList(device, netlink.FAMILY_V4)
	for _, address := range slices.Backward(old) { // the routes go with the last one
		err = errors.Join(err, netlink.AddrDel(device, &address))
	}
	for _, address := range link.Addresses {
		err = errors.Join(err, netlink.AddrReplace(device, &netlink.Addr{IPNet: ipNet(address)}))
	}
	var gateway netip.Addr
	for _, route := range link.Routes {
		scope := netlink.SCOPE_LINK
		if route.Gateway.IsValid() {
			scope, gateway = netlink.SCOPE_UNIVERSE, route.Gateway
		}
		err = errors.Join(err, netlink.RouteReplace(&netlink.Route{
			LinkIndex: device.Attrs().Index, Dst: ipNet(route.Destination.Masked()), Gw: route.Gateway.AsSlice(), Scope: scope, Priority: int(route.Metric),
		}))
	}
	for _, address := range link.Addresses {
		log("%s has the address %s, gateway %s", link.Name, address, gateway)
	}
	return err
}

func ipNet(prefix netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: prefix.Addr().AsSlice(), Mask: net.CIDRMask(prefix.Bits(), prefix.Addr().BitLen())}
}
