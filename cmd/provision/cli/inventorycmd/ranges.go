package inventorycmd

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/daemon/host"
	"github.com/talos-provision/provision/provisioner/setup/doctor"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// occupiedRange is a DHCP range that contains addresses of nodes, BMCs or servers.
type occupiedRange struct {
	subnet int
	dhcp.Range
	taken string       // some of these addresses, with their owners
	free  []dhcp.Range // the rest of the range, with the longest part first
}

// occupiedRanges returns the ranges that contain addresses from the inventory or the configuration, or an address of
// this host.
func occupiedRanges(c *settings.File, nodes []inventory.Node, own ...netip.Addr) []occupiedRange {
	var found []occupiedRange
	owners := host.OwnersWith(nodes, session.SettingsAddresses(c, own...))
	for i, s := range c.DHCP.Subnets {
		if !s.Range.First.IsValid() {
			continue
		}
		r := occupiedRange{subnet: i, Range: s.Range}
		var taken []string
		first := s.Range.First
		for _, ip := range slices.SortedFunc(maps.Keys(owners), netip.Addr.Compare) {
			if !ip.Is4() || ip.Less(s.Range.First) || s.Range.Last.Less(ip) {
				continue
			}
			taken = append(taken, fmt.Sprintf("%s (%s)", ip, owners[ip]))
			if first.Less(ip) {
				r.free = append(r.free, dhcp.Range{First: first, Last: ip.Prev()})
			}
			first = ip.Next()
		}
		if len(taken) == 0 {
			continue
		}
		if !s.Range.Last.Less(first) {
			r.free = append(r.free, dhcp.Range{First: first, Last: s.Range.Last})
		}
		slices.SortStableFunc(r.free, func(a, b dhcp.Range) int { return cmp.Compare(b.Size(), a.Size()) })
		r.taken = strings.Join(taken[:min(len(taken), 4)], ", ")
		if more := len(taken) - 4; more > 0 {
			r.taken += fmt.Sprintf(" and %d more", more)
		}
		found = append(found, r)
	}
	return found
}

func (r occupiedRange) message() string {
	return fmt.Sprintf("the DHCP range %s contains addresses that are in use, and are therefore never leased: %s", r.Range, r.taken)
}

func (r occupiedRange) hint() string {
	if len(r.free) == 0 {
		return "this range has no free address: set another range in dhcp.subnets"
	}
	var free []string
	for _, f := range r.free[:min(len(r.free), 3)] {
		free = append(free, f.String())
	}
	return "use a free part as the range: " + strings.Join(free, ", or ")
}

// checkRanges returns a warning for each occupied range, for the findings of the inventory.
func checkRanges(a *session.App, c settings.File, nodes []inventory.Node) inventory.Findings {
	file, err := filepath.Rel(c.Inventory, a.ConfigFile())
	if err != nil {
		file = a.ConfigFile()
	}
	ranges := occupiedRanges(&c, nodes)
	findings := make(inventory.Findings, 0, len(ranges))
	for _, r := range ranges {
		findings = append(findings, inventory.Finding{
			Severity: inventory.Warning, Rule: inventory.RuleInvalid, File: filepath.ToSlash(file),
			Field: fmt.Sprintf("dhcp.subnets[%d].range", r.subnet), Message: r.message(), Hint: r.hint(),
		})
	}
	return findings
}

// ExamineRanges checks for the doctor that no DHCP range is occupied. It also checks that there are enough addresses for
// the nodes that will be installed and have no reservation.
func ExamineRanges(s *session.Session, all, chosen []inventory.Node) []doctor.Finding {
	if s.Config.DHCP.Mode != settings.ModeServer || len(s.Config.DHCP.Subnets) == 0 {
		return nil
	}
	var found []doctor.Finding
	for _, r := range occupiedRanges(&s.Config, all, dhcp.OwnAddresses()...) {
		found = append(found, doctor.Finding{Check: "range", Subject: r.String(), Result: doctor.Warn, Message: r.message(), Hint: r.hint()})
	}
	options, err := s.Config.DHCPOptions()
	if err != nil {
		return found // the check of the configuration reports this error
	}
	options.Reservations, options.Taken = host.Reservations(options.Subnets, all, s.Log), host.Taken(all)
	pools, err := dhcp.PoolsOf(*options)
	if err != nil {
		return append(found, doctor.Finding{Check: "range", Result: doctor.Warn, Message: "cannot count the free addresses: " + err.Error(), Hint: "run provision doctor as root, or as the daemon's user"})
	}
	needed := neededAddresses(options, chosen)
	for i, p := range pools {
		r, left := s.Config.DHCP.Subnets[i].Range, p.Size-p.Used
		finding := doctor.Finding{Check: "range", Subject: r.String(), Result: doctor.OK, Message: fmt.Sprintf("%d of %d addresses are free", left, p.Size)}
		if !r.First.IsValid() {
			finding.Subject = p.Subnet.String()
		}
		if left < needed[i] || left == 0 && r.First.IsValid() {
			finding.Result = doctor.Warn
			finding.Message += fmt.Sprintf(", and %s that will be installed may need one", english.Plural(needed[i], "node", ""))
			finding.Hint = "widen the range, or shorten dhcp.subnets[].lease; a node with mac and ip in the inventory boots at its own address"
		}
		found = append(found, finding)
	}
	return found
}

// neededAddresses returns for each subnet how many nodes will be installed and boot with an address from its range.
func neededAddresses(o *dhcp.Options, nodes []inventory.Node) []int {
	needed := make([]int, len(o.Subnets))
	reserved := map[netip.Addr]bool{}
	for _, ip := range o.Reservations {
		reserved[ip] = true
	}
	for _, n := range nodes {
		ip, _ := netip.ParseAddr(n.IP) // a node without an address is in no subnet
		i := slices.IndexFunc(o.Subnets, func(s dhcp.Subnet) bool { return s.CIDR.Contains(ip) })
		if i < 0 && len(o.Subnets) == 1 {
			i = 0 // the address may belong to a VLAN, but the node boots in the only subnet
		}
		if n.Install && i >= 0 && !reserved[ip] {
			needed[i]++
		}
	}
	return needed
}
