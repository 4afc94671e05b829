package dhcp

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
)

// Lease is an address that was offered or confirmed.
type Lease struct {
	// MAC is the client's hardware address, lower case with colons.
	MAC string
	// IP is the address. Expires is the end of the offer or lease.
	IP      netip.Addr
	Expires time.Time
	// Class and Arch are what the client reported.
	Class Class
	Arch  Arch
	// Type is OFFER, ACK or PROXY.
	Type string
	// BootFile is the file name or URL for the client, or "".
	BootFile string
	// XID is the client's transaction id.
	XID uint32
	// Relay is the address of the relay agent, or invalid.
	Relay netip.Addr
	// Time is when the server decided.
	Time time.Time
}

// Values of Lease.Type.
const (
	TypeOffer = "OFFER"
	TypeACK   = "ACK"
	// TypeProxy means that the address comes from another server, and that the machine was only
	// told what to boot. This happens in ModeProxy and at the ProxyDHCP port.
	TypeProxy = "PROXY"
)

// decision says how to answer a request.
type decision struct {
	// Reply is the packet to send, or nil.
	Reply *Reply
	// Lease is set if an address was offered or confirmed.
	Lease *Lease
	// Problem is set if a person should look at something.
	Problem *Problem
	// Reason says why, for the log.
	Reason string
	// Ignored is set if the client expects a reply and gets none.
	Ignored Ignored
	// asked is the type of the packet, or 0 if no client sends it.
	asked dhcpv4.MessageType
	// unproven is set for an offer whose address must be probed first. request is the packet that
	// it answers.
	unproven *binding
	request  Request
}

// engine decides about requests. It changes its table and does no I/O.
type engine struct {
	options Options
	table   *table
	loops   loops
}

func newEngine(o Options, own ...netip.Addr) (*engine, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	fixed, err := o.reservations()
	if err != nil {
		return nil, err
	}
	return &engine{options: o, table: newTable(o.Subnets, fixed, o.Taken, append(own, o.ServerAddress)...)}, nil
}

// exchange is a request with everything that is known about it.
type exchange struct {
	Request
	kind   dhcpv4.MessageType
	key    key
	subnet Subnet
	server netip.Addr // our address, as the client sees it
	id     netip.Addr // option 54; differs from server behind an RFC 5107 relay
	boot   boot
	now    time.Time
}

// handlers implements the server's side of RFC 2131 4.3, with a function for each message.
var handlers = map[dhcpv4.MessageType]func(*engine, exchange) decision{
	dhcpv4.MessageTypeDiscover: (*engine).discover,
	dhcpv4.MessageTypeRequest:  (*engine).request,
	dhcpv4.MessageTypeDecline:  (*engine).decline,
	dhcpv4.MessageTypeRelease:  (*engine).release,
	dhcpv4.MessageTypeInform:   (*engine).inform,
}

// decide answers a request. It is deterministic.
func (e *engine) decide(r Request, now time.Time) decision {
	e.table.sweep(now)
	admission := e.admit(r.MAC().String())
	switch {
	case admission == Silent:
		return silent(NotAdmitted, "the machine is not admitted")
	case e.options.Mode == ModeProxy && !e.isNamed(r.Link):
		return silent(UnknownNetwork, "the request came from a link without the server address")
	case r.BootPort:
		if _, served := e.subnetOf(r); !served && e.options.Mode != ModeProxy {
			return e.unknownNetwork(r)
		}
		return e.bootService(r, admission, now)
	case e.options.Mode == ModeProxy:
		return e.proxy(r, admission, now)
	}
	kind := r.Packet.MessageType()
	handle, known := handlers[kind]
	if !known {
		return silent(ForeignMessage, "message type %s is not a client message", kind)
	}
	index, ok := e.subnetOf(r)
	if !ok {
		return e.unknownNetwork(r)
	}
	x := exchange{
		Request: r, kind: kind, now: now,
		key: key{index, string(r.MAC())}, subnet: e.options.Subnets[index],
	}
	x.server = e.serverAddress(r, x.subnet)
	if !x.server.IsValid() {
		return silent(NoOwnAddress, "this server's own address is not known: set the server address")
	}
	x.id = x.server
	if override := r.agent(dhcpv4.ServerIdentifierOverrideSubOption); override.IsValid() {
		x.id = override
	}
	if admission == LeaseOnly || e.loops.paused(x.key.mac, now) {
		return handle(e, x)
	}
	if x.boot, ok = e.bootOf(r, x.server); !ok {
		return unsupported(r)
	}
	return e.watched(x, handle(e, x))
}

