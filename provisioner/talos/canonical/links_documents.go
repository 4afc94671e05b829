package canonical

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/types/network"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"gopkg.in/yaml.v3"
)

// LinkDocuments returns the documents for the entries of machine.network.interfaces. Each deviceSelector becomes an alias,
// which means the same only if it matches one NIC. It returns false if an entry has a setting that no document has.
func LinkDocuments(devices []*v1alpha1.Device) (roots []*yaml.Node, ok bool) {
	addAlias := func(selector *v1alpha1.NetworkDeviceSelector) string {
		name, match := aliasOf(selector)
		root := object("apiVersion", Legacy, "kind", network.LinkAliasKind, "name", name, "selector", object("match", match))
		if !slices.ContainsFunc(roots, func(known *yaml.Node) bool { return equal(known, root) }) {
			roots = append(roots, root)
		}
		return name
	}
	for _, device := range devices {
		if device.Ignore() { // beside link documents, Talos leaves the other NICs alone anyway
			continue
		}
		device = device.DeepCopy()
		if device.DeviceSelector != nil {
			device.DeviceInterface = addAlias(device.DeviceSelector)
		}
		if bond := device.DeviceBond; bond != nil {
			for _, selector := range bond.BondDeviceSelectors {
				bond.BondInterfaces = append(bond.BondInterfaces, addAlias(&selector))
			}
		}
		converted := convertDevice(device)
		if !converted.complete {
			return nil, false
		}
		for _, d := range converted.documents {
			removeImpliedValues(d)
			roots = append(roots, encode(d))
		}
	}
	return roots, true
}

func removeImpliedValues(d namedDocument) {
	if bond, isBond := d.(*network.BondConfigV1Alpha1); isBond {
		clearZeroOptions(bond)
	}
	common := partsOf(d).common
	if common == nil {
		return
	}
	for i, route := range common.LinkRoutes {
		if route.RouteDestination.Bits() == 0 { // Talos rejects 0.0.0.0/0
			common.LinkRoutes[i].RouteDestination.Prefix = netip.Prefix{}
		}
	}
}

var notInAlias = regexp.MustCompile(`[^a-z0-9]`)

// aliasOf names an alias after its selector, so that two patches with the same selector configure the same link.
func aliasOf(s *v1alpha1.NetworkDeviceSelector) (name, match string) {
	var parts []string
	var values strings.Builder
	for _, p := range []struct{ pattern, field string }{
		{s.KernelDriver(), "link.driver"},
		{s.PCIID(), "link.pciid"},
		{s.Bus(), "link.bus_path"},
		{cmp.Or(s.PermanentAddress(), s.HardwareAddress()), "mac(link.permanent_addr)"}, // a bond changes the hardware address of its members
	} {
		if p.pattern != "" {
			parts = append(parts, fmt.Sprintf("glob(%q, %s)", p.pattern, p.field))
			values.WriteString(p.pattern)
		}
	}
	const length = 6 // with "net" and a VLAN ID, it must fit the 15 bytes of a link name
	suffix := notInAlias.ReplaceAllString(strings.ToLower(values.String()), "")
	suffix = suffix[max(0, len(suffix)-length):]
	return "net" + cmp.Or(suffix, "0"), cmp.Or(joinConditions(parts), "true") // an alias only selects physical links
}
