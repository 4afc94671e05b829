package derive

import (
	"net/netip"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// AutoHostnameLabel marks an adopted node whose config has no hostname, so that the patch which names new nodes skips it.
const AutoHostnameLabel = "talosHostname"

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
	return d.mostOfRole(d.modelFor("worker").MachineType(), func(r RunningNode) bool { return r.Config.UsesDHCP(r.Node) })
}

// hasLinksToShare is false for a static address on a plain NIC. The inventory gives that to the NIC that boots, whatever its name.
func (r RunningNode) hasLinksToShare() bool {
	l := &r.Config.Of().Facts.Links
	ip, _ := netip.ParseAddr(r.Node.IP) // no link has the zero address
	return (len(l.With(ip)) > 0 || l.Leases > 0) && slices.ContainsFunc(l.All, func(one machineconfig.Link) bool { return one.Virtual && !one.Inner || one.MTU != "" })
}

// nameNewNodes returns the patch with the hostname of a new node, if its siblings have none to share. It marks the
// nodes that must stay without one. Talos takes their names from DHCP, or makes them up.
func (d *deriver) nameNewNodes() machineconfig.Tree {
	unnamed := func(r RunningNode) bool { return r.Config.Hostname() == "" && machineconfig.Installable(r.Node) }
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
	if d.Nodes[i].Config.HasKind("HostnameConfig") {
		text = "apiVersion: v1alpha1\nkind: HostnameConfig\nauto: \"off\"\nhostname: '{{ .name }}'\n"
	}
	patch, _ := machineconfig.DocumentsOf([]byte(text)) // both are valid
	return patch
}

// withoutOwnAddresses removes what the inventory cannot give to another node: further addresses, and tunnels with their keys.
func withoutOwnAddresses(t *machineconfig.Tree, ip string, keepVIP bool) {
	*t = slices.DeleteFunc(*t, func(d machineconfig.Document) bool {
		return d.Kind == "WireguardConfig" || d.Kind == "HCloudVIPConfig" || d.Kind == "Layer2VIPConfig" && !keepVIP
	})
	strip := func(link *yaml.Node) {
		keepItems(link, "addresses", func(item *yaml.Node) bool {
			host, _, _ := strings.Cut(item.Value+machineconfig.Scalar(item, "address"), "/")
			return host == ip
		})
		keepItems(link, "routes", func(route *yaml.Node) bool {
			return machineconfig.Scalar(route, "source") == "" || machineconfig.Scalar(route, "source") == ip
		})
		if vip := machineconfig.Find(link, "vip"); !keepVIP || len(machineconfig.KeysOf(vip)) > 1 { // that of a cloud has a token
			machineconfig.SetValue(link, []string{"vip"}, nil)
		}
	}
	for i, d := range *t {
		if network := machineconfig.Find(d.Root, "machine", "network"); d.Kind == machineconfig.MainKind && network != nil {
			keepItems(network, "interfaces", func(device *yaml.Node) bool { return machineconfig.Find(device, "wireguard") == nil })
			for _, link := range slices.Concat(machineconfig.FindAll(network, "interfaces"), machineconfig.FindAll(network, "interfaces", "vlans")) {
				strip(link)
			}
			d.Content, _ = yaml.Marshal(d.Root) // it was read as YAML
			(*t)[i], _ = d.Normalized()         // Talos writes some empty lists
		} else if slices.Contains(machineconfig.LinkKinds, d.Kind) {
			strip(d.Root)
		}
	}
}

// keepItems filters a list in a mapping, and removes it if nothing is left.
func keepItems(mapping *yaml.Node, key string, keep func(*yaml.Node) bool) {
	list := machineconfig.Find(mapping, key)
	if list == nil {
		return
	}
	if list.Content = slices.DeleteFunc(list.Content, func(item *yaml.Node) bool { return !keep(item) }); len(list.Content) == 0 {
		machineconfig.SetValue(mapping, []string{key}, nil)
	}
}
