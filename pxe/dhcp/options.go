package dhcp

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"net/url"
	"strings"
	"time"
)

// Options configure a Server. Only Subnets is required, except in ModeProxy.
type Options struct {
	Mode Mode
	// Listen is the UDP address, "0.0.0.0:67" if empty. Clients without an address broadcast, so a
	// real network needs the wildcard.
	Listen string
	// Interface binds the socket to one network interface. If it is empty, every interface with an
	// address in one of the Subnets is served.
	Interface string
	// Interfaces binds a socket to each of several interfaces, each with its own address. It cannot
	// be combined with Interface. Leave ServerAddress empty then, unless relays use that address.
	Interfaces []string
	// BootListen is the UDP address of the ProxyDHCP port, where firmware with an address asks for
	// its boot file. If it is empty, port 4011 is used if Listen has port 67. With another port, as
	// in tests, the ProxyDHCP port is not served.
	BootListen string
	// ServerAddress is the server (option 54) and TFTP server (siaddr) for clients. If it is not
	// set, clients get the address at which their request arrived.
	ServerAddress netip.Addr
	// RelayPort is the port of relay agents, 67 if zero (RFC 2131 4.1).
	RelayPort int
	// Subnets are the networks to serve. They must not overlap.
	Subnets []Subnet
	// Reservations gives fixed addresses to MACs, in any notation of net.ParseMAC. The addresses
	// must be inside of the Subnets. Server.SetReservations replaces them.
	Reservations map[string]netip.Addr
	// Taken are addresses that others use without DHCP, such as those of nodes and BMCs. They are
	// not leased to new clients. A client with an existing lease, such as a BMC, keeps it. The
	// addresses of this host, gateways and DNS servers need not be listed.
	Taken []netip.Addr
	// BootURL is the HTTP base of the boot services, for example http://10.0.0.1:8080. If it and
	// BootPort are empty, iPXE and UEFI HTTP boot clients get addresses without boot options.
	BootURL string
	// BootPort is used if BootURL is empty. Then the boot services have this port at the address
	// that the client uses for the DHCP server. This is needed with several interfaces.
	BootPort int
	// HTTPPath returns what a machine loads by UEFI HTTP boot, as a path below BootURL. An example
	// is the signed image of a machine with Secure Boot. Its arguments are the hardware address
	// (lower case with colons) and the architecture (amd64 or arm64). If it is nil or returns "",
	// the machine loads iPXE. It runs on the serving goroutine and must not block.
	HTTPPath func(mac, arch string) string
	// Admit says what a machine gets, by its hardware address (lower case with colons). It runs on
	// the serving goroutine for each request and must not block. nil serves every machine. Whether
	// a machine is installed still depends on its boot script.
	Admit func(mac string) Admission
	// Replaces reports whether the NIC mac has taken the place of the NIC former, which still holds the
	// address that is now reserved for mac. That lease then ends, unless the address is in a range. It
	// runs on the serving goroutine and must not block. With nil, every lease runs until its end.
	Replaces func(mac, former string) bool
	// Unicast sends an Ethernet frame to clients without an address, unless they asked for a
	// broadcast. It needs CAP_NET_RAW. It is off by default, because broadcasts reach every client.
	Unicast bool
	// ReplyDelay delays answers to PXE firmware, because some ROMs miss an instant answer. The key
	// is the first three bytes of the hardware address ("00:25:90"). The limit is 3 s.
	ReplyDelay map[string]time.Duration
	// Assertive marks offers so that PXE firmware prefers them to those of a second DHCP server. It
	// is off by default, because some firmware ignores the file name of a marked offer (smee#225).
	// In ModeProxy it tells UEFI firmware to boot without asking at port 4011, which versions from
	// before 2017 cannot do (edk2#6944).
	Assertive bool
	// Authoritative refuses (NAK) clients that ask for an unknown address. If it is off, the server
	// does not answer them, because another server may know the address.
	Authoritative bool
	// OfferHold is how long an offered address is kept for the client, 60 s if zero.
	OfferHold time.Duration
	// DeclineHold is how long an address is blocked after a client found it in use, 10 min if zero.
	DeclineHold time.Duration
	// LeaseFile keeps the leases over restarts. If it is empty, they are only in memory.
	LeaseFile string
	// OnLease is called after every OFFER and ACK. In ModeProxy, it also reports the addresses that
	// machines got from the other server. It runs concurrently on the serving goroutines and must
	// not block. The client may be downloading already.
	OnLease func(Lease)
	// OnCommit is called with leases that have become durable: new and extended ones, and those
	// that ended early (LeaseRecord.Expires). Their clients may or may not know of them yet. It
	// runs on a separate goroutine, one call at a time, with one record for each address. While it
	// is busy, the server collects the next batch. Serve waits for the last call at its end, so it
	// must return. Leases that were in the file before are only returned by Leases.
	OnCommit func([]LeaseRecord)
	// OnPacket is called for every packet, for counters. It runs on a serving goroutine and must
	// not block.
	OnPacket func(Packet)
	// OnProblem reports problems that a person should look at. It runs on a serving goroutine and
	// must not block. Each problem of a machine is reported at most once a minute.
	OnProblem func(Problem)
	// Log receives the log. nil discards it.
	Log *slog.Logger
	// Now is the clock. nil means time.Now.
	Now func() time.Time
}

