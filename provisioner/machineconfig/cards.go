package machineconfig

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/ryanuber/go-glob"
	networkpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/network"
	"github.com/siderolabs/talos/pkg/machinery/cel"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"

	"github.com/talos-provision/provision/provisioner/talos"
)

// CheckLinks compares the cards that the config names with the links that the node reports. Talos
// takes a config for cards that do not exist, and is out of reach afterwards.
//
// If no card can carry the address ip, the error names the wanted cards and lists the present ones.
// Other cards that are missing or have no carrier are warnings.
func (c Config) CheckLinks(ip string, present []talos.Link) (warnings []string, err error) {
	l := &c.of().facts.links
	address, _ := netip.ParseAddr(ip) // no link has the zero address
	wanted := l.below(l.with(address))
	if faults := l.faults(wanted, present); len(wanted) > 0 && len(faults) == len(wanted) {
		return nil, fmt.Errorf("no NIC can carry the address %s, because %s; the machine's NICs are%s", ip, strings.Join(faults, " and "), listCards(present))
	}
	return l.faults(l.below(l.all), present), nil
}

// faults has a sentence for each of the wanted cards that cannot be used.
func (l *links) faults(wanted []linkRef, present []talos.Link) []string {
	var faults []string
	for _, ref := range wanted {
		means := l.matcher(ref)
		switch {
		case !slices.ContainsFunc(present, means):
			faults = append(faults, l.describe(ref)+" does not exist")
		case !slices.ContainsFunc(present, func(p talos.Link) bool { return means(p) && (p.Carrier || p.Down || p.Name == "lo") }):
			faults = append(faults, l.describe(ref)+" has no carrier")
		}
	}
	return faults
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
// have, such as the bus path, rules no link out.
func (l *links) matcher(ref linkRef) func(talos.Link) bool {
	if ref.name == "" {
		fits := func(key, value string) bool {
			pattern := scalar(ref.selector, key)
			return pattern == "" || glob.Glob(strings.ToLower(pattern), strings.ToLower(value))
		}
		return func(p talos.Link) bool {
			return p.Name != "lo" && fits("hardwareAddr", p.MAC) && fits("permanentAddr", p.MAC) && fits("driver", p.Driver)
		}
	}
	if match := l.alias(ref.name); match != "" {
		return aliasMatcher(match)
	}
	return func(p talos.Link) bool {
		return ref.name == p.Name || slices.Contains(p.AltNames, ref.name) || p.Physical && ref.name == "enx"+strings.ReplaceAll(p.MAC, ":", "")
	}
}

var knownLinkFields = regexp.MustCompile(`\blink\.(permanent_addr|hardware_addr|driver)\b`)

func aliasMatcher(match string) func(talos.Link) bool {
	expression, err := cel.ParseBooleanExpression(match, celenv.LinkLocator())
	if err != nil || strings.Contains(knownLinkFields.ReplaceAllString(match, ""), "link.") {
		return func(p talos.Link) bool { return p.Physical }
	}
	return func(p talos.Link) bool {
		mac, _ := net.ParseMAC(p.MAC) // a link without a MAC matches none
		spec := &networkpb.LinkStatusSpec{PermanentAddr: mac, HardwareAddr: mac, Driver: p.Driver}
		matches, err := expression.EvalBool(celenv.LinkLocator(), map[string]any{"link": spec})
		return p.Physical && (matches || err != nil)
	}
}

// describe names a card as the config does.
func (l *links) describe(ref linkRef) string {
	if match := l.alias(ref.name); match != "" {
		return ref.name + " (" + strings.TrimSpace(match) + ")"
	}
	if ref.name != "" {
		return ref.name
	}
	words := make([]string, 0, len(ref.selector.Content))
	for _, word := range ref.selector.Content {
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
