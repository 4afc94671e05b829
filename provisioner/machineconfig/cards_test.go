package machineconfig_test

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// controlPlaneWith returns a config whose endpoint is 10.40.0.10.
func controlPlaneWith(t *testing.T, interfaces, documents string) machineconfig.Config {
	t.Helper()
	c, err := machineconfig.Parse([]byte("machine: {type: controlplane, network: {interfaces: [" + interfaces + "]}}\n" +
		"cluster: {controlPlane: {endpoint: 'https://10.40.0.10:6443'}}\n" + documents))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

const ipOnEno1 = "{interface: eno1, addresses: [10.40.0.11/24]}, "

func twoNICs() []talos.Link {
	return []talos.Link{
		{Name: "bond0", Down: true},
		{Name: "eno1", MAC: firstCard, Physical: true, Carrier: true, BusPath: "0000:01:00.0"},
		{Name: "eno2", MAC: secondCard, Physical: true, Carrier: true, BusPath: "0000:01:00.1"},
	}
}

func TestEveryNamedLinkIsJudgedByWhatItCarries(t *testing.T) {
	t.Parallel()
	const fits, warned, noEndpoint, noAddress = "fits", "warned", "no endpoint", "no address"
	vipOn := func(link string) string { return configtest.Doc("Layer2VIPConfig", "name: 10.40.0.10\nlink: "+link) }
	aliasAt := func(path string) string {
		return configtest.Doc("LinkAliasConfig", `name: net0`+"\n"+`selector: {match: 'link.bus_path == "`+path+`"'}`)
	}
	for name, tt := range map[string]struct{ interfaces, documents, want string }{
		"the endpoint on a NIC":               {ipOnEno1, vipOn("eno1"), fits},
		"the endpoint on a missing NIC":       {ipOnEno1, vipOn("eth0"), noEndpoint},
		"the same in the older form":          {ipOnEno1 + "{interface: eth0, vip: {ip: 10.40.0.10}}", "", noEndpoint},
		"the same on a VLAN":                  {ipOnEno1 + "{interface: eth0, vlans: [{vlanId: 7, vip: {ip: 10.40.0.10}}]}", "", noEndpoint},
		"the endpoint on an undefined bond":   {ipOnEno1, vipOn("bond0"), noEndpoint},
		"the endpoint on half a bond":         {ipOnEno1, vipOn("bond0") + configtest.Doc("BondConfig", "name: bond0\nlinks: [eno2, eth0]"), warned},
		"the endpoint on either of two NICs":  {ipOnEno1 + "{interface: eth0, vip: {ip: 10.40.0.10}}, {interface: eno2, vip: {ip: 10.40.0.10}}", "", warned},
		"the endpoint on a selector's VLAN":   {ipOnEno1 + "{deviceSelector: {busPath: '*.1'}, vlans: [{vlanId: 7}]}", vipOn("eno2.7"), fits},
		"the endpoint on an alias":            {ipOnEno1, vipOn("net0") + aliasAt("0000:01:00.0"), fits},
		"the endpoint on an alias of nothing": {ipOnEno1, vipOn("net0") + aliasAt("0000:09:00.0"), noEndpoint},
		"another VIP":                         {ipOnEno1, configtest.Doc("Layer2VIPConfig", "name: 10.40.0.9\nlink: eth0"), warned},
		"a NIC that other machines have":      {ipOnEno1, configtest.Doc("LinkConfig", "name: eth0\nmtu: 9000"), warned},
		"Ethernet settings":                   {ipOnEno1, configtest.Doc("EthernetConfig", "name: eth0"), warned},
		"a BGP neighbor":                      {ipOnEno1, configtest.Doc("BGPInstanceConfig", "name: b\nneighbors: [{link: eth0}]"), warned},
		"a bond's primary":                    {ipOnEno1 + "{interface: b, bond: {interfaces: [eno2], primary: eth0}}", "", warned},
		"links that Talos makes":              {ipOnEno1, configtest.Doc("VethConfig", "name: a\npeer: {name: b}") + configtest.Doc("RoutingRuleConfig", "iifName: b\noifName: kubespan"), fits},
		"the address in an empty slot":        {"{deviceSelector: {busPath: '0000:09:*'}, addresses: [10.40.0.11/24]}", "", noAddress},
		"DHCP only on a missing NIC":          {"", configtest.Doc("DHCPv4Config", "name: eth0"), noAddress},
		"DHCP on either of two NICs":          {"", configtest.Doc("DHCPv4Config", "name: eth0") + configtest.Doc("DHCPv4Config", "name: eno1"), warned},
		"the default DHCP remains":            {"{interface: eth0, dhcp: true}", "", warned},
	} {
		warnings, err := controlPlaneWith(t, tt.interfaces, tt.documents).CheckLinks("10.40.0.11", twoNICs())
		got := fits
		switch _, ofEndpoint := errors.AsType[*machineconfig.EndpointError](err); {
		case ofEndpoint:
			got = noEndpoint
		case err != nil:
			got = noAddress
		case len(warnings) > 0:
			got = warned
		}
		if got != tt.want {
			t.Errorf("%s: %s, want %s: %q, %v", name, got, tt.want, warnings, err)
		}
	}
}

func TestOnlyAddressesThatTheMachineWillHaveCanDisplaceItsIP(t *testing.T) {
	t.Parallel()
	const lower = "10.10.0.5"
	present := twoNICs()
	present[2].Addresses = []netip.Addr{netip.MustParseAddr(lower)}
	for name, tt := range map[string]struct {
		interfaces, documents string
		displaces             bool
	}{
		"a lease by default":           {"", "", true},
		"a lease by a document":        {"", configtest.Doc("DHCPv4Config", "name: eno2"), true},
		"a lease that a document ends": {"", configtest.Doc("LinkConfig", "name: eno1"), false},
		"a lease of an ignored NIC":    {"{interface: eno2, ignore: true}", "", false},
		"a static address":             {"", configtest.Doc("LinkConfig", "name: eno2\naddresses: [{address: "+lower+"/24}]"), true},
		"an address of a missing NIC":  {"", configtest.Doc("LinkConfig", "name: eth0\naddresses: [{address: "+lower+"/24}]"), false},
	} {
		warnings, err := controlPlaneWith(t, ipOnEno1+tt.interfaces, tt.documents).CheckLinks("10.40.0.11", present)
		if err != nil || strings.Contains(strings.Join(warnings, " "), lower) != tt.displaces {
			t.Errorf("%s: %q, %v", name, warnings, err)
		}
	}
}

func TestAKubeletWhoseSubnetIsOnAMissingNICGetsAWarning(t *testing.T) {
	t.Parallel()
	c := controlPlaneWith(t, ipOnEno1+"{interface: eth0, addresses: [10.50.0.5/24]}", configtest.Doc("KubeNodeConfig", "nodeIP: {validSubnets: [10.50.0.0/24]}"))
	warnings, _ := c.CheckLinks("10.40.0.11", twoNICs())
	configtest.Contains(t, strings.Join(warnings, " "), "validSubnets")
}

const staticNode = "ip: 10.20.0.11/24\ngateway: 10.20.0.1\ninterface: eno1\n"

func TestValidationWarnsIfTalosPrefersAnotherAddress(t *testing.T) {
	t.Parallel()
	storage := func(address string) string {
		return configtest.Doc("LinkConfig", "name: eno2\naddresses: [{address: "+address+"/24}]")
	}
	kubelet := func(subnets string) string {
		return configtest.Doc("KubeNodeConfig", "nodeIP: {validSubnets: ["+subnets+"]}")
	}
	const etcd = "cluster: {etcd: {advertisedSubnets: [10.20.0.0/24]}}\n"
	for name, tt := range map[string]struct{ version, patch, keys string }{
		"a lower address":         {"v1.14.1", storage("10.10.0.5"), "KubeNodeConfig advertisedSubnets"},
		"the older form":          {"v1.11.6", "machine: {network: {interfaces: [{interface: eno2, addresses: [10.10.0.5/24]}]}}", "machine.kubelet.nodeIP advertisedSubnets"},
		"a higher address":        {"v1.14.1", storage("10.30.0.5"), ""},
		"etcd is forgotten":       {"v1.14.1", storage("10.10.0.5") + kubelet("10.20.0.0/24"), "advertisedSubnets"},
		"a subnet with both":      {"v1.14.1", etcd + storage("10.10.0.5") + kubelet("10.0.0.0/8"), "KubeNodeConfig"},
		"the network of ip":       {"v1.14.1", etcd + storage("10.10.0.5") + kubelet("10.20.0.0/24"), ""},
		"the other network first": {"v1.14.1", etcd + storage("10.10.0.5") + kubelet("10.10.0.0/24, 10.20.0.0/24"), ""},
	} {
		t.Run(name, func(t *testing.T) {
			found := ownFindings(t, patchedSite(t, tt.version, staticNode, tt.patch))
			if tt.keys == "" && len(found) == 0 {
				return
			}
			if tt.keys == "" {
				t.Fatal(found)
			}
			wantOne(t, found, inventory.Warning, inventory.RuleConfigAddress, "10.10.0.5")
			configtest.Contains(t, found[0].Hint, append(strings.Fields(tt.keys), "10.20.0.0/24")...)
			configtest.Contains(t, found[0].File, "p.yaml")
		})
	}
}

func TestABondWithoutMonitoringGetsOneWarningAtItsPatch(t *testing.T) {
	t.Parallel()
	device := func(options string) string {
		return "machine: {network: {interfaces: [{interface: bond1, bond: {interfaces: [a, b], " + options + "}}]}}"
	}
	document := func(options string) string {
		return configtest.Doc("BondConfig", "name: bond1\nlinks: [a, b]\n"+options)
	}
	for patch, want := range map[string]int{
		device("mode: 802.3ad"): 1, device("mode: 802.3ad, miimon: 100"): 0, document("bondMode: active-backup\nmiimon: 0"): 0,
		document("bondMode: 802.3ad"): 1, document("bondMode: active-backup"): 1, document("bondMode: active-backup\narpInterval: 100"): 0,
	} {
		got := 0
		for _, f := range patchedSite(t, "v1.14.1", staticNode, patch).Check(t) {
			if strings.Contains(f.Message, "miimon") {
				got++
				configtest.Contains(t, f.File, "p.yaml")
			}
		}
		if got != want {
			t.Errorf("%d warnings, want %d:\n%s", got, want, patch)
		}
	}
}

func TestMACsOnlyRuleOutNICsThatAreNamedByMAC(t *testing.T) {
	t.Parallel()
	alias := configtest.Doc("LinkAliasConfig", "name: net0\nselector: {match: 'mac(link.permanent_addr) == \""+firstCard+"\"'}")
	for link, refused := range map[string]bool{
		"interface: eno1": false, "interface: enx0cc47a5e1020": true, "interface: net0": true,
		"deviceSelector: {permanentAddr: '" + firstCard + "'}":                 true,
		"interface: b, bond: {interfaces: [enx0cc47a5e1020, enx0cc47a5e1022]}": false,
	} {
		err := controlPlaneWith(t, "{addresses: [10.40.0.11/24], "+link+"}", alias).CheckMACs("10.40.0.11", []string{secondCard})
		if (err != nil) != refused {
			t.Errorf("%s: %v", link, err)
		}
	}
}
