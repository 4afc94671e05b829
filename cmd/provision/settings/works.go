package settings

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/pxe"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// Works returns an error if machines can never boot with this configuration on this host. `serve`, a run
// and `doctor` use it, so they give the same reason. Problems that may pass, such as a port in use, are
// found when the services start.
func (c *File) Works() error {
	if err := system.CanBoot(); err != nil {
		return err
	}
	if err := pxe.CheckIPXEDir(c.IPXEDir); err != nil {
		return err
	}
	if _, err := install.ParseDelivery(c.Talos.Delivery); err != nil {
		return err
	}
	if c.Network.Address.Unmap().Is6() && c.DHCP.Mode != ModeOff {
		return fmt.Errorf("network.address %s is IPv6, but DHCP and TFTP need IPv4: give this host an IPv4 address in the provisioning network", c.Network.Address)
	}
	options, err := c.bootOptions()
	if err != nil {
		return err
	}
	if _, err := pxe.New(options); err != nil {
		return err
	}
	if err := c.hasInterfaces(); err != nil {
		return err
	}
	err = c.HasAddress()
	if away := (addressAway{}); errors.As(err, &away) && c.SharesState() {
		err = nil // another controller may have the address at the moment
	}
	return cmp.Or(err, c.listensWhereTold())
}

// listensWhereTold returns an error if DHCP sends machines to an address without TFTP or HTTP.
func (c *File) listensWhereTold() error {
	if c.DHCP.Mode == ModeOff {
		return nil // the other DHCP server may name another TFTP server
	}
	check := func(told ...netip.Addr) error {
		return cmp.Or(listensAt("http.listen", c.HTTP.Listen, told...), listensAt("tftp.listen", c.TFTP.Listen, told...))
	}
	if c.Network.Address.IsValid() && len(c.Network.Interfaces) == 0 {
		return check(c.Network.Address)
	}
	for _, name := range c.interfaces() {
		told, _ := addressesOf(name) // it may get an address later
		if err := check(told...); err != nil {
			return err
		}
	}
	return nil
}

// addressAway says that this host does not have the address that machines are told. It may get it later.
type addressAway struct{ error }

func away(format string, args ...any) error { return addressAway{fmt.Errorf(format, args...)} }

// hasInterfaces returns an error if an interface for DHCP does not exist.
func (c *File) hasInterfaces() error {
	if c.DHCP.Mode == ModeOff {
		return nil
	}
	for _, name := range c.interfaces() {
		if _, err := net.InterfaceByName(name); err != nil {
			return fmt.Errorf("network.interface %s: this host has no such interface; `ip -br address` lists the interfaces", name)
		}
	}
	return nil
}

func (c *File) interfaces() []string {
	if c.Network.Interface != "" {
		return []string{c.Network.Interface}
	}
	return c.Network.Interfaces
}

// HasAddress returns an error if this host does not have the address that machines are told.
func (c *File) HasAddress() error {
	if c.DHCP.Mode == ModeOff {
		return nil // a router or a container's host may have the address, and forward its ports
	}
	if c.Network.Interface != "" {
		if _, err := addressesOf(c.Network.Interface); err != nil {
			return err
		}
	}
	options, err := c.DHCPOptions()
	if err != nil {
		return err
	}
	if err := options.LacksServerAddress(); err != nil {
		return away("network.address: %v", err)
	}
	if len(c.Network.Interfaces) == 0 {
		_, err = c.ServerAddress()
	}
	return err
}

// HasLink returns an error if every interface of this host in the provisioning network has lost its link.
// A host that reaches this network through a router has no such interface, and is not judged.
func (c *File) HasLink() error {
	all, _ := net.Interfaces() // without the list, nothing is known to be down
	address := net.IP(c.Network.Address.AsSlice())
	var down error
	for _, one := range all {
		addresses, _ := one.Addrs()
		serves := slices.Contains(c.interfaces(), one.Name) || len(c.interfaces()) == 0 && slices.ContainsFunc(addresses, func(a net.Addr) bool {
			subnet, ok := a.(*net.IPNet)
			return ok && subnet.Contains(address)
		})
		switch {
		case !serves:
		case one.Flags&net.FlagRunning != 0:
			return nil
		default:
			down = fmt.Errorf("its interface %s has no link in the provisioning network", one.Name)
		}
	}
	return down
}

// Checks returns the health checks of a process that answers machines. A missing address is only a warning,
// because the process must count as healthy to be chosen for a virtual address.
func (c *File) Checks() []api.Check {
	check := api.Check{Name: "address", OK: true, What: "this host has the address that is advertised to machines"}
	if err := c.HasAddress(); err != nil {
		check.Warns, check.What = true, err.Error()
	}
	return []api.Check{check}
}

// addressesOf returns the IPv4 addresses of an interface, or an error if there is none.
func addressesOf(name string) ([]netip.Addr, error) {
	iface, err := net.InterfaceByName(name)
	if err != nil {
		return nil, fmt.Errorf("network.interface %s: %w; `ip -br address` lists the interfaces", name, err)
	}
	addresses, err := iface.Addrs()
	if err != nil {
		return nil, fmt.Errorf("network.interface %s: %w", name, err)
	}
	var found []netip.Addr
	for _, prefix := range dhcp.IPv4(addresses) {
		found = append(found, prefix.Addr())
	}
	if len(found) == 0 {
		return nil, away("network.interface: %s has no IPv4 address: give it one, for example with `ip address add ADDRESS/24 dev %s`", name, name)
	}
	return found, nil
}
