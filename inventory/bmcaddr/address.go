// Package bmcaddr reads the address of a BMC and the fingerprint of its key, for the inventory, the
// flags and the client alike.
package bmcaddr

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// The schemes of an address.
const (
	HTTPS = "https"
	HTTP  = "http"
	IPMI  = "ipmi"
)

var defaultPorts = map[string]string{HTTPS: "443", HTTP: "80", IPMI: "623"}

// The errors continue a sentence that begins with the name of the address. They never repeat the
// address, because a password could be anywhere in it (I9).
var (
	ErrMalformed   = errors.New("is not an address")
	ErrCredentials = errors.New("contains credentials, which are not allowed there")
	ErrUnencrypted = errors.New("does not use HTTPS, so the password would be sent unencrypted")
	ErrPath        = errors.New("has a path after the host")
)

var (
	hostname    = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?\.?$`)
	redfishPath = regexp.MustCompile(`^(?:/redfish/v1(?:/Systems(?:/([^/]+))?)?)?/*$`)
)

// Address is where a BMC listens.
type Address struct {
	// URL has only a scheme and a host, with the port if one was written.
	url.URL
	// System is the ID in a path /redfish/v1/Systems/ID, or "".
	System string

	otherPath bool
}

// Parse reads a host, host:port, an IPv6 address or a URL. It accepts whatever a client can connect to.
func Parse(text string) (Address, error) {
	if ip, err := netip.ParseAddr(text); err == nil && ip.Is6() {
		text = "[" + text + "]"
	}
	if !strings.Contains(text, "://") {
		text = HTTPS + "://" + text
	}
	u, err := url.Parse(text)
	switch {
	case err != nil:
		return Address{}, ErrMalformed
	case u.User != nil:
		return Address{}, ErrCredentials
	case defaultPorts[u.Scheme] == "":
		return Address{}, fmt.Errorf("has the unsupported scheme %q", u.Scheme)
	case u.Hostname() == "":
		return Address{}, errors.New("has no host")
	}
	a := Address{URL: url.URL{Scheme: u.Scheme, Host: u.Host}}
	path := redfishPath.FindStringSubmatch(u.Path)
	a.otherPath = path == nil || u.RawQuery != "" || u.Fragment != ""
	if path != nil && u.Scheme != IPMI {
		a.System = path[1]
	}
	return a, nil
}

// ParseStrict is Parse for an address that is in the inventory, or on its way there.
func ParseStrict(text string) (Address, error) {
	a, err := Parse(text)
	if err != nil {
		return Address{}, err
	}
	_, errIP := netip.ParseAddr(a.Hostname())
	port, errPort := strconv.ParseUint(a.PortOrDefault(), 10, 16)
	switch {
	case errIP != nil && !hostname.MatchString(a.Hostname()):
		return Address{}, ErrMalformed
	case errPort != nil || port == 0:
		return Address{}, errors.New("has a port outside 1 to 65535")
	case a.ExposesPassword():
		return Address{}, ErrUnencrypted
	case a.otherPath:
		return Address{}, ErrPath
	}
	return a, nil
}

// Remedy says how to correct an address that was refused with err.
func Remedy(err error) string {
	const form = "use a value like 10.0.0.11, bmc-01.example.com:443 or https://10.0.0.11"
	if errors.Is(err, ErrUnencrypted) {
		return "http:// is only for loopback, so give the server a certificate, and " + form
	}
	return form
}

// RemedyWithoutIdentity says what can replace the address of a BMC that does not identify its machine.
func RemedyWithoutIdentity(address string) string {
	const withoutBMC = `set "bmc: null" and the node's mac, and power the machine on yourself`
	a, err := Parse(address)
	if err != nil || a.Scheme == IPMI {
		return withoutBMC
	}
	host := strings.TrimSuffix(a.Host, ":"+a.Port())
	return "set bmc.address to ipmi://" + host + ", where the BMC may report a serial; or " + withoutBMC
}

// CanonicalHost returns the host so that different spellings are equal.
func (a *Address) CanonicalHost() string {
	if ip, err := netip.ParseAddr(a.Hostname()); err == nil {
		return ip.Unmap().String()
	}
	return strings.ToLower(a.Hostname())
}

// PortOrDefault returns the port that was written, or that of the scheme.
func (a *Address) PortOrDefault() string { return cmp.Or(a.Port(), defaultPorts[a.Scheme]) }

// ExposesPassword reports whether plain HTTP would leave this host.
func (a *Address) ExposesPassword() bool {
	ip, _ := netip.ParseAddr(a.CanonicalHost())
	onThisHost := ip.IsLoopback() || a.CanonicalHost() == "localhost"
	return a.Scheme == HTTP && !onThisHost
}
