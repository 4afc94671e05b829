package settings

import (
	"fmt"
	"net"

	"github.com/talos-provision/provision/pxe"
	"github.com/talos-provision/provision/pxe/dhcp"
	"github.com/talos-provision/provision/pxe/httpboot"
	"github.com/talos-provision/provision/pxe/tftp"
)

// bootOptions returns the options of the boot services, as far as they follow from the file.
func (c *File) bootOptions() (pxe.Options, error) {
	dhcpOptions, err := c.DHCPOptions()
	return pxe.Options{
		DHCP: dhcpOptions,
		TFTP: tftp.Options{
			Listen: c.TFTP.Listen, IPXEDir: c.IPXEDir, MaxTransfers: c.TFTP.MaxTransfers, MaxPerClient: c.TFTP.MaxPerClient,
			SinglePort: c.TFTP.SinglePort, BlockSize: c.TFTP.BlockSize,
		},
		HTTP: pxe.HTTP{Listen: c.HTTP.Listen, Options: httpboot.Options{IPXEDir: c.IPXEDir, MaxTransfers: c.HTTP.MaxTransfers}},
	}, err
}

// BootServices returns the options of the boot services, with the address that this host has at the
// moment. It returns an error if machines cannot boot with them.
func (c *File) BootServices() (pxe.Options, error) {
	if err := c.Works(); err != nil {
		return pxe.Options{}, err
	}
	options, err := c.bootOptions()
	if err == nil && options.DHCP != nil && len(options.DHCP.Interfaces) == 0 {
		options.DHCP.ServerAddress, err = c.ServerAddress()
	}
	return options, err
}

// BootURL returns the address at which BMCs and nodes reach the HTTP service.
func (c *File) BootURL() (string, error) {
	address, err := c.ServerAddress()
	if err != nil {
		return "", err
	}
	_, port, err := net.SplitHostPort(c.HTTP.Listen)
	if err != nil {
		return "", fmt.Errorf("http.listen %s: %w", c.HTTP.Listen, err)
	}
	return "http://" + net.JoinHostPort(address.String(), port), nil
}

// DHCPOptions returns the options of the DHCP server, as far as they follow from the file. They are nil
// if DHCP is off.
func (c *File) DHCPOptions() (*dhcp.Options, error) {
	config, network := c.DHCP, c.Network
	if config.Mode == ModeOff {
		return nil, nil //nolint:nilnil // nil options leave the service out
	}
	if config.Mode == ModeServer && len(config.Subnets) == 0 {
		return nil, fmt.Errorf("dhcp.subnets is empty: set the provisioning network's cidr and range, or dhcp.mode: off if another server provides leases and boot files, or dhcp.mode: proxy if it provides only leases")
	}
	options := &dhcp.Options{
		Listen: config.Listen, BootListen: config.BootListen, RelayPort: config.RelayPort,
		Interface: network.Interface, Interfaces: network.Interfaces, ServerAddress: network.Address,
		Assertive: config.Assertive, Authoritative: config.Authoritative, Unicast: config.Unicast, ReplyDelay: config.ReplyDelay,
		LeaseFile: c.LeaseFile(),
	}
	if config.Mode == ModeProxy {
		options.Mode = dhcp.ModeProxy
		return options, nil
	}
	options.Subnets = c.Subnets()
	return options, nil
}

// Subnets returns the networks in which DHCP gives addresses.
func (c *File) Subnets() []dhcp.Subnet {
	subnets := make([]dhcp.Subnet, 0, len(c.DHCP.Subnets))
	for _, n := range c.DHCP.Subnets {
		subnets = append(subnets, dhcp.Subnet{
			CIDR: n.CIDR, First: n.Range.First, Last: n.Range.Last, Gateway: n.Gateway, DNS: n.DNS, Lease: n.Lease,
		})
	}
	return subnets
}