const (
	defaultListen      = "0.0.0.0:67"
	defaultRelayPort   = 67
	defaultLease       = time.Hour
	defaultOfferHold   = time.Minute
	defaultDeclineHold = 10 * time.Minute
	shortestLease      = time.Minute
	longestDelay       = 3 * time.Second
	// serverPort and bootPort are fixed in the clients.
	serverPort = 67
	bootPort   = 4011
	// longestURL leaves room for the NUL in option 67, whose length has one byte.
	longestURL = 254
)

// withDefaults checks the options and fills in the defaults.
func (o Options) withDefaults() (Options, error) {
	orDefault(&o.Listen, defaultListen)
	orDefault(&o.RelayPort, defaultRelayPort)
	orDefault(&o.OfferHold, defaultOfferHold)
	orDefault(&o.DeclineHold, defaultDeclineHold)
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Mode != ModeServer && o.Mode != ModeProxy {
		return o, fmt.Errorf("unknown DHCP mode %q: use %q, or leave it empty for a full server", o.Mode, ModeProxy)
	}
	if o.Interface != "" {
		if len(o.Interfaces) > 0 {
			return o, errors.New("both Interface and Interfaces are set: use one of them")
		}
		o.Interface, o.Interfaces = "", []string{o.Interface}
	}
	if o.RelayPort < 1 || o.RelayPort > 65535 {
		return o, fmt.Errorf("relay port %d is not a UDP port: use 67, or 1-65535 in a test", o.RelayPort)
	}
	if o.ServerAddress.IsValid() && !o.ServerAddress.Is4() {
		return o, fmt.Errorf("server address %s is not IPv4: PXE firmware needs an IPv4 address of this host", o.ServerAddress)
	}
	if err := o.checkPorts(); err != nil {
		return o, err
	}
	if err := o.checkBootURL(); err != nil {
		return o, err
	}
	if err := o.checkDelays(); err != nil {
		return o, err
	}
	if o.Mode == ModeProxy {
		// The other server leases the addresses.
		o.Subnets, o.Reservations, o.LeaseFile = nil, nil, ""
		return o, nil
	}
	var err error
	o.Subnets, err = checkSubnets(o.Subnets)
	return o, err
}

func (o *Options) checkPorts() error {
	listen, err := netip.ParseAddrPort(o.Listen)
	if err != nil {
		return fmt.Errorf("listen address %q: %w; use the form ADDRESS:PORT, for example %s", o.Listen, err, defaultListen)
	}
	if o.BootListen == "" && listen.Port() == serverPort {
		o.BootListen = netip.AddrPortFrom(listen.Addr(), bootPort).String()
	}
	if o.BootListen != "" {
		if _, err := netip.ParseAddrPort(o.BootListen); err != nil {
			return fmt.Errorf("ProxyDHCP listen address %q: %w; use the form ADDRESS:PORT, for example 0.0.0.0:%d", o.BootListen, err, bootPort)
		}
	}
	if o.BootPort < 0 || o.BootPort > 65535 {
		return fmt.Errorf("boot port %d is not a TCP port: use the HTTP server's port", o.BootPort)
	}
	return nil
}

// checkDelays normalises the keys of ReplyDelay.
func (o *Options) checkDelays() error {
	delays := make(map[string]time.Duration, len(o.ReplyDelay))
	for oui, delay := range o.ReplyDelay {
		mac, err := net.ParseMAC(strings.ReplaceAll(oui, "-", ":") + ":00:00:00")
		if err != nil || len(mac) != 6 {
			return fmt.Errorf("reply delay for %q: not a valid vendor prefix: use the first three bytes of the MAC, such as 00:25:90", oui)
		}
		if delay < 0 || delay > longestDelay {
			return fmt.Errorf("reply delay for %s is %s: use 0s to %s, firmware waits no longer", oui, delay, longestDelay)
		}
		delays[string(mac[:3])] = delay
	}
	o.ReplyDelay = delays
	return nil
}

func orDefault[T comparable](v *T, def T) {
	var zero T
	if *v == zero {
		*v = def
	}
}

// checkBootURL refuses a base URL if its longest file URL does not fit into option 67. The encoder
// would cut it without an error.
func (o *Options) checkBootURL() error {
	if o.BootURL == "" {
		return nil
	}
	o.BootURL = strings.TrimRight(o.BootURL, "/")
	u, err := url.Parse(o.BootURL)
	if err != nil {
		return fmt.Errorf("boot URL: %w; use the form http://ADDRESS:PORT", err)
	}
	if u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.RawQuery != "" || u.Fragment != "" {
		return fmt.Errorf("boot URL %q is not a plain HTTP base: use the form http://ADDRESS:PORT", o.BootURL)
	}
	files := bootPaths()
	if o.HTTPPath != nil {
		files = append(files, longestHTTPPath)
	}
	for _, file := range files {
		if n := len(o.BootURL) + len(file); n > longestURL {
			return fmt.Errorf("boot URL is too long: %s%s has %d characters and DHCP option 67 allows %d: shorten the base", o.BootURL, file, n, longestURL)
		}
	}
	return nil
}
