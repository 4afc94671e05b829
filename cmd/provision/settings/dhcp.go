package settings

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// Values of dhcp.mode.
const (
	ModeServer = "server"
	ModeProxy  = "proxy"
	ModeOff    = "off"
)

// admissions has the values of dhcp.unknown.
var admissions = map[string]dhcp.Admission{"boot": dhcp.Boot, "lease": dhcp.LeaseOnly, "silent": dhcp.Silent}

// Admission says how DHCP answers machines that are not in the inventory.
func (d *DHCP) Admission() dhcp.Admission { return admissions[d.Unknown] }

// DHCP has the settings of the DHCP server.
type DHCP struct {
	// Mode is `server`, `proxy` (alongside another DHCP server) or `off`.
	Mode string `yaml:"mode"`
	// Listen is the DHCP listen address. Machines broadcast, so a real network needs all addresses.
	Listen  string   `yaml:"listen"`
	Subnets []Subnet `yaml:"subnets"`
	// Assertive marks offers so that they win against a second DHCP server. In mode `proxy`, it lets UEFI boot without
	// querying UDP port 4011.
	Assertive bool `yaml:"assertive"`
	// Unknown is how DHCP responds to machines whose MAC belongs to no node. With `boot` they get iPXE, report their
	// identity and boot their own disk. With `lease` they get only an address, and with `silent` no response. For these
	// two, the MAC of every node must be known, from the inventory or its BMC.
	Unknown string `yaml:"unknown"`
	// Authoritative rejects requests for an unknown address. Leave it off if another server may know that
	// address.
	Authoritative bool `yaml:"authoritative"`
	// Unicast replies directly to the MAC of a machine that has no address, unless it requests a broadcast. It
	// needs root or CAP_NET_RAW.
	Unicast bool `yaml:"unicast"`
	// ReplyDelay delays replies to boot ROMs that miss an instant one, by the first three bytes of their MAC:
	// `{"00:25:90": 1s}`. The maximum is 3 seconds.
	ReplyDelay map[string]time.Duration `yaml:"replyDelay"`
	// RelayPort is the UDP port at which relays receive replies. Other values are for tests without root.
	RelayPort int `yaml:"relayPort"`
	// BootListen is the ProxyDHCP listen address. Empty means UDP port 4011 at the address of `dhcp.listen` if that has
	// port 67, and none otherwise.
	BootListen string `yaml:"bootListen"`
}

// TFTP has the settings of the TFTP server.
type TFTP struct {
	// Listen is the TFTP listen address.
	Listen string `yaml:"listen"`
	// MaxTransfers limits concurrent transfers. 0 means 1,000.
	MaxTransfers int `yaml:"maxTransfers"`
	// MaxPerClient limits concurrent transfers per client address. 0 means 8. Raise it if many machines share an address.
	MaxPerClient int `yaml:"maxPerClient"`
	// SinglePort replies from the UDP port of `tftp.listen`, which passes firewalls and NAT.
	SinglePort bool `yaml:"singlePort"`
	// BlockSize is the largest block, from 512 to 1468 bytes, for a path with a small MTU. 0 means what fits into a
	// frame of the interface.
	BlockSize int `yaml:"blockSize"`
}

func (t TFTP) check() error {
	if t.BlockSize != 0 && (t.BlockSize < 512 || t.BlockSize > 1468) {
		return input.KeyErrorf("tftp.blockSize", " is %d: must be 512 to 1468; use the smallest MTU on the path to the machines, minus 32", t.BlockSize)
	}
	return nil
}

// Subnet is a network in which DHCP gives addresses.
type Subnet struct {
	// CIDR is a network that is served: the interface's own, or one behind a relay.
	CIDR netip.Prefix `yaml:"cidr"`
	// Range is the addresses that are leased, as `FIRST-LAST`. Without it, only nodes whose `mac` and `ip` are in the
	// inventory get an address.
	Range dhcp.Range `yaml:"range"`
	// Gateway is the router for the machines.
	Gateway netip.Addr `yaml:"gateway"`
	// DNS is a list of DNS servers for the machines.
	DNS []netip.Addr `yaml:"dns"`
	// Lease is the lease time, at least one minute. The default is one hour.
	Lease time.Duration `yaml:"lease"`
}

