package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/e2e/internal/talosnet"
)

// answerWait is how long to wait for an answer to a DHCP message before it is sent again.
const answerWait = 2 * time.Second

// lease requests an address on every link in turn until it gets one. It never gives up, as in
// Talos. It does not renew the lease, because a test machine does not live that long.
func lease(ctx context.Context, links []netlink.Link, log logf) (netip.Addr, error) {
	for {
		for _, link := range links {
			address, err := leaseOn(ctx, link, log)
			if err == nil {
				return address, nil
			}
			log("no address by DHCP on %s yet: %v", link.Attrs().Name, err)
		}
		select {
		case <-ctx.Done():
			return netip.Addr{}, fmt.Errorf("asking for an address by DHCP: %w", ctx.Err())
		case <-time.After(time.Second):
		}
	}
}

// leaseOn requests an address on one link (RFC 2131 4.4.1) and configures the link.
func leaseOn(ctx context.Context, device netlink.Link, log logf) (netip.Addr, error) {
	link := device.Attrs()
	conn, err := listenDHCP(ctx, link.Name)
	if err != nil {
		return netip.Addr{}, err
	}
	defer func() { _ = conn.Close() }()

	// The link has no address yet, so the answers must be broadcast.
	discover, err := dhcpv4.NewDiscovery(link.HardwareAddr, dhcpv4.WithBroadcast(true))
	if err != nil {
		return netip.Addr{}, fmt.Errorf("making a DHCP discover: %w", err)
	}
	offer, err := ask(conn, discover, dhcpv4.MessageTypeOffer)
	if err != nil {
		return netip.Addr{}, err
	}
	request, err := dhcpv4.NewRequestFromOffer(offer, dhcpv4.WithBroadcast(true))
	if err != nil {
		return netip.Addr{}, fmt.Errorf("making a DHCP request: %w", err)
	}
	ack, err := ask(conn, request, dhcpv4.MessageTypeAck)
	if err != nil {
		return netip.Addr{}, err
	}
	config, err := leased(link.Name, ack)
	if err != nil {
		return netip.Addr{}, err
	}
	log("%s has a lease from %s", link.Name, ack.ServerIdentifier())
	return config.Addresses[0].Addr(), assign(device, config, log)
}

// leased returns the configuration in an acknowledgement.
func leased(name string, ack *dhcpv4.DHCPv4) (*talosnet.Link, error) {
	address, ok := netip.AddrFromSlice(ack.YourIPAddr.To4())
	if !ok || address.IsUnspecified() {
		return nil, fmt.Errorf("the DHCP server %s acknowledged no address", ack.ServerIdentifier())
	}
	bits := address.BitLen()
	if mask := ack.SubnetMask(); mask != nil {
		bits, _ = mask.Size()
	}
	config := &talosnet.Link{Card: talosnet.Card{Name: name}, Addresses: []netip.Prefix{netip.PrefixFrom(address, bits)}}
	if routers := ack.Router(); len(routers) > 0 {
		gateway, _ := netip.AddrFromSlice(routers[0].To4())
		config.Routes = []talosnet.Route{{Destination: netip.PrefixFrom(gateway, 0), Gateway: gateway}}
	}
	return config, nil
}

// listenDHCP opens the client port on one link only. Linux then sends and receives limited
// broadcasts although the link has no address.
func listenDHCP(ctx context.Context, name string) (net.PacketConn, error) {
	config := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		var bind, broadcast error
		err := raw.Control(func(fd uintptr) {
			bind = unix.SetsockoptString(int(fd), unix.SOL_SOCKET, unix.SO_BINDTODEVICE, name)
			broadcast = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_BROADCAST, 1)
		})
		return errors.Join(err, bind, broadcast)
	}}
	conn, err := config.ListenPacket(ctx, "udp4", fmt.Sprintf(":%d", dhcpv4.ClientPort))
	if err != nil {
		return nil, fmt.Errorf("opening the DHCP client port on %s: %w", name, err)
	}
	return conn, nil
}

// ask broadcasts a message and waits for an answer of the wanted type.
func ask(conn net.PacketConn, question *dhcpv4.DHCPv4, want dhcpv4.MessageType) (*dhcpv4.DHCPv4, error) {
	server := &net.UDPAddr{IP: net.IPv4bcast, Port: dhcpv4.ServerPort}
	if _, err := conn.WriteTo(question.ToBytes(), server); err != nil {
		return nil, fmt.Errorf("sending DHCP %s: %w", question.MessageType(), err)
	}
	if err := conn.SetReadDeadline(time.Now().Add(answerWait)); err != nil {
		return nil, fmt.Errorf("setting the deadline of the DHCP socket: %w", err)
	}
	buffer := make([]byte, 4096)
	for {
		n, _, err := conn.ReadFrom(buffer)
		if err != nil {
			return nil, fmt.Errorf("no DHCP %s: %w", want, err)
		}
		answer, err := dhcpv4.FromBytes(buffer[:n])
		if err != nil || answer.TransactionID != question.TransactionID {
			continue // for another client
		}
		if answer.MessageType() == want {
			return answer, nil
		}
		if answer.MessageType() == dhcpv4.MessageTypeNak {
			return nil, fmt.Errorf("the DHCP server %s refused: %s", answer.ServerIdentifier(), answer.Message())
		}
	}
}
