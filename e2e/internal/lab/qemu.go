package lab

import (
	"fmt"

	"github.com/talos-provision/provision/e2e/qemu"
)

// ConnectQEMU returns a switch for QEMU machines, with an uplink to the lab's. The router gets the
// address of each VLAN, and routes between it and the provisioning network.
func (l *Lab) ConnectQEMU(vlans ...qemu.VLAN) *qemu.Network {
	l.t.Helper()
	network, err := qemu.NewNetwork(l.t.Context(), qemu.NetworkConfig{VLANs: vlans})
	l.check(err)
	l.t.Cleanup(func() { _ = network.Close() })
	l.Shell(fmt.Sprintf("ip link add qemu up master %s type veth peer name uplink netns %s; ip -n %[2]s link set uplink up master %s", Bridge, network.Name(), qemu.Bridge))
	for _, vlan := range vlans {
		// The sysctl belongs to the namespace of the router.
		l.Shell(fmt.Sprintf("link=%s.%d; ip -n %s link set $link netns $$; ip link set $link up; ip address add %s dev $link; echo 1 >/proc/sys/net/ipv4/ip_forward",
			qemu.Bridge, vlan.ID, network.Name(), vlan.Address))
	}
	return network
}
