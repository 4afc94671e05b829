package dhcp

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/mdlayher/arp"
	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
)

const (
	// probeTime is how long a machine has to answer. PXE firmware asks for an offer again after
	// four seconds (PXE 2.1).
	probeTime = 300 * time.Millisecond
	// mostProbes limits the offers that wait for a probe. Further offers are sent without one.
	mostProbes = 256
	// mostOfOne is the number of addresses that one machine may have. If a machine answers for
	// more, it answers for others, as a router with proxy ARP does, and its answers mean nothing.
	mostOfOne = 3
	// mostBehindRelay is the same for a network behind a relay. Ping does not show which machine
	// answered, and a firewall may answer for all.
	mostBehindRelay = 8
)

// holder is the machine that answered for an address. Answers with the same Key may come from one
// machine. Such a machine can have at most so many addresses.
type holder struct {
	name, key string
	most      int
}

// prober finds machines that use an address without a lease. It uses ARP on the link and ICMP
// behind a relay (RFC 2131, sections 3.1 and 4.4.1).
type prober struct {
	places   chan struct{}
	underWay sync.WaitGroup
	found    map[string][]netip.Addr // by the key of the holder
}

// newProber returns nil without CAP_NET_RAW.
func newProber(log *slog.Logger) *prober {
	if err := mayUseFrames(); err != nil {
		log.Info("addresses are offered without checking whether they are in use", "error", err)
		return nil
	}
	return &prober{places: make(chan struct{}, mostProbes), found: map[string][]netip.Addr{}}
}

// prove probes the address of an offer, and sends the offer if nobody answers. Otherwise it sends
// the new decision. It returns false and does nothing if the offer needs no probe.
func (s *Server) prove(p *port, d decision) bool {
	if s.prober == nil || d.unproven == nil || d.Lease.IP.IsLoopback() { // every loopback address belongs to this host
		return false
	}
	select {
	case s.prober.places <- struct{}{}:
	default:
		return false
	}
	s.prober.underWay.Go(func() {
		defer func() { <-s.prober.places }()
		for d.unproven != nil {
			ip := d.Lease.IP
			who, taken := d.request.holder(ip)
			if !taken || !s.believe(who, ip) {
				s.work.Lock()
				d.unproven.proven = true
				s.work.Unlock()
				break
			}
			now := s.engine.options.Now()
			s.report(Problem{Kind: AddressInUse, MAC: d.Lease.MAC, IP: ip, Message: fmt.Sprintf(
				"%s is in the range, and %s has it without a lease: it is not assigned for %s; give that machine an address outside the range, or exclude the address from it", ip, who.name, s.engine.options.DeclineHold)}, now)
			d = s.another(d, now)
		}
		s.deliver(p, []decision{d}, s.engine.options.Now())
	})
	return true
}

// another blocks the address of an offer, and decides about its request again.
func (s *Server) another(d decision, now time.Time) decision {
	s.work.Lock()
	defer s.work.Unlock()
	e := s.engine
	e.table.decline(d.unproven.key, d.Lease.IP, now.Add(e.options.DeclineHold))
	next := e.decide(d.request, now)
	next.asked, next.request = d.asked, d.request
	if err := s.commit(); err != nil {
		s.log.Warn("an address that is in use could not be saved and will be forgotten on restart", "ip", d.Lease.IP, "error", err)
	}
	return next
}

// believe says whether an answer means that the address is in use. Once a machine has answered for
// too many addresses, all of them become free again.
func (s *Server) believe(who holder, ip netip.Addr) bool {
	s.work.Lock()
	defer s.work.Unlock()
	if len(s.prober.found) >= mostReports { // limits the memory that invented answers can use
		clear(s.prober.found)
	}
	found := s.prober.found[who.key]
	if !slices.Contains(found, ip) && len(found) <= who.most {
		found = append(found, ip)
		s.prober.found[who.key] = found
	}
	if len(found) <= who.most {
		return true
	}
	for _, ip := range found {
		s.engine.table.forgive(ip)
	}
	return false
}

// holder asks the network of the request for a machine that has the address.
func (r Request) holder(ip netip.Addr) (who holder, taken bool) {
	if relay := r.relay(); relay.IsValid() {
		return holder{"a machine that responds to ping", "behind " + relay.String(), mostBehindRelay}, answersPing(ip)
	}
	link, err := net.InterfaceByIndex(r.Link.Index)
	if err != nil || link.Flags&net.FlagLoopback != 0 {
		return who, false
	}
	client, err := arp.Dial(link)
	if err != nil {
		return who, false
	}
	defer func() { _ = client.Close() }()
	if client.SetDeadline(time.Now().Add(probeTime)) != nil || client.Request(ip) != nil {
		return who, false
	}
	for {
		answer, _, err := client.Read()
		switch {
		case errors.As(err, new(net.Error)), errors.Is(err, os.ErrClosed):
			return who, false
		case err != nil: // a malformed frame
		case answer.Operation == arp.OperationReply && answer.SenderIP == ip:
			mac := answer.SenderHardwareAddr.String()
			return holder{mac, mac, mostOfOne}, true
		}
	}
}

func answersPing(ip netip.Addr) bool {
	conn, err := icmp.ListenPacket("ip4:icmp", "0.0.0.0")
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	id := os.Getpid() & 0xffff
	question, err := (&icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{ID: id, Seq: 1}}).Marshal(nil)
	if err != nil || conn.SetDeadline(time.Now().Add(probeTime)) != nil {
		return false
	}
	if _, err := conn.WriteTo(question, &net.IPAddr{IP: ip.AsSlice()}); err != nil {
		return false
	}
	buffer := make([]byte, packetSize)
	for {
		n, from, err := conn.ReadFrom(buffer)
		if err != nil {
			return false
		}
		answer, err := icmp.ParseMessage(1, buffer[:n]) // 1 is the number of ICMP
		if err == nil && answer.Type == ipv4.ICMPTypeEchoReply && from.String() == ip.String() {
			return true
		}
	}
}
