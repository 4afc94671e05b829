package fleet

import (
	"context"
	"net"
	"net/netip"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"

	"github.com/talos-provision/provision/e2e/talosnode"
)

// This file follows the Docker provider of `talosctl cluster create`: pkg/provision/providers/docker of
// siderolabs/talos v1.13.9, docker.go for the configs and node.go for the containers.

// containerOptions make the configs of containers, which name neither a disk nor an installer.
func containerOptions() []generate.Option {
	return []generate.Option{generate.WithInstallDisk(""), generate.WithInstallImage(""), generate.WithHostDNSForwardKubeDNSToHost(true)}
}

// inContainer takes the hardware out of the configuration of a machine's Talos. The runtime gives it its
// name, and a veth with its address.
func (m *Machine) inContainer(c talosnode.Config) talosnode.Config {
	if !m.fleet.config.Containers {
		return c
	}
	container := m.Container
	container.Hostname = m.Name
	c.Container, c.UUID, c.Serial, c.Devices = &container, "", "", nil
	c.Connect = func(context.Context, string, string, config.Config) (talosnode.Network, error) {
		mac, err := net.ParseMAC(m.Hardware.MACs[0])
		link := network.NewLinkStatus(network.NamespaceName, "eth0")
		*link.TypedSpec() = network.LinkStatusSpec{
			Index: 2, Type: nethelpers.LinkEther, Kind: "veth", HardwareAddr: nethelpers.HardwareAddr(mac), LinkState: true, OperationalState: nethelpers.OperStateUp,
		}
		prefix := netip.PrefixFrom(m.IP, m.fleet.config.Network.Bits())
		address := network.NewAddressStatus(network.NamespaceName, network.AddressID("eth0", prefix))
		*address.TypedSpec() = network.AddressStatusSpec{Address: prefix, LinkName: "eth0", LinkIndex: 2, Family: nethelpers.FamilyInet4}
		return talosnode.Network{
			Address: m.IP, Client: m.fleet.address(controllerOffset), Links: []*network.LinkStatus{link}, Addresses: []*network.AddressStatus{address},
		}, err
	}
	return c
}
