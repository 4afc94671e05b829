package derive

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// templater replaces the values that the inventory has for a node by templates, so that an edit of the inventory reaches the node.
type templater struct {
	node inventory.Node
	// shared means that other nodes read the result too.
	shared bool
	// named means that the node's name in a setting stands for the name of any node.
	named  bool
	uplink machineconfig.Uplink
	// connected are the links that rest on the same NICs as the node's address.
	connected map[string]bool
}

func (r RunningNode) templater(shared bool) templater {
	l := &r.Config.Of().Facts.Links
	ip, _ := netip.ParseAddr(r.Node.IP) // no link has the zero address
	t := templater{node: r.Node, shared: shared, connected: map[string]bool{}}
	t.uplink, _ = l.UplinkOf(ip)
	nics := l.Below([]machineconfig.Link{l.Defined(t.uplink.Top.LinkRef), t.uplink.Top})
	for _, one := range l.All {
		if slices.ContainsFunc(l.Below([]machineconfig.Link{one}), func(nic machineconfig.LinkRef) bool { return slices.Contains(nics, nic) }) {
			t.connected[one.Name+machineconfig.Canonical(one.Selector)] = true
		}
	}
	return t
}

// site is where a value stands. link is the link that the mapping around it describes.
type site struct {
	machineconfig.Place
	link string
}

// edit returns an edit with templates, and whether it has any.
func (t templater) edit(e machineconfig.Edit) (_ machineconfig.Edit, changed bool) {
	was, s := signature(e), site{e.Place, machineconfig.Scalar(e.Document, "name")}
	if strings.Contains(strings.NewReplacer(versionInTemplate, "", talosInTemplate, "").Replace(was), "{{") { // the value's own braces would be executed
		return e, false
	}
	e.Document, e.Value = t.value(site{machineconfig.Place{Kind: e.Kind}, s.link}, machineconfig.HeaderOf(e.Document)), t.value(s, e.Value)
	return e, signature(e) != was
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
	if device := machineconfig.Scalar(node, "interface") + machineconfig.Canonical(machineconfig.Find(node, "deviceSelector")); device != "" {
		s.link = device
	}
	own := *node
	own.Content = slices.Clone(node.Content)
	for i, child := range node.Content {
		if node.Kind != yaml.MappingNode {
			own.Content[i] = t.value(s, child)
		} else if i%2 == 1 {
			own.Content[i] = t.value(site{s.Below(node.Content[i-1].Value), s.link}, child)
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
	n, key := t.node, s.Last()
	if !machineconfig.Within(machineconfig.OwnNetwork, s.Place) {
		return t.setting(s.Place, node.Value), false
	}
	onUplink := t.connected[s.link] && !slices.Contains(s.Path, "routes")
	inBond := s.link != "" && s.link == t.uplink.Bond.Name
	switch {
	case node.Kind == yaml.SequenceNode && inBond && (key == "links" || slices.Contains(s.Path, "bond") && key == "interfaces"):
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
	if !slices.EqualFunc(list.Content, t.node.Bond.Members, func(item *yaml.Node, name string) bool {
		return item.Value == name && !machineconfig.HardwareWords.MatchString(name)
	}) || len(list.Content) == 0 {
		return "", false
	}
	return `{{ .bond.members | default (list "` + strings.Join(t.node.Bond.Members, `" "`) + `") | toJson }}`, true
}

// setting is template outside of the links. In a shared patch, a node's address means that one node, as in a list of all control planes.
func (t templater) setting(p machineconfig.Place, text string) string {
	n := t.node
	for _, v := range []struct {
		places         []machineconfig.Place
		value, instead string
	}{
		{machineconfig.EndpointPlaces, n.ClusterEndpoint, "{{ .clusterEndpoint }}"},
		{
			[]machineconfig.Place{machineconfig.At(machineconfig.MainKind, "cluster.clusterName"), machineconfig.At("KubeClusterConfig", "clusterName")},
			n.Cluster, "{{ .cluster }}",
		},
		{machineconfig.MainKeys("machine.install.disk"), n.InstallDisk, orRunning("installDisk", n.InstallDisk)},
		{
			machineconfig.WholeKinds(machineconfig.UnattendedKind), machineconfig.MatchOfPath(n.InstallDisk),
			strings.Replace(machineconfig.MatchOfPath(n.InstallDisk), n.InstallDisk, orRunning("installDisk", n.InstallDisk), 1),
		},
		{machineconfig.NameserverPlaces, n.DNS0, orRunning("dns0", n.DNS0)},
		{machineconfig.NameserverPlaces, n.DNS1, orRunning("dns1", n.DNS1)},
		{machineconfig.TimeServerPlaces, n.NTP, orRunning("ntp", n.NTP)},
	} {
		if text != "" && text == v.value && machineconfig.Within(v.places, p) {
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
	if nic := t.uplink.NIC.Name; parent == nic && t.node.Interface == nic && !machineconfig.HardwareWords.MatchString(parent) {
		parent = orRunning("nic", parent)
	}
	if !tagged {
		return parent
	}
	if name == t.uplink.VLAN.Name && vlan == t.node.VLAN {
		vlan = "{{ .vlan | default " + vlan + " }}"
	}
	return parent + "." + vlan
}
