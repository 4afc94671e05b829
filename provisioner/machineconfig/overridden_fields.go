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
	places []Place
	// ofBoot means that with networkFrom: patches, it is only for the network boot and may differ.
	ofBoot bool
}

func (f configField) id(n inventory.Node) valueID {
	return valueID{file: n.Origin(f.name).File, id: f.name, isField: true}
}

func inLinks(key string) []Place {
	all := MainKeys("machine.network.interfaces."+key, "machine.network.interfaces.vlans."+key)
	for _, kind := range LinkKinds {
		all = append(all, At(kind, key))
	}
	return all
}

var (
	// NameserverPlaces are where a config names its DNS servers, in either form.
	NameserverPlaces = append(MainKeys("machine.network.nameservers"), At("ResolverConfig", "nameservers.address"))
	// TimeServerPlaces are where a config names its NTP servers, in either form.
	TimeServerPlaces = append(MainKeys("machine.time.servers"), At("TimeSyncConfig", "ntp.servers"))
	configFields     = []configField{
		{"clusterEndpoint", func(n inventory.Node) string { return n.ClusterEndpoint }, EndpointPlaces, false},
		{"mtu", func(n inventory.Node) string { return n.MTU }, inLinks("mtu"), false},
		{"gateway", func(n inventory.Node) string { return n.Gateway }, inLinks("routes.gateway"), true},
		{"vlan", func(n inventory.Node) string { return n.VLAN }, append(MainKeys("machine.network.interfaces.vlans.vlanId"), At("VLANConfig", "vlanID")), true},
		{"bond.mode", func(n inventory.Node) string { return n.Bond.Mode }, append(MainKeys("machine.network.interfaces.bond.mode"), At("BondConfig", "bondMode")), true},
		{"dns0", func(n inventory.Node) string { return n.DNS0 }, NameserverPlaces, true},
		{"dns1", func(n inventory.Node) string { return n.DNS1 }, NameserverPlaces, true},
		{"ntp", func(n inventory.Node) string { return n.NTP }, TimeServerPlaces, true},
	}
)

func (l Layering) overriddenFields() (found []override) {
	for _, field := range configFields {
		value := field.value(l.node)
		if value == "" || !l.node.GeneratesConfig() || field.ofBoot && l.node.NetworkFrom == inventory.NetworkFromPatches {
			continue
		}
		if endpoint := l.config.Of().Facts.endpoint; field.name == "clusterEndpoint" && isOwnProxy(endpoint) {
			continue
		}
		concerns := func(s Statement) bool { return slices.ContainsFunc(field.places, s.Contains) }
		w, touched := l.LastWord(0, false, concerns)
		if touched && !slices.ContainsFunc(l.result().Sets, func(s Statement) bool { return concerns(s) && sameText(s.value, value) }) {
			f := findingAt(l.node, field.name, inventory.Warning, inventory.RuleConfigOverridden, "", "")
			found = append(found, override{field.id(l.node), f, field.name, w.where(), w.How})
		}
	}
	return found
}

// isOwnProxy reports whether nodes use an endpoint such as that of KubePrism. Clients need clusterEndpoint beside it.
func isOwnProxy(endpoint string) bool { return endpoint != "" && CheckEndpoint(endpoint) != nil }

// sameText allows for the spellings of an IPv6 address.
func sameText(a, b string) bool {
	one, err := netip.ParseAddr(a)
	other, _ := netip.ParseAddr(b)
	return a == b || err == nil && one == other
}

// diskPatch returns " (FILE:LINE)" for the last patch that chooses the install disk, or "".
func (c Config) diskPatch() string {
	r, places := c.Of().Recipe, append(MainKeys("machine.install.disk", "machine.install.diskSelector"), At(UnattendedKind, "provisioning.diskSelector"))
	if r == nil {
		return ""
	}
	w, found := newLayering(r.Parts).LastWord(0, false, func(s Statement) bool { return Within(places, s.Place) })
	if !found {
		return ""
	}
	return " (" + w.where() + ")"
}
