package firmware

import (
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/insomniacslk/dhcp/dhcpv4/nclient4"
)

// Relay is a DHCP relay agent with one socket that many machines share. It replaces the broadcast
// domain, so tests need neither root nor a network namespace.
type Relay struct {
	conn   net.PacketConn
	giaddr netip.Addr // not valid for a segment
	server netip.AddrPort

	mu      sync.Mutex
	waiting map[transaction]chan<- *dhcpv4.DHCPv4
	done    sync.WaitGroup
	closed  atomic.Bool
}

// transaction identifies the machine that a reply is for.
type transaction struct {
	xid dhcpv4.TransactionID
	mac string
}

// NewRelay opens the relay at listen, whose address becomes giaddr, and forwards requests to
// server. Servers answer to the relay's port 67 (RFC 2131 4.1), but ours can be configured to use
// another one. Port 0 chooses a free one: see Addr.
func NewRelay(listen, server netip.AddrPort) (*Relay, error) {
	if !listen.Addr().Is4() || listen.Addr().IsUnspecified() {
		return nil, fmt.Errorf("opening a DHCP relay at %s: the address becomes giaddr and must be one IPv4 address of this host", listen)
	}
	conn, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(listen))
	if err != nil {
		return nil, fmt.Errorf("opening a DHCP relay at %s (is another one running?): %w", listen, err)
	}
	// When a rack is powered on, all machines get replies at once. The default buffer holds only
	// some 200 replies.
	_ = conn.SetReadBuffer(4 << 20)
	r := &Relay{conn: conn, giaddr: listen.Addr(), server: server, waiting: map[transaction]chan<- *dhcpv4.DHCPv4{}}
	r.done.Go(r.receive)
	return r, nil
}

// NewSegment connects machines directly to a network interface, where they broadcast their requests.
// It needs root, and a promiscuous interface for replies to the machines' own MACs.
func NewSegment(device string) (*Relay, error) {
	conn, err := nclient4.NewRawUDPConn(device, dhcpv4.ClientPort)
	if err != nil {
		return nil, fmt.Errorf("opening a packet socket for DHCP on %s (this needs root): %w", device, err)
	}
	r := &Relay{conn: conn, server: nclient4.DefaultServers.AddrPort(), waiting: map[transaction]chan<- *dhcpv4.DHCPv4{}}
	r.done.Go(r.receive)
	return r, nil
}

// Addr returns the relay's address: giaddr and the port for replies. A segment has none.
func (r *Relay) Addr() netip.AddrPort {
	if !r.giaddr.IsValid() {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(r.giaddr, uint16(r.conn.LocalAddr().(*net.UDPAddr).Port))
}

// Close closes the socket. Machines that still boot get no more replies.
func (r *Relay) Close() error {
	r.closed.Store(true)
	err := r.conn.Close()
	r.done.Wait()
	return err
}

// send forwards a client's packet as RFC 1542 4.1 and RFC 3046 2.1 require.
func (r *Relay) send(packet *dhcpv4.DHCPv4) error {
	if r.giaddr.IsValid() {
		packet.HopCount = 1
		packet.GatewayIPAddr = r.giaddr.AsSlice()
		packet.UpdateOption(dhcpv4.OptRelayAgentInfo(dhcpv4.OptGeneric(dhcpv4.AgentCircuitIDSubOption, []byte("eth1"))))
	}
	_, err := r.conn.WriteTo(packet.ToBytes(), net.UDPAddrFromAddrPort(r.server))
	return err
}

// subscribe sends the replies of one transaction to the returned channel.
func (r *Relay) subscribe(id transaction) (replies <-chan *dhcpv4.DHCPv4, cancel func()) {
	c := make(chan *dhcpv4.DHCPv4, 8)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.waiting[id] = c
	return c, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.waiting, id)
	}
}

func (r *Relay) receive() {
	buffer := make([]byte, 64<<10)
	for {
		n, _, err := r.conn.ReadFrom(buffer)
		if r.closed.Load() {
			return
		}
		if err != nil {
			continue // an ICMP error for an earlier packet
		}
		if reply, ok := parseReply(buffer[:n]); ok {
			r.deliver(reply)
		}
	}
}

func (r *Relay) deliver(reply *dhcpv4.DHCPv4) {
	r.mu.Lock()
	defer r.mu.Unlock()
	select {
	case r.waiting[transaction{reply.TransactionID, reply.ClientHWAddr.String()}] <- reply:
	default: // a late or unknown reply, or the machine has enough of them
	}
}

// parseReply returns false if the data is not a reply of a DHCP server. It also does so if the
// parser panics, which malformed packets have caused (insomniacslk/dhcp#382).
func parseReply(data []byte) (reply *dhcpv4.DHCPv4, ok bool) {
	defer func() {
		if recover() != nil {
			reply, ok = nil, false
		}
	}()
	reply, err := dhcpv4.FromBytes(data)
	if err != nil || reply.OpCode != dhcpv4.OpcodeBootReply {
		return nil, false
	}
	return reply, true
}