func (c *File) checkDHCP() error {
	placed := c.Network.Address.IsValid() || c.Network.Interface != "" || len(c.Network.Interfaces) > 0
	switch c.DHCP.Mode {
	case ModeServer:
		if len(c.DHCP.Subnets) > 0 && !placed {
			return input.KeyErrorf("network", ": set interface or address, so that nodes can reach this host")
		}
	case ModeProxy:
		if !placed {
			return input.KeyErrorf("network", ": set interface or address, so that nodes can reach this host")
		}
		if len(c.DHCP.Subnets) > 0 {
			return input.KeyErrorf("dhcp.subnets", ": in proxy mode another server leases the addresses: remove subnets, or use mode server")
		}
	case ModeOff:
	default:
		return input.KeyErrorf("dhcp.mode", " is %q: must be server, proxy or off", c.DHCP.Mode)
	}
	if _, known := admissions[c.DHCP.Unknown]; !known {
		return input.KeyErrorf("dhcp.unknown", " is %q: must be boot, lease or silent", c.DHCP.Unknown)
	}
	if c.Network.Interface != "" && len(c.Network.Interfaces) > 0 {
		return input.KeyErrorf("network", ": set interface or interfaces, not both")
	}
	return nil
}

// ServerAddress returns this host's address in the provisioning network. It is the configured one, or the
// only IPv4 address of the interface.
func (c *File) ServerAddress() (netip.Addr, error) {
	if c.Network.Address.IsValid() {
		return c.Network.Address, listensAt("http.listen", c.HTTP.Listen, c.Network.Address)
	}
	if len(c.Network.Interfaces) > 0 {
		return netip.Addr{}, fmt.Errorf("network.interfaces has several entries: set network.address to the address at which BMCs reach this host")
	}
	if c.Network.Interface == "" {
		return netip.Addr{}, fmt.Errorf("network: set interface or address in provision.yaml, so that nodes can reach this host")
	}
	found, err := addressesOf(c.Network.Interface)
	if err != nil {
		return netip.Addr{}, err
	}
	if len(found) > 1 {
		return netip.Addr{}, fmt.Errorf("network.interface %s has %d IPv4 addresses: choose one with network.address", c.Network.Interface, len(found))
	}
	return found[0], listensAt("http.listen", c.HTTP.Listen, found[0])
}

// listensAt returns an error if the service with this key listens at none of the addresses that machines
// may be told.
func listensAt(key, value string, told ...netip.Addr) error {
	listen, err := ParseListen(value)
	if err != nil || listen.Addr().IsUnspecified() || len(told) == 0 || slices.Contains(told, listen.Addr()) {
		return nil //nolint:nilerr // what is wrong with the value itself is told where it is bound
	}
	return fmt.Errorf("%[1]s is %[2]s, but machines would load their files from %[3]s, where nothing would listen: set %[1]s: \":%[4]d\", or set network.address to the address of %[1]s", key, listen, told[0], listen.Port())
}

// BootListen returns the address at which firmware asks for a boot file after it got an offer (PXE 2.1).
func (c *File) BootListen() string {
	if listen, err := ParseListen(c.DHCP.Listen); c.DHCP.BootListen == "" && err == nil && listen.Port() == 67 {
		return netip.AddrPortFrom(listen.Addr(), 4011).String()
	}
	return c.DHCP.BootListen
}

// ParseListen parses ADDRESS:PORT or :PORT.
func ParseListen(text string) (netip.AddrPort, error) {
	if strings.HasPrefix(text, ":") {
		text = "0.0.0.0" + text
	}
	listen, err := netip.ParseAddrPort(text)
	if err != nil {
		return listen, fmt.Errorf("%w; use ADDRESS:PORT, or :PORT for every address", err)
	}
	return listen, nil
}
