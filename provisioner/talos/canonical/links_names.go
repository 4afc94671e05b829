package canonical

import (
	"bytes"
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/ryanuber/go-glob"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
)

// linkNames finds the links of a node by their other names, and by selectors.
type linkNames struct {
	links []Link
	// aliased has the links that the config gives an alias, by alias. That in a link's status is from the running config.
	aliased map[string]aliasedLink
	// used has the names of the LinkAliasConfigs through which a link was found.
	used map[string]bool
}

type aliasedLink struct{ link, document string }

func newLinkNames(aliases []config.NetworkLinkAliasConfig, links []Link) linkNames {
	names := linkNames{links: links, aliased: map[string]aliasedLink{}, used: map[string]bool{}}
	cards := slices.DeleteFunc(slices.Clone(links), func(l Link) bool { return !l.Physical })
	slices.SortStableFunc(cards, func(a, b Link) int { return bytes.Compare(a.mac(), b.mac()) })
	slices.SortFunc(aliases, func(a, b config.NetworkLinkAliasConfig) int { return cmp.Compare(a.Name(), b.Name()) })
	taken := map[string]bool{}
	for _, alias := range aliases {
		matched, err := matching(alias.LinkSelector(), celenv.LinkLocator(), cards, func(l Link) map[string]any { return map[string]any{"link": l.Status} })
		if err != nil { // Talos then sets no alias at all
			clear(names.aliased)
			break
		}
		if len(matched) > 1 && !alias.IsPatternAlias() {
			continue
		}
		for i, l := range slices.DeleteFunc(matched, func(l Link) bool { return taken[l.Name] }) {
			taken[l.Name] = true
			names.aliased[strings.Replace(alias.Name(), "%d", strconv.Itoa(i), 1)] = aliasedLink{l.Name, alias.Name()}
		}
	}
	return names
}

func (l Link) mac() []byte {
	if permanent := l.Status.GetPermanentAddr(); len(permanent) > 0 {
		return permanent
	}
	return l.Status.GetHardwareAddr()
}

// resolve returns the kernel's name of a link. A name that no link has stays as it is.
func (n linkNames) resolve(name string) string {
	if slices.ContainsFunc(n.links, func(l Link) bool { return l.Name == name }) {
		return name
	}
	if alias, found := n.aliased[name]; found {
		n.used[alias.document] = true
		return alias.link
	}
	for _, l := range n.links {
		if slices.Contains(l.Status.GetAltNames(), name) {
			return l.Name
		}
	}
	return name
}

// selected returns the names of the links that a deviceSelector matches.
func (n linkNames) selected(s config.NetworkDeviceSelector) (names []string) {
	for _, l := range n.links {
		asked, matches := s.Physical() != nil, s.Physical() == nil || *s.Physical() == l.Physical
		for _, p := range []struct{ pattern, value string }{
			{s.HardwareAddress(), net.HardwareAddr(l.Status.GetHardwareAddr()).String()},
			{s.PermanentAddress(), net.HardwareAddr(l.Status.GetPermanentAddr()).String()},
			{s.PCIID(), l.Status.GetPciid()}, {s.KernelDriver(), l.Status.GetDriver()}, {s.Bus(), l.Status.GetBusPath()},
		} {
			if p.pattern != "" {
				asked, matches = true, matches && glob.Glob(p.pattern, p.value)
			}
		}
		if asked && matches {
			names = append(names, l.Name)
		}
	}
	return names
}
