package machineconfig

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
)

// templater replaces the values that the inventory has for a node by templates, so that an edit of the inventory reaches the node.
type templater struct {
	node inventory.Node
	// shared means that other nodes read the result too.
	shared bool
	// named means that the node's name in a setting stands for the name of any node.
	named  bool
	uplink uplink
	// connected are the links that rest on the same NICs as the node's address.
	connected map[string]bool
}

func (r RunningNode) templater(shared bool) templater {
	l := &r.Config.of().facts.links
	ip, _ := netip.ParseAddr(r.Node.IP) // no link has the zero address
	t := templater{node: r.Node, shared: shared, connected: map[string]bool{}}
	t.uplink, _ = l.uplinkOf(ip)
	nics := l.below([]link{l.defined(t.uplink.top.linkRef), t.uplink.top})
	for _, one := range l.all {
		if slices.ContainsFunc(l.below([]link{one}), func(nic linkRef) bool { return slices.Contains(nics, nic) }) {
			t.connected[one.name+canonical(one.selector)] = true
		}
	}
	return t
}

// site is where a value stands. link is the link that the mapping around it describes.
type site struct {
	place
	link string
}

// edit returns an edit with templates, and whether it has any.
func (t templater) edit(e edit) (_ edit, changed bool) {
	was, s := e.signature(), site{e.place, scalar(e.document, "name")}
	if strings.Contains(strings.NewReplacer(versionInTemplate, "", talosInTemplate, "").Replace(was), "{{") { // the value's own braces would be executed
		return e, false
	}
	e.document, e.value = t.value(site{place{kind: e.kind}, s.link}, headerOf(e.document)), t.value(s, e.value)
	return e, e.signature() != was
}

func (t templater) value(s site, node *yaml.Node) *yaml.Node {
	if node == nil {
		return nil
	}
	if text, bare := t.template(s, node); bare {
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: bareTag, Style: yaml.SingleQuotedStyle, Value: text}
	} else if text != node.Value {
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Style: yaml.SingleQuotedStyle, Value: text}
	}
	if device := scalar(node, "interface") + canonical(find(node, "deviceSelector")); device != "" {
		s.link = device
	}
	own := *node
	own.Content = slices.Clone(node.Content)
	for i, child := range node.Content {
		if node.Kind != yaml.MappingNode {
			own.Content[i] = t.value(s, child)
		} else if i%2 == 1 {
			own.Content[i] = t.value(site{s.below(node.Content[i-1].Value), s.link}, child)
		}
	}
	return &own
}

// bareTag marks a template that prints a number or a list. The encoder would quote it, which makes a string of it.
const bareTag = "!bare"

var quotedBare = regexp.MustCompile(bareTag + ` '([^']*)'`)

// orRunning returns the template of a field that a node may lack. It then keeps the value that was adopted (I20).
func orRunning(field, value string) string {
	return fmt.Sprintf("{{ .%s | default %q }}", field, value)
}

// template returns what stands for a value, which is its own text if the inventory does not have it.
func (t templater) template(s site, node *yaml.Node) (text string, bare bool) {
	n, key := t.node, s.last()
	if !within(ownNetwork, s.place) {
		return t.setting(s.place, node.Value), false
	}
	onUplink := t.connected[s.link] && !slices.Contains(s.path, "routes")
	inBond := s.link != "" && s.link == t.uplink.bond.name
	switch {
	case node.Kind == yaml.SequenceNode && inBond && (key == "links" || slices.Contains(s.path, "bond") && key == "interfaces"):
		return t.bondMembers(node)
	case node.Value == "":
		return "", false
	case onUplink && node.Value == map[string]string{"mtu": n.MTU, "vlanId": n.VLAN, "vlanID": n.VLAN}[key]:
		return fmt.Sprintf("{{ .%s | default %s }}", strings.TrimSuffix(strings.ToLower(key), "id"), node.Value), true
	case inBond && (key == "mode" || key == "bondMode") && node.Value == n.Bond.Mode:
		return orRunning("bond.mode", node.Value), false
	}
	return t.networkText(key, node.Value), false
}

