package machineconfig

import (
	"fmt"
	"net/netip"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
)

// subnets are the subnets of pods and services. A config without them has the defaults of Talos.
type subnets struct{ Pods, Services []string }

func (s *subnets) read(network *yaml.Node) {
	for key, target := range map[string]*[]string{"podSubnets": &s.Pods, "serviceSubnets": &s.Services} {
		if list := Find(network, key); list != nil && len(list.Content) > 0 {
			*target = nil
			for _, item := range list.Content {
				*target = append(*target, item.Value)
			}
		}
	}
}

// Subnets returns the first pod and service subnet that a node's patches set. "" means the default. It
// needs no secrets bundle.
func (s Source) Subnets(n inventory.Node) (pods, services string, err error) {
	data, err := s.readData(n)
	if err != nil {
		return "", "", err
	}
	s.data = &data
	patches, err := s.patches(n)
	found := subnets{Pods: []string{""}, Services: []string{""}}
	for _, p := range patches {
		for d := range input.Documents(p.Data) { // the patch was loaded
			found.read(d.Root)
			found.read(Find(Find(d.Root, "cluster"), "network"))
		}
	}
	return found.Pods[0], found.Services[0], err
}

// SubnetPatch returns the patch that gives configs of a version contract the cluster's subnets.
func (c Cluster) SubnetPatch(versionContract string) string {
	text, indent := "cluster:\n  network:\n", "    "
	if contract, err := config.ParseContractFromVersion(versionContract); err == nil && contract.MultidocKubernetesConfigSupported() {
		text, indent = "apiVersion: v1alpha1\nkind: KubeNetworkConfig\n", ""
	}
	for _, subnet := range [][2]string{{"podSubnets", c.PodSubnet}, {"serviceSubnets", c.ServiceSubnet}} {
		if subnet[1] != "" {
			text += fmt.Sprintf("%s%s: [%q]\n", indent, subnet[0], subnet[1])
		}
	}
	// `cluster init` compares existing files with this text to detect edits, so it must not be reworded.
	return "# The subnets cannot be changed once the cluster runs.\n" + text
}

// around returns the subnet that contains an address, or "".
func (s subnets) around(address string) string {
	addr, err := netip.ParseAddr(address)
	if err != nil {
		return ""
	}
	for _, kind := range []struct {
		name     string
		given    []string
		standard string
	}{{"pod", s.Pods, constants.DefaultIPv4PodCIDR}, {"service", s.Services, constants.DefaultIPv4ServiceCIDR}} {
		given := kind.given
		if len(given) == 0 {
			given = []string{kind.standard}
		}
		for _, subnet := range given {
			if prefix, err := netip.ParsePrefix(subnet); err == nil && prefix.Contains(addr) {
				return fmt.Sprintf("%s subnet %s", kind.name, prefix)
			}
		}
	}
	return ""
}

// Overlap describes an overlap between the node's address and the subnets of its cluster, or
// returns "". Talos does not add such an address to the certificate of its API, and the kubelet
// does not use it (the diagnostic "address-overlap" of Talos). After the installation, nobody could
// reach the node.
func (c Config) Overlap(n inventory.Node) string {
	subnet := c.Of().Facts.Subnets.around(n.IP)
	if subnet == "" {
		return ""
	}
	network := n.IP
	if bits, ok := inventory.MaskBits(n.Netmask); ok {
		if prefix, err := netip.ParseAddr(n.IP); err == nil {
			if masked, err := prefix.Prefix(bits); err == nil {
				network += " (network " + masked.String() + ")"
			}
		}
	}
	return fmt.Sprintf("the %s, which contains the node's ip %s", subnet, network)
}

// OverlapHint says what to do about an overlap.
const OverlapHint = "give the cluster podSubnets and serviceSubnets that contain no machine addresses, such as 172.20.0.0/16 and 172.30.0.0/16; once the cluster is running they cannot be changed"

func (k *checker) overlap() {
	if overlap := k.Overlap(k.node); overlap != "" {
		k.fail(inventory.RuleConfigSubnets, OverlapHint, "has %s: Talos would omit the address from its certificate, and the node would be unreachable", overlap)
	}
}
