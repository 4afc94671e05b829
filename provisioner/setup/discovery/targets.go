package discovery

import (
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"github.com/talos-provision/provision/inventory/bmcaddr"
)

// maxTargets limits one scan to a /16.
const maxTargets = 65536

// ipmiPrefix begins an address or a CIDR prefix that is asked by IPMI.
const ipmiPrefix = bmcaddr.IPMI + "://"

// cutIPMI returns an address without ipmiPrefix, and whether it had it.
func cutIPMI(address string) (string, bool) {
	if len(address) >= len(ipmiPrefix) && strings.EqualFold(address[:len(ipmiPrefix)], ipmiPrefix) {
		return address[len(ipmiPrefix):], true
	}
	return address, false
}

// Target is a BMC to ask.
type Target struct {
	// Address is a host, host:port or a URL. The URL of a system limits the scan to that system.
	Address string
	// Endpoint is the normalised host:port.
	Endpoint string
	// InRange means that only a prefix or a range has the address, so that any device may answer there.
	InRange bool
}

// split returns the values for bmc.address and bmc.system. system is "" unless the target names one.
func (t Target) split() (address, system string) {
	a, err := bmcaddr.Parse(t.Address)
	if err != nil || a.System == "" {
		return t.Address, ""
	}
	return a.String(), a.System
}

// ParseTargets parses a set of BMCs: CIDR prefixes, FIRST-LAST, hosts, host:port and https:// URLs, separated
// by commas, or the name of a file with one item on each line. In a file, # begins a comment. port
// is for addresses without one, and 0 means 443. The targets keep their order without duplicates.
// With ipmi:// in front, a host, a prefix or a range is asked by IPMI, and 443 means 623.
// readFile is usually os.ReadFile, and isFile reports whether a file exists.
func ParseTargets(spec string, port uint16, isFile func(string) bool, readFile func(string) ([]byte, error)) ([]Target, error) {
	items := strings.Split(spec, ",")
	if isFile(spec) {
		content, err := readFile(spec)
		if err != nil {
			return nil, fmt.Errorf("read the list of BMCs: %w", err)
		}
		items = lines(string(content))
	}
	t := targets{port: port, seen: map[string]int{}}
	if t.port == 0 {
		t.port = 443
	}
	for _, item := range items {
		if item = strings.TrimSpace(item); item == "" {
			continue
		}
		if err := t.add(item); err != nil {
			return nil, err
		}
	}
	if len(t.list) == 0 {
		return nil, errors.New("no BMC specified: pass a CIDR like 10.0.0.0/28, a list of addresses, or a file with one per line")
	}
	return t.list, nil
}

// lines returns the lines of a file without comments.
func lines(content string) []string {
	var items []string
	for line := range strings.Lines(strings.TrimPrefix(content, "\ufeff")) {
		line, _, _ = strings.Cut(line, "#")
		items = append(items, strings.Split(line, ",")...)
	}
	return items
}

// targets collects targets without duplicates.
type targets struct {
	port uint16
	list []Target
	seen map[string]int // indexes of list
}

func (t *targets) add(item string) error {
	rest, ipmi := cutIPMI(item)
	if strings.Contains(strings.TrimRight(rest, "/"), "/") && !strings.Contains(rest, "://") {
		return t.addPrefix(rest, ipmi)
	}
	if first, last, isRange := cutRange(rest); isRange {
		return t.addRange(first, last, ipmi)
	}
	return t.addAddress(item, false)
}

func (t *targets) addAddress(item string, inRange bool) error {
	a, err := parse(item)
	if err != nil {
		return err
	}
	endpoint := endpointOf(a, t.port)
	address := strings.TrimRight(item, "/")
	switch {
	case a.Port() != "" || t.port == 443:
	case a.System != "":
		address = a.Scheme + "://" + endpoint + "/redfish/v1/Systems/" + url.PathEscape(a.System)
	case a.Scheme != bmcaddr.HTTPS:
		address = a.Scheme + "://" + endpoint
	default:
		address = endpoint
	}
	return t.append(Target{Address: address, Endpoint: endpoint, InRange: inRange})
}

