package machineconfig

import (
	"net/netip"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// AutoHostnameLabel marks an adopted node whose config has no hostname, so that the patch which names new nodes skips it.
const AutoHostnameLabel = "talosHostname"

var (
	hostnamePlaces = append(mainKeys("machine.network.hostname"), wholeKinds("HostnameConfig")...)
	// ownNetwork is in a node's own patches, or shared with the values of the inventory: the hostname, and the links as a whole.
	ownNetwork = slices.Concat(hostnamePlaces, mainKeys("machine.network.interfaces"), wholeKinds(strings.Fields(effective.LinkKinds)...), wholeKinds("EthernetConfig"))
)

// usesDHCP reports whether a config leaves the node's address to DHCP, by a setting or by default.
func (r RunningNode) usesDHCP() bool {
	l := &r.Config.of().facts.links
	ip, _ := netip.ParseAddr(r.Node.IP) // no link has the zero address
	return len(l.with(ip)) == 0 && (l.leases > 0 || !l.documented && !(&checker{Config: r.Config, node: r.Node}).imageHas("ip="))
}

// mostOfRole reports whether something holds for most nodes of a role. It is false if there are none.
func (d *deriver) mostOfRole(role string, holds func(RunningNode) bool) bool {
	lead := 0
	for _, r := range d.Nodes {
		if r.Node.MachineType() == role {
			lead += map[bool]int{true: 1, false: -1}[holds(r)]
		}
	}
	return lead > 0
}

// workersUseDHCP reports whether a new worker is to use DHCP. The inventory would give it a static address.
func (d *deriver) workersUseDHCP() bool {
	return d.mostOfRole(d.modelFor("worker").MachineType(), RunningNode.usesDHCP)
}

// hasLinksToShare is false for a static address on a plain NIC. The inventory gives that to the NIC that boots, whatever its name.
func (r RunningNode) hasLinksToShare() bool {
	l := &r.Config.of().facts.links
	ip, _ := netip.ParseAddr(r.Node.IP) // no link has the zero address
	return (len(l.with(ip)) > 0 || l.leases > 0) && slices.ContainsFunc(l.all, func(one link) bool { return one.virtual && !one.inner || one.mtu != "" })
}

// nameNewNodes returns the patch with the hostname of a new node, if its siblings have none to share. It marks the
// nodes that must stay without one. Talos takes their names from DHCP, or makes them up.
func (d *deriver) nameNewNodes() tree {
	unnamed := func(r RunningNode) bool { return r.Config.Hostname() == "" && installable(r.Node) }
	named := func(r RunningNode) bool { return !unnamed(r) }
	i := slices.IndexFunc(d.Nodes, func(r RunningNode) bool { return unnamed(r) && !d.mostOfRole(r.Node.MachineType(), named) })
	if i < 0 || !d.dhcp && !d.Nodes[i].hasLinksToShare() { // then a new node has its network from the inventory
		return nil
	}
	for _, r := range d.Nodes {
		if r.Config.Hostname() == "" {
			r.Node.Labels[AutoHostnameLabel] = "auto"
		}
	}
	text := "machine:\n  network:\n    hostname: '{{ .name }}'\n"
	if d.Nodes[i].Config.hasKind("HostnameConfig") {
		text = "apiVersion: v1alpha1\nkind: HostnameConfig\nauto: \"off\"\nhostname: '{{ .name }}'\n"
	}
	patch, _ := documentsOf([]byte(text)) // both are valid
	return patch
}

// withoutOwnAddresses removes what the inventory cannot give to another node: further addresses, and tunnels with their keys.
func (t *tree) withoutOwnAddresses(ip string, keepVIP bool) {
	*t = slices.DeleteFunc(*t, func(d document) bool {
		return d.kind == "WireguardConfig" || d.kind == "HCloudVIPConfig" || d.kind == "Layer2VIPConfig" && !keepVIP
	})
	strip := func(link *yaml.Node) {
		keepItems(link, "addresses", func(item *yaml.Node) bool {
			host, _, _ := strings.Cut(item.Value+scalar(item, "address"), "/")
			return host == ip
		})
		keepItems(link, "routes", func(route *yaml.Node) bool { return scalar(route, "source") == "" || scalar(route, "source") == ip })
		if vip := find(link, "vip"); !keepVIP || len(keysOf(vip)) > 1 { // that of a cloud has a token
			setValue(link, []string{"vip"}, nil)
		}
	}
	for i, d := range *t {
		if network := find(d.root, "machine", "network"); d.kind == mainKind && network != nil {
			keepItems(network, "interfaces", func(device *yaml.Node) bool { return find(device, "wireguard") == nil })
			for _, link := range slices.Concat(findAll(network, "interfaces"), findAll(network, "interfaces", "vlans")) {
				strip(link)
			}
			d.content, _ = yaml.Marshal(d.root) // it was read as YAML
			(*t)[i], _ = d.normalized()         // Talos writes some empty lists
		} else if slices.Contains(linkKinds, d.kind) {
			strip(d.root)
		}
	}
}

// keepItems filters a list in a mapping, and removes it if nothing is left.
func keepItems(mapping *yaml.Node, key string, keep func(*yaml.Node) bool) {
	list := find(mapping, key)
	if list == nil {
		return
	}
	if list.Content = slices.DeleteFunc(list.Content, func(item *yaml.Node) bool { return !keep(item) }); len(list.Content) == 0 {
		setValue(mapping, []string{key}, nil)
	}
}
