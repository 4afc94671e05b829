package dhcp

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
)

const (
	ipHeader  = 20
	udpHeader = 8
)

// watchRivals listens for the broadcast answers of other DHCP servers. A second server is the most
// frequent reason why a machine boots the wrong thing. This is only done on real networks, with
// CAP_NET_RAW, and not in ModeProxy, where another server is expected.
func (s *Server) watchRivals(ctx context.Context, helpers *sync.WaitGroup, ports []*port) {
	if s.engine.options.Mode != ModeServer {
		return
	}
	for _, p := range ports {
		if p.boot || !p.bound.Addr().IsUnspecified() || p.bound.Port() != serverPort {
			continue
		}
		helpers.Go(func() { s.listenForRivals(ctx, p.device) })
	}
}

// listenForRivals runs until ctx is done or the process may not listen.
func (s *Server) listenForRivals(ctx context.Context, device string) {
	for ctx.Err() == nil {
		wire, err := openWire(device)
		if os.IsPermission(err) {
			s.log.Debug("other DHCP servers can only be detected through their clients", "error", err)
			return
		}
		if err == nil {
			stop := context.AfterFunc(ctx, func() { _ = wire.Close() })
			s.readWire(wire)
			stop()
			_ = wire.Close()
		}
		select { // the interface is missing at the moment
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

// readWire reads answers until the socket fails or is closed.
func (s *Server) readWire(wire *os.File) {
	buffer := make([]byte, packetSize)
	for {
		n, err := wire.Read(buffer)
		if err != nil {
			return
		}
		if p, ok := s.rival(buffer[:n]); ok {
			s.report(p, s.engine.options.Now())
		}
	}
}

// rival reports whether an IPv4 packet is a DHCP answer of another server.
func (s *Server) rival(packet []byte) (p Problem, found bool) {
	defer func() {
		if recover() != nil { // DHCP parsers have panicked before (insomniacslk/dhcp#382)
			found = false
		}
	}()
	if len(packet) < ipHeader {
		return Problem{}, false
	}
	header := int(packet[0]&0xf) * 4
	if header < ipHeader || len(packet) < header+udpHeader || binary.BigEndian.Uint16(packet[header:]) != serverPort {
		return Problem{}, false
	}
	answer, err := dhcpv4.FromBytes(packet[header+udpHeader:])
	if err != nil || answer.OpCode != dhcpv4.OpcodeBootReply {
		return Problem{}, false
	}
	server := fromIP(answer.Options.Get(dhcpv4.OptionServerIdentifier))
	if !server.IsValid() {
		server = fromIP(packet[12:16])
	}
	if !server.IsValid() || s.own(server) {
		return Problem{}, false
	}
	return Problem{Kind: RivalServer, MAC: answer.ClientHWAddr.String(), IP: server, Message: fmt.Sprintf(
		"the DHCP server %s answers %s on this network too: stop it, let it lease the addresses (proxy mode), or set dhcp.assertive: true", server, answer.ClientHWAddr)}, true
}

func (s *Server) own(ip netip.Addr) bool {
	if ip == s.engine.options.ServerAddress {
		return true
	}
	list, err := net.InterfaceAddrs()
	if err != nil {
		return true // in doubt, there is no other server
	}
	for _, a := range list {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Addr() == ip {
			return true
		}
	}
	return false
}