// addPrefix adds every address of the prefix. The first and the last one may be BMCs too, because
// the prefix need not be a whole network.
func (t *targets) addPrefix(item string, ipmi bool) error {
	prefix, err := netip.ParsePrefix(item)
	if err != nil {
		return fmt.Errorf("%q is neither a CIDR like 10.0.0.0/28 nor an existing file", item)
	}
	prefix = prefix.Masked()
	const bits = 16
	if size := prefix.Addr().BitLen() - prefix.Bits(); size > bits {
		return fmt.Errorf("%s has %s addresses, at most %d are scanned at once: use a smaller network", prefix, new(big.Int).Lsh(big.NewInt(1), uint(size)), maxTargets)
	}
	for a := prefix.Addr(); prefix.Contains(a); a = a.Next() {
		if err := t.addAddress(itemOf(a, ipmi), true); err != nil {
			return err
		}
	}
	return nil
}

// cutRange reads FIRST-LAST. Any other text with a hyphen may be a hostname.
func cutRange(item string) (first, last netip.Addr, isRange bool) {
	from, to, _ := strings.Cut(item, "-")
	first, errFirst := netip.ParseAddr(from)
	last, errLast := netip.ParseAddr(to)
	return first, last, errFirst == nil && errLast == nil
}

func (t *targets) addRange(first, last netip.Addr, ipmi bool) error {
	if first.BitLen() != last.BitLen() || last.Less(first) {
		return fmt.Errorf("%s-%s is not a range: use a form like 10.0.0.2-10.0.0.6, with the lower address first", first, last)
	}
	for a := first; a.IsValid() && !last.Less(a); a = a.Next() {
		if err := t.addAddress(itemOf(a, ipmi), true); err != nil {
			return err
		}
	}
	return nil
}

// itemOf returns an address of a prefix or a range as if it were listed by itself.
func itemOf(a netip.Addr, ipmi bool) string {
	switch {
	case !ipmi:
		return a.String()
	case a.Is6():
		return ipmiPrefix + "[" + a.String() + "]"
	}
	return ipmiPrefix + a.String()
}

func (t *targets) append(target Target) error {
	_, system := target.split()
	key := target.Endpoint + "/" + system
	if i, isListed := t.seen[key]; isListed {
		t.list[i].InRange = t.list[i].InRange && target.InRange
		return nil
	}
	if len(t.list) == maxTargets {
		return fmt.Errorf("more than %d BMCs are specified: scan them in batches", maxTargets)
	}
	t.seen[key] = len(t.list)
	t.list = append(t.list, target)
	return nil
}

// Endpoint returns a BMC's address as a normalised host:port, so that different spellings are
// equal. port is for an address without one. 443 means the port of the scheme, such as 623 with IPMI.
func Endpoint(address string, port uint16) (string, error) {
	a, err := parse(address)
	if err != nil {
		return "", err
	}
	return endpointOf(a, port), nil
}

func endpointOf(a bmcaddr.Address, port uint16) string {
	host := strings.TrimSuffix(a.CanonicalHost(), ".")
	if a.Port() == "" && port != 443 {
		return net.JoinHostPort(host, strconv.Itoa(int(port)))
	}
	return net.JoinHostPort(host, strings.TrimLeft(a.PortOrDefault(), "0"))
}

// parse adds the remedy to the errors of an address. They name only its host, because the rest may
// contain a password (I9).
func parse(address string) (bmcaddr.Address, error) {
	a, err := bmcaddr.ParseStrict(address)
	if err == nil {
		return a, nil
	}
	if errors.Is(err, bmcaddr.ErrCredentials) {
		return a, fmt.Errorf("a BMC address %w: use --username, and --password-env or --password-file", err)
	}
	subject := "a BMC address"
	if readable, unreadable := bmcaddr.Parse(address); unreadable == nil && !errors.Is(err, bmcaddr.ErrMalformed) {
		subject = "the BMC address of " + readable.Hostname()
	}
	return a, fmt.Errorf("%s %w: %s", subject, err, bmcaddr.Remedy(err))
}