func (t templater) bondMembers(list *yaml.Node) (text string, same bool) {
	if !slices.EqualFunc(list.Content, t.node.Bond.Members, func(item *yaml.Node, name string) bool { return item.Value == name && !hardwareWords.MatchString(name) }) || len(list.Content) == 0 {
		return "", false
	}
	return `{{ .bond.members | default (list "` + strings.Join(t.node.Bond.Members, `" "`) + `") | toJson }}`, true
}

// setting is template outside of the links. In a shared patch, a node's address means that one node, as in a list of all control planes.
func (t templater) setting(p place, text string) string {
	n := t.node
	for _, v := range []struct {
		places         []place
		value, instead string
	}{
		{endpointPlaces, n.ClusterEndpoint, "{{ .clusterEndpoint }}"},
		{[]place{at(mainKind, "cluster.clusterName"), at("KubeClusterConfig", "clusterName")}, n.Cluster, "{{ .cluster }}"},
		{mainKeys("machine.install.disk"), n.InstallDisk, orRunning("installDisk", n.InstallDisk)},
		{wholeKinds(unattendedKind), matchOfPath(n.InstallDisk), strings.Replace(matchOfPath(n.InstallDisk), n.InstallDisk, orRunning("installDisk", n.InstallDisk), 1)},
		{nameserverPlaces, n.DNS0, orRunning("dns0", n.DNS0)},
		{nameserverPlaces, n.DNS1, orRunning("dns1", n.DNS1)},
		{timeServerPlaces, n.NTP, orRunning("ntp", n.NTP)},
	} {
		if text != "" && text == v.value && within(v.places, p) {
			return v.instead
		}
	}
	if t.named {
		return replaceWord(text, n.Name, "{{ .name }}")
	}
	if t.shared {
		return text
	}
	return t.address(text)
}

func (t templater) address(text string) string {
	n := t.node
	switch bits, hasMask := inventory.MaskBits(n.Netmask); {
	case n.IP == "":
	case hasMask && text == fmt.Sprintf("%s/%d", n.IP, bits):
		return "{{ .cidr }}"
	case text == n.IP, strings.HasPrefix(text, n.IP+"/"):
		return "{{ .ip }}" + text[len(n.IP):]
	}
	return text
}

func (t templater) networkText(key, text string) string {
	n := t.node
	switch {
	case key == "gateway" && text == n.Gateway:
		return "{{ .gateway }}"
	case key == "hostname" && strings.HasPrefix(text+".", n.Name+"."):
		return "{{ .name }}" + text[len(n.Name):]
	case (key == "ip" || key == "name") && text == n.VIP:
		return orRunning("vip", text)
	case slices.Contains([]string{"name", "interface", "parent", "link"}, key):
		text = t.linkName(text)
	}
	if !t.shared { // a node's own patch may name its hardware, whatever the order of macs
		return t.address(text)
	}
	for i, written := range n.MACs {
		if mac := identity.NormalizeMAC(written); mac != "" { // the inventory takes other spellings than Talos
			value := fmt.Sprintf(`{{ index .macs %d | lower | replace "-" ":"`, i)
			text = strings.NewReplacer(mac, value+" }}", strings.ToUpper(mac), value+" | upper }}",
				"enx"+strings.ReplaceAll(mac, ":", ""), "enx"+value+` | replace ":" "" }}`).Replace(text)
		}
	}
	return t.address(text)
}

// linkName is template for the name of a NIC, or of a VLAN on it.
func (t templater) linkName(name string) string {
	parent, vlan, tagged := strings.Cut(name, ".")
	if nic := t.uplink.nic.name; parent == nic && t.node.Interface == nic && !hardwareWords.MatchString(parent) {
		parent = orRunning("nic", parent)
	}
	if !tagged {
		return parent
	}
	if name == t.uplink.vlan.name && vlan == t.node.VLAN {
		vlan = "{{ .vlan | default " + vlan + " }}"
	}
	return parent + "." + vlan
}
