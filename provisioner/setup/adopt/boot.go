package adopt

import (
	"cmp"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/imager/quirks"
	"github.com/siderolabs/talos/pkg/machinery/kernel"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/provisioner/job/rollout"
)

// bootKeys only matter to a boot from the network.
var bootKeys = []string{"kernelArgs", "interface", "vlan", "mtu", "bond.members", "bond.mode"}

// withBoot returns a node with what a boot from the network needs, which reads no patch. A value that a person has written
// for the node or its cluster stays.
func withBoot(n inventory.Node, m *member) inventory.Node {
	read := n
	if !m.Container {
		read.Gateway = cmp.Or(m.gateway(), n.Gateway)
		read = m.config.WithUplink(read, m.links)
	}
	if !m.Container && !m.secureBoot { // a signed image has its own
		read.KernelArgs = kernelArgs(n.KernelArgs, m)
	}
	written := func(name string) bool { return path.Dir(n.Origin(name).File) != "." }
	for name, values := range map[string][2]*string{
		"kernelArgs": {&n.KernelArgs, &read.KernelArgs}, "interface": {&n.Interface, &read.Interface}, "vlan": {&n.VLAN, &read.VLAN}, "mtu": {&n.MTU, &read.MTU},
	} {
		if !written(name) {
			*values[0] = *values[1]
		}
	}
	if !written("bond.members") && !written("bond.mode") && !strings.Contains(n.KernelArgs, "bond=") {
		n.Bond = read.Bond
	}
	gateways := []string{read.Gateway, n.Gateway}
	if written("gateway") {
		slices.Reverse(gateways)
	}
	n.Gateway = ""
	w, _ := n.Network() // the inventory reports an error
	for _, text := range gateways {
		if gateway, err := netip.ParseAddr(text); err == nil && (w.Address.Contains(gateway) || w.Address.IsSingleIP() || gateway.Is6() && gateway.IsLinkLocalUnicast()) {
			n.Gateway = cmp.Or(n.Gateway, text)
		}
	}
	return n
}

// gateway returns the router in the member's network, or "". A boot from the network has a static address even if the
// config uses DHCP, and Talos then asks for no lease on that NIC.
func (m *member) gateway() string {
	address, _ := m.address()
	if i := slices.IndexFunc(m.platform.Gateways, address.Contains); i >= 0 {
		return m.platform.Gateways[i].String()
	}
	return ""
}

// notForBoot matches the arguments that belong to one boot or to the installed system, that the inventory makes from other keys,
// or that may have a secret. Everybody in the provisioning network can read kernelArgs.
var notForBoot = regexp.MustCompile(`(?i)^(-|BOOT_IMAGE=|BOOTIF=|initrd=|ip=|bond=|vlan=|talos\.(platform|config|experimental|environment|halt_if_installed|hostname)|siderolink)|secret|token|passw|key=|[@?]`)

// kernelArgs adds those of the running node to the inherited ones. Talos reports them since 1.11.
func kernelArgs(inherited string, m *member) string {
	running := strings.Fields(m.Cmdline)
	if len(running) == 0 {
		running = m.config.Install().ExtraArgs
	}
	args := strings.Fields(inherited)
	if len(args) == 0 {
		args = []string{"talos.platform=metal"}
		running = slices.Concat(running, slices.DeleteFunc(kernel.DefaultArgs(quirks.New(m.Version)), func(arg string) bool {
			name, _, _ := strings.Cut(arg, "=")
			return slices.ContainsFunc(running, func(own string) bool { return strings.HasPrefix(own+"=", name+"=") })
		}))
	}
	count := len(args)
	for _, arg := range running {
		arg = strings.TrimSuffix(arg, "=") // Talos writes slab_nomerge in both ways
		if _, err := commandline.Word(arg); err == nil && !notForBoot.MatchString(arg) && !slices.Contains(args, arg) && !slices.Contains(args, arg+"=") {
			args = append(args, arg)
		}
	}
	if inherited != "" && len(args) == count {
		return inherited
	}
	return strings.Join(args, " ")
}

// withRegistry keeps a node with its own Image Factory (I16). A mirror of the public one that the operator has set stays.
func (p *Plan) withRegistry(n inventory.Node, m *member) inventory.Node {
	switch theirs, ours := m.config.InstallerRegistry(), cmp.Or(n.InstallerRegistry, strings.TrimSuffix(p.options.Registry, "/"), rollout.DefaultRegistry); {
	case theirs == "":
	case theirs != rollout.DefaultRegistry:
		n.InstallerRegistry = theirs
	case theirs != ours:
		p.note("%s uses an installer from %s. Installations and upgrades pull it from %s, as set by installerRegistry or upgrade.registry.", m.Hostname, theirs, ours)
	}
	return n
}
