package machineconfig

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/types/meta"
	"github.com/siderolabs/talos/pkg/machinery/config/types/network"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// The links of a config have the same names as those of the kernel command line. Both apply while
// Talos installs itself, and Linux refuses a second VLAN with the same number on one card.

// device sets the node's links up to Talos 1.13, and for inventory.LegacyInterfaces.
func (p *generatedPatch) device(w inventory.Network) error {
	if !w.Address.IsValid() {
		return nil
	}
	d := &v1alpha1.Device{DeviceInterface: w.Parent(), DeviceMTU: int(w.MTU)}
	p.Machine.Network.Interfaces = []*v1alpha1.Device{d}
	if mac := w.Card.MAC(); mac != "" && w.VLAN == 0 { // Talos 1.9 puts no virtual IP on an alternative name
		d.DeviceInterface, d.DeviceSelector = "", &v1alpha1.NetworkDeviceSelector{NetworkDevicePermanentAddress: mac}
	}
	addresses := []string{w.Address.String()}
	var routes []*v1alpha1.Route
	if w.Gateway.IsValid() {
		routes = append(routes, &v1alpha1.Route{RouteNetwork: defaultRoute(w.Gateway), RouteGateway: w.Gateway.String()})
	}
	if w.GatewayNeedsRoute() {
		routes = append(routes, &v1alpha1.Route{RouteNetwork: hostRoute(w.Gateway).String()})
	}
	var vip *v1alpha1.DeviceVIPConfig
	if w.VIP.IsValid() {
		vip = &v1alpha1.DeviceVIPConfig{SharedIP: w.VIP.String()}
	}
	if w.VLAN == 0 {
		d.DeviceAddresses, d.DeviceRoutes, d.DeviceVIPConfig = addresses, routes, vip
	} else {
		d.DeviceVlans = v1alpha1.VlanList{{VlanID: w.VLAN, VlanMTU: w.MTU, VlanAddresses: addresses, VlanRoutes: routes, VlanVIP: vip}}
	}
	if w.Bond == nil {
		return nil
	}
	d.DeviceBond = &v1alpha1.Bond{BondInterfaces: w.Cards()}
	return setBondOptions(d.DeviceBond, w, func(k bondKeys) string { return k.device })
}

// linkDocuments sets the node's links since Talos 1.14.
func (p *generatedPatch) linkDocuments(w inventory.Network) error {
	if !w.Address.IsValid() {
		return nil
	}
	parent := network.CommonLinkConfig{LinkUp: new(true), LinkMTU: w.MTU}
	top := parent
	top.LinkAddresses = []network.AddressConfig{{AddressAddress: w.Address}}
	if w.Gateway.IsValid() {
		top.LinkRoutes = append(top.LinkRoutes, network.RouteConfig{RouteGateway: meta.Addr{Addr: w.Gateway}})
	}
	if w.GatewayNeedsRoute() {
		top.LinkRoutes = append(top.LinkRoutes, network.RouteConfig{RouteDestination: meta.Prefix{Prefix: hostRoute(w.Gateway)}})
	}
	if w.VIP.IsValid() {
		vip := network.NewLayer2VIPConfigV1Alpha1(w.VIP.String())
		vip.LinkName = w.Link()
		p.documents = append(p.documents, vip)
	}
	if w.VLAN == 0 {
		parent = top
	} else {
		vlan := network.NewVLANConfigV1Alpha1(w.Link())
		vlan.VLANIDConfig, vlan.ParentLinkConfig, vlan.CommonLinkConfig = w.VLAN, w.Parent(), top
		p.documents = append(p.documents, vlan)
	}
	if w.Bond == nil {
		card := network.NewLinkConfigV1Alpha1(w.Parent())
		card.CommonLinkConfig = parent
		p.documents = append(p.documents, card)
		return nil
	}
	bond := network.NewBondConfigV1Alpha1(w.Parent())
	bond.BondLinks, bond.CommonLinkConfig = w.Cards(), parent
	if w.Bond.Mode == "802.3ad" { // Talos warns unless these are spelt out
		bond.BondMIIMon, bond.BondUpDelay, bond.BondDownDelay = new(uint32(100)), new(uint32(0)), new(uint32(0))
	}
	p.documents = append(p.documents, bond)
	return setBondOptions(bond, w, func(k bondKeys) string { return k.document })
}

func defaultRoute(gateway netip.Addr) string { return netip.PrefixFrom(gateway, 0).Masked().String() }

func hostRoute(host netip.Addr) netip.Prefix { return netip.PrefixFrom(host, host.BitLen()) }

// bondKeys are the keys of a bond's option in machine.network.interfaces and in a BondConfig. A key
// is empty where Talos does not take the option.
type bondKeys struct{ device, document string }

// bondOptions has the options that Talos reads in bond=.
var bondOptions = map[string]bondKeys{
	"ad_select":         {"adSelect", "adSelect"},
	"all_slaves_active": {"allSlavesActive", "allSlavesActive"},
	"arp_all_targets":   {"arpAllTargets", "arpAllTargets"},
	"arp_interval":      {"arpInterval", "arpInterval"},
	"arp_ip_target":     {"", "arpIpTargets"},
	"arp_validate":      {"arpValidate", "arpValidate"},
	"downdelay":         {"downdelay", "downdelay"},
	"fail_over_mac":     {"failOverMac", "failOverMac"},
	"lacp_rate":         {"lacpRate", "lacpRate"},
	"lp_interval":       {"lpInterval", "lpInterval"},
	"miimon":            {"miimon", "miimon"},
	"min_links":         {"minLinks", "minLinks"},
	"mode":              {"mode", "bondMode"},
	"num_grat_arp":      {"numPeerNotif", "numPeerNotif"},
	"num_unsol_na":      {"numPeerNotif", "numPeerNotif"},
	"packets_per_slave": {"packetsPerSlave", "packetsPerSlave"},
	"primary":           {"primary", ""},
	"primary_reselect":  {"primaryReselect", "primaryReselect"},
	"resend_igmp":       {"resendIgmp", "resendIGMP"},
	"updelay":           {"updelay", "updelay"},
	"xmit_hash_policy":  {"xmitHashPolicy", "xmitHashPolicy"},
}

// setBondOptions decodes the mode and the options of the bond into one of Talos' types.
func setBondOptions(bond any, w inventory.Network, keyOf func(bondKeys) string) error {
	for _, option := range append([]string{"mode=" + w.Bond.Mode}, w.Bond.Options...) {
		name, value, _ := strings.Cut(option, "=")
		switch name {
		case "use_carrier": // Talos reads only 1, which is its default
			continue
		case "arp_ip_target":
			value = "[" + strings.ReplaceAll(value, ";", ", ") + "]"
		}
		key := keyOf(bondOptions[name])
		if key == "" || yaml.Unmarshal([]byte(key+": "+value), bond) != nil {
			return fmt.Errorf("a machine config of this version cannot have the option %s of bond=", option)
		}
	}
	return nil
}