// watched counts how often a machine is told to load a binary. The reply that completes a loop is
// still sent. The pause begins after it.
func (e *engine) watched(x exchange, d decision) decision {
	if d.Lease == nil || d.Lease.Type == TypeOffer || !x.boot.binary || !e.loops.count(string(x.MAC()), x.xid(), x.now) {
		return d
	}
	d.Problem = &Problem{Kind: BootLoop, MAC: x.MAC().String(), IP: d.Lease.IP, Message: fmt.Sprintf(
		"%s loaded iPXE %d times within %s without requesting its boot script; it gets no boot file for %s: check its console, and that it reaches HTTP on this host",
		x.MAC(), mostBinaries+1, loopWindow, loopPause)}
	return d
}

func unsupported(r Request) decision {
	return decision{
		Reason:  "architecture cannot boot Talos",
		Ignored: NoBinary,
		Problem: &Problem{Kind: UnsupportedArch, MAC: r.MAC().String(), Message: fmt.Sprintf("network boot of %s is not answered: there is no iPXE binary for architecture %s", r.MAC(), r.Arch())},
	}
}

func silent(class Ignored, format string, args ...any) decision {
	return decision{Reason: fmt.Sprintf(format, args...), Ignored: class}
}

// subnetOf finds the subnet of the client from the relay's network, the address that a renewing
// client uses, or the link. It returns false for a link without a configured subnet.
func (e *engine) subnetOf(r Request) (int, bool) {
	if relay := r.network(); relay.IsValid() {
		i := subnetIndex(e.options.Subnets, relay)
		return i, i >= 0
	}
	if ip := r.current(); ip.IsValid() {
		if i := subnetIndex(e.options.Subnets, ip); i >= 0 {
			return i, true
		}
	}
	if len(r.Link.Addresses) == 0 {
		i := subnetIndex(e.options.Subnets, e.options.ServerAddress)
		return i, i >= 0
	}
	for _, address := range r.Link.Addresses {
		if i := subnetIndex(e.options.Subnets, address.Addr()); i >= 0 {
			return i, true
		}
	}
	return 0, false
}

// isNamed reports whether the configuration names a link, by its server address or its interface.
// If it names no link, all of them count.
func (e *engine) isNamed(l Link) bool {
	if !e.options.ServerAddress.IsValid() || len(e.options.Interfaces) > 0 || len(l.Addresses) == 0 {
		return true
	}
	return slices.ContainsFunc(l.Addresses, func(p netip.Prefix) bool { return p.Contains(e.options.ServerAddress) })
}

func (e *engine) unknownNetwork(r Request) decision {
	relay := r.network()
	if !relay.IsValid() {
		return silent(UnknownNetwork, "no subnet is configured for the link that the request came from")
	}
	return decision{
		Reason:  "no subnet is configured for the relay",
		Ignored: UnknownNetwork,
		Problem: &Problem{Kind: UnknownSubnet, IP: relay, Message: fmt.Sprintf("requests relayed from network %s are not answered: no subnet contains it; add the subnet to the DHCP configuration", relay)},
	}
}

// serverAddress is our address that the client can reach.
func (e *engine) serverAddress(r Request, subnet Subnet) netip.Addr {
	configured := e.options.ServerAddress
	if configured.IsValid() && (r.relay().IsValid() || subnet.CIDR.Contains(configured)) {
		return configured
	}
	if !r.relay().IsValid() {
		for _, address := range r.Link.Addresses {
			if subnet.CIDR.Contains(address.Addr()) {
				return address.Addr()
			}
		}
	}
	if configured.IsValid() {
		return configured
	}
	if d := r.Destination; d.IsValid() && !d.IsMulticast() && d != netip.AddrFrom4([4]byte{255, 255, 255, 255}) && d != subnet.broadcast() {
		return d
	}
	if len(r.Link.Addresses) > 0 {
		return r.Link.Addresses[0].Addr()
	}
	return netip.Addr{}
}
