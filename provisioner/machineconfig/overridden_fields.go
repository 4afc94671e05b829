package machineconfig

import (
	"net/netip"
	"slices"

	"github.com/talos-provision/provision/inventory"
)

// configField is a field of the inventory with the places where a config has it, in either form. Other rules compare
// the ip, the VIP, the install disk and the versions with each node's config.
type configField struct {
	name   string
	value  func(inventory.Node) string
	places []place
	// ofBoot means that with networkFrom: patches, it is only for the network boot and may differ.
	ofBoot bool
}

func (f configField) id(n inventory.Node) valueID {
	return valueID{file: n.Origin(f.name).File, id: f.name, isField: true}
}

func inLinks(key string) []place {
	all := mainKeys("machine.network.interfaces."+key, "machine.network.interfaces.vlans."+key)
	for _, kind := range linkKinds {
		all = append(all, at(kind, key))
	}
	return all
}

var (
	nameserverPlaces = append(mainKeys("machine.network.nameservers"), at("ResolverConfig", "nameservers.address"))
	timeServerPlaces = append(mainKeys("machine.time.servers"), at("TimeSyncConfig", "ntp.servers"))
	configFields     = []configField{
		{"clusterEndpoint", func(n inventory.Node) string { return n.ClusterEndpoint }, endpointPlaces, false},
		{"mtu", func(n inventory.Node) string { return n.MTU }, inLinks("mtu"), false},
		{"gateway", func(n inventory.Node) string { return n.Gateway }, inLinks("routes.gateway"), true},
		{"vlan", func(n inventory.Node) string { return n.VLAN }, append(mainKeys("machine.network.interfaces.vlans.vlanId"), at("VLANConfig", "vlanID")), true},
		{"bond.mode", func(n inventory.Node) string { return n.Bond.Mode }, append(mainKeys("machine.network.interfaces.bond.mode"), at("BondConfig", "bondMode")), true},
		{"dns0", func(n inventory.Node) string { return n.DNS0 }, nameserverPlaces, true},
		{"dns1", func(n inventory.Node) string { return n.DNS1 }, nameserverPlaces, true},
		{"ntp", func(n inventory.Node) string { return n.NTP }, timeServerPlaces, true},
	}
)

func (l layering) overriddenFields() (found []override) {
	for _, field := range configFields {
		value := field.value(l.node)
		if value == "" || !l.node.GeneratesConfig() || field.ofBoot && l.node.NetworkFrom == inventory.NetworkFromPatches {
			continue
		}
		if endpoint := l.config.of().facts.endpoint; field.name == "clusterEndpoint" && isOwnProxy(endpoint) {
			continue
		}
		concerns := func(s statement) bool { return slices.ContainsFunc(field.places, s.contains) }
		w, touched := l.lastWord(0, false, concerns)
		if touched && !slices.ContainsFunc(l.result().sets, func(s statement) bool { return concerns(s) && sameText(s.value, value) }) {
			f := findingAt(l.node, field.name, inventory.Warning, inventory.RuleConfigOverridden, "", "")
			found = append(found, override{field.id(l.node), f, field.name, w.where(), w.how})
		}
	}
	return found
}

// isOwnProxy reports whether nodes use an endpoint such as that of KubePrism. Clients need clusterEndpoint beside it.
func isOwnProxy(endpoint string) bool { return endpoint != "" && checkEndpoint(endpoint) != nil }

// sameText allows for the spellings of an IPv6 address.
func sameText(a, b string) bool {
	one, err := netip.ParseAddr(a)
	other, _ := netip.ParseAddr(b)
	return a == b || err == nil && one == other
}

// diskPatch returns " (FILE:LINE)" for the last patch that chooses the install disk, or "".
func (c Config) diskPatch() string {
	r, places := c.of().recipe, append(mainKeys("machine.install.disk", "machine.install.diskSelector"), at(unattendedKind, "provisioning.diskSelector"))
	if r == nil {
		return ""
	}
	w, found := newLayering(r.parts).lastWord(0, false, func(s statement) bool { return within(places, s.place) })
	if !found {
		return ""
	}
	return " (" + w.where() + ")"
}
