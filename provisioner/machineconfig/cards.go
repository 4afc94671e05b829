package machineconfig

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/ryanuber/go-glob"
	networkpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/network"
	"github.com/siderolabs/talos/pkg/machinery/cel"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
)

// CheckLinks compares the cards that the config names with the links that the node reports. Talos
// takes a config for cards that do not exist, and is out of reach afterwards.
//
// If no card can carry the address ip, or a control plane's VIP that is the cluster's endpoint, the error names the wanted
// cards and lists the present ones. Other cards that are missing or have no carrier are warnings, and so is an
// address that the kubelet or etcd would take instead of ip.
func (c Config) CheckLinks(ip string, present []talos.Link) (warnings []string, err error) {
	l := &c.Of().Facts.Links
	address, _ := netip.ParseAddr(ip) // no link has the zero address
	if reason := l.explainCutOff(c.findCarriers(address), present); reason != "" {
		return nil, fmt.Errorf("no NIC can carry the address %s, because %s; the machine's NICs are%s", ip, reason, listCards(present))
	}
	if faults := l.faults(l.Below(slices.Concat(l.All, l.mentioned)), present); len(faults) > 0 {
		warnings = append(warnings, "of the links in its machine config, "+strings.Join(faults, " and "))
	}
	for _, vip := range slices.SortedFunc(maps.Keys(l.vipLinks), netip.Addr.Compare) {
		switch reason := l.explainCutOff(l.vipLinks[vip], present); {
		case reason == "" || !c.ControlPlane():
		case vip == inventory.EndpointUse("", c.Endpoint()).Address && !c.renamesNICs():
			err = fmt.Errorf("%w; the machine's NICs are%s", &EndpointError{VIP: vip, Reason: reason}, listCards(present))
		default:
			warnings = append(warnings, fmt.Sprintf("no NIC can carry the VIP %s, because %s", vip, reason))
		}
	}
	return append(warnings, c.warnOfAddresses(address, present)...), err
}

// CheckMACs is CheckLinks for a machine of which only the MACs are known. It returns an error if the config names every card below
// the address ip by another MAC.
func (c Config) CheckMACs(ip string, macs []string) error {
	missing := c.findMissingMACs(ip, macs)
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("its address needs the NIC %s, but the machine's known MACs are %s", strings.Join(missing, " or "), strings.Join(macs, ", "))
}

// findMissingMACs returns those of the cards below the address ip, unless the machine may have one of these cards.
func (c Config) findMissingMACs(ip string, macs []string) []string {
	l := &c.Of().Facts.Links
	address, _ := netip.ParseAddr(ip) // no link has the zero address
	var missing []string
	for _, ref := range l.Below(c.findCarriers(address)) {
		mac := ref.mac()
		if match := aliasOfMAC.FindStringSubmatch(l.alias(ref.Name)); match != nil {
			mac = match[1]
		}
		if mac == "" || slices.Contains(macs, mac) {
			return nil
		}
		missing = append(missing, mac)
	}
	return missing
}

var aliasOfMAC = regexp.MustCompile(`^\s*mac\(link\.\w+\) *== *["']([0-9a-f:]{17})["']\s*$`)

// findCarriers returns the links of which one must work for the node to have its address. None means that any card will do.
func (c Config) findCarriers(ip netip.Addr) []Link {
	l := &c.Of().Facts.Links
	static := l.With(ip)
	if len(static) == 0 && l.Leases > 0 && !c.runsDefaultDHCP() && !c.renamesNICs() {
		return l.All
	}
	return static
}

// renamesNICs reports whether the installed system may have other names for its cards than maintenance mode.
func (c Config) renamesNICs() bool { return slices.Contains(c.Install().ExtraArgs, "net.ifnames=0") }

// explainCutOff says why no card below some links can be used. It returns "" if one can, or if they need none.
func (l *links) explainCutOff(top []Link, present []talos.Link) string {
	wanted := l.Below(top)
	faults := l.faults(wanted, present)
	if len(faults) < len(wanted) {
		return ""
	}
	return strings.Join(faults, " and ")
}

// faults has a sentence for each of the wanted cards that cannot be used.
func (l *links) faults(wanted []LinkRef, present []talos.Link) []string {
	var faults []string
	for _, ref := range wanted {
		means := l.matcher(ref)
		switch {
		case slices.Contains(linksOfTalos, ref.Name):
		case !slices.ContainsFunc(present, means):
			faults = append(faults, l.describe(ref)+" does not exist")
		case !slices.ContainsFunc(present, func(p talos.Link) bool { return means(p) && l.mayCarry(p) }):
			faults = append(faults, l.describe(ref)+" has no carrier")
		}
	}
	return faults
}

