package sheet

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// meaning is what a kind of heading can stand for.
type meaning struct {
	heading *regexp.Regexp // matches it in lower case, without spaces and punctuation
	fields  []string       // the column gets the first one that no other column has
}

func means(heading string, fields ...string) meaning {
	return meaning{regexp.MustCompile(`^(` + heading + `)$`), fields}
}

// These are parts of headings.
const (
	aBMC      = `((bmc|ipmi|ilo|i?drac|xcc|imm|ibmc|cimc|irmc|oob|redfish)\d*)+`
	anAddress = `(addr|address|adresse)`
	anIP      = `ip(v?4)?` + anAddress + `?`
	aMAC      = `mac` + anAddress + `?`
	aCard     = `(nic|lan|lom|eno|port)`
	aSerial   = `(serial(number|no|nr)?|sn)`
)

// meanings are the usual headings. Where several columns could give a field, the one that stands
// higher here is the clearer one, and gets it.
var meanings = []meaning{
	means(`name|node|(node|host|server|machine)name`, "name"),
	means(`fqdn|dnsname|devicename`, "name"),
	means(`host|server|machine|device`, "name"),
	means(`cluster|clustername|kubernetescluster|k8scluster`, "cluster"),
	means(`(primary)?ipv4`+anAddress+`?`, "ip"), // NetBox has it beside "IP Address", which may be IPv6
	means(`(host|server|node|os|primary|data)?`+anIP, "ip"),
	means(anAddress, "ip"),
	means(`netmask|subnetmask|mask|prefix|prefixlength|cidr`, "netmask"),
	means(`(default)?(gateway|gw)|router`, "gateway"),
	means(`vlanid|vid`, "vlan"),
	means(`vlan`, "vlan"),
	means(`interface|nic|nicname`, "interface"),
	means(`(pxe|boot|primary|host|server|eth0|`+aCard+`1)?`+aMAC+`|`+aMAC+aCard+`?1|hwaddr`, "mac", "macs"),
	means(`(eth|`+aCard+`)\d+`+aMAC+`|`+aMAC+`(eth|`+aCard+`)?\d+|macs|macaddresses`, "macs"),
	means(`(system)?`+aSerial+`|servicetag|seriennummer`, "serial"),
	means(`chassis`+aSerial, "serial"),
	means(`((mother|main|base)?board|mb)`+aSerial, "boardSerial"),
	means(`(system|smbios)?uuid|guid`, "uuid"),
	means(`arch|architecture`, "arch"),
	means(`talosversion|talos`, "talosVersion"),
	means(`installdisk`, "installDisk"),
	means(aBMC+`(`+anIP+`|`+anAddress+`|url)|`+anIP+aBMC, "bmc.address"),
	means(aBMC+`(host|hostname)?`, "bmc.address"),
	// Some people manage a server through its BMC, and others through its operating system.
	means(`(mgmt|management)`+anIP, "bmc.address", "ip"),
	means(aBMC+`user(name)?`, "bmc.username"),
	means(`(node|k8s|kubernetes|talos)role`, "labels.role"),
	means(`(device)?role`, "labels.role"),
	means(`rack|rackname|rackid`, "labels.rack"),
	means(`site|sitename`, "labels.site"),
}

// fieldsOf returns the fields that a heading can stand for, and its rank: lower is clearer.
func fieldsOf(heading string) (fields []string, rank int) {
	if heading = strings.TrimSpace(heading); isLabel(heading) {
		return []string{heading}, 0
	}
	if len(heading) > longestHeading {
		return nil, 0
	}
	heading = plain(heading)
	for i, m := range meanings {
		if m.heading.MatchString(heading) {
			return m.fields, i + 1
		}
	}
	return nil, 0
}

// longestHeading spares the patterns a whole line, which is one cell if the separator is the wrong one.
const longestHeading = 100

var isLabel = regexp.MustCompile(`^labels\.[\w./-]+$`).MatchString

// knownFields returns the fields that a column can give, except for labels.
func knownFields() []string {
	var all []string
	for _, m := range meanings {
		if field := m.fields[0]; !isLabel(field) && !slices.Contains(all, field) {
			all = append(all, field)
		}
	}
	return all
}

// plain removes spaces, punctuation and upper case from a text.
func plain(text string) string {
	return strings.Map(func(c rune) rune {
		if unicode.IsLetter(c) || unicode.IsDigit(c) {
			return unicode.ToLower(c)
		}
		return -1
	}, text)
}
