package dhcp

import (
	"net/netip"

	"github.com/insomniacslk/dhcp/dhcpv4"
)

// Ignored is the reason why a packet has no reply, for counters. It is empty if there is a reply,
// or if the client expects none.
type Ignored string

// The reasons.
const (
	NotAdmitted    Ignored = "not admitted"    // Options.Admit refuses the machine
	UnknownNetwork Ignored = "unknown network" // the packet comes from a network without a subnet
	UnknownClient  Ignored = "unknown client"  // the client asks for an address that it did not get from here
	OtherServer    Ignored = "other server"    // the packet is about a lease of another server
	NoAddress      Ignored = "no address"      // the pool is exhausted, or the reserved address is in use
	NoBinary       Ignored = "no binary"       // there is no iPXE for its architecture
	BootsNothing   Ignored = "boots nothing"   // in ModeProxy, clients that do not boot are not served
	InBootLoop     Ignored = "boot loop"       // the machine loads iPXE again and again
	Incomplete     Ignored = "incomplete"      // the client does not name the address
	ForeignMessage Ignored = "foreign message" // no client sends this type, or not to this port
	Malformed      Ignored = "malformed"       // not a DHCP packet
	NoOwnAddress   Ignored = "no own address"  // this server does not know its own address on that network
	NotDurable     Ignored = "not durable"     // the lease file could not be written
)

// IgnoredReasons lists all reasons.
func IgnoredReasons() []Ignored {
	return []Ignored{
		NotAdmitted, UnknownNetwork, UnknownClient, OtherServer, NoAddress, NoBinary, BootsNothing, InBootLoop, Incomplete,
		ForeignMessage, Malformed, NoOwnAddress, NotDurable,
	}
}

// Packet is the result of one packet.
type Packet struct {
	// Message is the packet's type, or 0 if no client sends it.
	Message dhcpv4.MessageType
	// Reply is the type of the reply, or 0.
	Reply dhcpv4.MessageType
	// Ignored says why there is no reply.
	Ignored Ignored
	// MAC and Class are those of the client. They are zero for a packet that cannot be read.
	MAC   [6]byte
	Class Class
	// Proxy means that another server gives the addresses.
	Proxy bool
}

// typeOf is the packet's MessageType without its allocations.
func typeOf(p *dhcpv4.DHCPv4) dhcpv4.MessageType {
	if value := p.Options.Get(dhcpv4.OptionDHCPMessageType); len(value) == 1 {
		return dhcpv4.MessageType(value[0])
	}
	return dhcpv4.MessageTypeNone
}

func (s *Server) tell(d decision) {
	if s.engine.options.OnPacket == nil {
		return
	}
	p := Packet{Message: d.asked, Ignored: d.Ignored, Proxy: s.engine.options.Mode == ModeProxy}
	if d.request.Packet != nil {
		copy(p.MAC[:], d.request.MAC())
		p.Class = d.request.clientClass()
	}
	if d.Reply != nil {
		p.Reply, p.Ignored = typeOf(d.Reply.Packet), ""
	}
	s.engine.options.OnPacket(p)
}

// Pool describes how full a subnet is.
type Pool struct {
	Subnet netip.Prefix
	// Size is the number of addresses for machines without a reservation.
	Size int
	// Used is how many of them are leased, offered, or in use by a machine without a lease.
	Used int
	// Leases is the number of confirmed leases, including those of reserved addresses.
	Leases int
}

// Pools returns how full each subnet is, in the order of the options.
func (s *Server) Pools() []Pool {
	now := s.engine.options.Now()
	s.work.Lock()
	defer s.work.Unlock()
	t := s.engine.table
	pools := make([]Pool, len(t.subnets))
	for i, subnet := range t.subnets {
		pools[i] = Pool{Subnet: subnet.CIDR, Size: t.pools[i].size()}
	}
	for ip := range t.owners {
		if i := subnetIndex(t.subnets, ip); t.pools[i].contains(ip) {
			pools[i].Size--
		}
	}
	for ip, b := range t.byIP {
		if !b.live(now) {
			continue
		}
		if b.acked {
			pools[b.key.subnet].Leases++
		}
		if t.dealt(ip) {
			pools[b.key.subnet].Used++
		}
	}
	for ip, until := range t.bad {
		if until.After(now) && t.byIP[ip] == nil && t.dealt(ip) {
			pools[subnetIndex(t.subnets, ip)].Used++
		}
	}
	return pools
}

// dealt reports whether the address belongs to a range and is not reserved.
func (t *table) dealt(ip netip.Addr) bool {
	_, reserved := t.owners[ip]
	i := subnetIndex(t.subnets, ip)
	return !reserved && i >= 0 && t.pools[i].contains(ip)
}

func (p *pool) size() int {
	if !p.first.IsValid() {
		return 0
	}
	size := number(p.last) - number(p.first) + 1
	seen := map[netip.Addr]bool{}
	for _, ip := range p.taken {
		if ip.Is4() && !seen[ip] && !ip.Less(p.first) && !p.last.Less(ip) {
			seen[ip] = true
			size--
		}
	}
	return size
}

func number(ip netip.Addr) int {
	b := ip.As4()
	return int(b[0])<<24 | int(b[1])<<16 | int(b[2])<<8 | int(b[3])
}
