package machineconfig

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
)

// ownNetwork is in a node's own patches, or shared as a whole with the values of the inventory.
var ownNetwork = slices.Concat(mainKeys("machine.network.hostname", "machine.network.interfaces"), wholeKinds(linkKinds...),
	wholeKinds("HostnameConfig", "LinkAliasConfig", "DHCPv4Config", "DHCPv6Config", "Layer2VIPConfig", "HCloudVIPConfig", "EthernetConfig"))

// hasLinksToShare is false for an address on a plain NIC. The inventory gives that to the NIC that boots, whatever its name.
func (r RunningNode) hasLinksToShare() bool {
	l := &r.Config.of().facts.links
	ip, _ := netip.ParseAddr(r.Node.IP) // no link has the zero address
	return (len(l.with(ip)) > 0 || l.leases > 0) && slices.ContainsFunc(l.all, func(one link) bool { return one.virtual && !one.inner || one.mtu != "" })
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

// fromInventory returns an edit of the network with templates for the values that the inventory has for a node.
func (e edit) fromInventory(n inventory.Node) edit {
	e.document, e.value = templated(e.document, "", n), templated(e.value, e.last(), n)
	return e
}

func templated(node *yaml.Node, key string, n inventory.Node) *yaml.Node {
	if node == nil {
		return nil
	}
	own := *node
	if text := templateOf(key, node.Value, n); text != node.Value {
		own.Value, own.Tag, own.Style = text, "!!str", yaml.SingleQuotedStyle
	}
	own.Content = slices.Clone(node.Content)
	for i, child := range node.Content {
		if node.Kind != yaml.MappingNode {
			own.Content[i] = templated(child, key, n)
		} else if i%2 == 1 {
			own.Content[i] = templated(child, node.Content[i-1].Value, n)
		}
	}
	return &own
}

func templateOf(key, text string, n inventory.Node) string {
	bits, hasMask := inventory.MaskBits(n.Netmask)
	switch {
	case text == "":
		return text
	case hasMask && text == fmt.Sprintf("%s/%d", n.IP, bits):
		return "{{ .cidr }}"
	case text == n.IP, strings.HasPrefix(text, n.IP+"/"):
		return "{{ .ip }}" + text[len(n.IP):]
	case key == "gateway" && text == n.Gateway:
		return "{{ .gateway }}"
	case key == "hostname" && strings.HasPrefix(text+".", n.Name+"."):
		return "{{ .name }}" + text[len(n.Name):]
	}
	for i, written := range n.MACs {
		if mac := identity.NormalizeMAC(written); mac != "" { // the inventory takes other spellings than Talos
			value := fmt.Sprintf(`{{ index .macs %d | lower | replace "-" ":"`, i)
			text = strings.NewReplacer(mac, value+" }}", strings.ToUpper(mac), value+" | upper }}",
				"enx"+strings.ReplaceAll(mac, ":", ""), "enx"+value+` | replace ":" "" }}`).Replace(text)
		}
	}
	return text
}