// linksOfTalos need neither hardware nor a link's config.
var linksOfTalos = []string{"lo", constants.KubeSpanLinkName, constants.SideroLinkName}

// mayCarry gives a link that is down the benefit of the doubt, except for one that stays down, such as the empty bond0 of Linux.
func (l *links) mayCarry(p talos.Link) bool {
	if !p.Down {
		return p.Carrier
	}
	return p.Physical || l.anyMeans(l.Below(l.All), p)
}

func (l *links) anyMeans(refs []LinkRef, p talos.Link) bool {
	return slices.ContainsFunc(refs, func(ref LinkRef) bool { return l.matcher(ref)(p) })
}

// alias returns the expression that gives a card this name, or "". An alias such as net%d numbers
// the cards that it matches.
func (l *links) alias(name string) string {
	if match, there := l.aliases[name]; there {
		return match
	}
	return l.aliases[strings.TrimRight(name, "0123456789")+"%d"]
}

// matcher returns a function that reports whether a link may be meant. What talos.Link does not
// have, such as the vendor, rules no link out.
func (l *links) matcher(ref LinkRef) func(talos.Link) bool {
	if ref.Name == "" {
		fits := func(key, value string) bool {
			pattern := Scalar(ref.Selector, key)
			return pattern == "" || glob.Glob(strings.ToLower(pattern), strings.ToLower(value))
		}
		return func(p talos.Link) bool {
			busUnknown := p.Physical && p.BusPath == ""
			fitsBus := fits("busPath", p.BusPath) && fits("pciID", p.PCIID)
			if !busUnknown && !fitsBus {
				return false
			}
			return p.Name != "lo" && fits("hardwareAddr", p.MAC) && fits("permanentAddr", p.MAC) && fits("driver", p.Driver)
		}
	}
	if match := l.alias(ref.Name); match != "" {
		return aliasMatcher(match)
	}
	return func(p talos.Link) bool {
		return ref.Name == p.Name || slices.Contains(p.AltNames, ref.Name) || p.Physical && ref.Name == "enx"+strings.ReplaceAll(p.MAC, ":", "")
	}
}

var (
	knownLinkFields = regexp.MustCompile(`\blink\.(permanent_addr|hardware_addr|driver|bus_path|pciid)\b`)
	busLinkFields   = regexp.MustCompile(`\blink\.(bus_path|pciid)\b`)
)

func aliasMatcher(match string) func(talos.Link) bool {
	expression, err := cel.ParseBooleanExpression(match, celenv.LinkLocator())
	if err != nil || strings.Contains(knownLinkFields.ReplaceAllString(match, ""), "link.") {
		return func(p talos.Link) bool { return p.Physical }
	}
	return func(p talos.Link) bool {
		if p.BusPath == "" && busLinkFields.MatchString(match) {
			return p.Physical
		}
		mac, _ := net.ParseMAC(p.MAC) // a link without a MAC matches none
		spec := &networkpb.LinkStatusSpec{PermanentAddr: mac, HardwareAddr: mac, Driver: p.Driver, BusPath: p.BusPath, Pciid: p.PCIID}
		matches, err := expression.EvalBool(celenv.LinkLocator(), map[string]any{"link": spec})
		return p.Physical && (matches || err != nil)
	}
}

// describe names a card as the config does.
func (l *links) describe(ref LinkRef) string {
	if match := l.alias(ref.Name); match != "" {
		return ref.Name + " (" + strings.TrimSpace(match) + ")"
	}
	if ref.Name != "" {
		return ref.Name
	}
	words := make([]string, 0, len(ref.Selector.Content))
	for _, word := range ref.Selector.Content {
		words = append(words, word.Value)
	}
	return "the NIC with " + strings.Join(words, " ")
}

func listCards(present []talos.Link) string {
	var b strings.Builder
	for _, p := range present {
		state := "no carrier"
		switch {
		case !p.Physical:
			continue
		case p.Carrier:
			state = "carrier"
		case p.Down:
			state = "down"
		}
		fmt.Fprintf(&b, "\n  %-15s  %s  %s", strings.Join(strings.Fields(p.Name), " "), p.MAC, state)
	}
	return b.String()
}
