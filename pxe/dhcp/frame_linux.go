package dhcp

import (
	"fmt"
	"net"

	"github.com/insomniacslk/dhcp/dhcpv4/nclient4"
	raw "github.com/mdlayher/packet"
	"golang.org/x/sys/unix"
)

// mayUseFrames returns an error if this process may not use packet sockets.
func mayUseFrames() error {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open a packet socket for DHCP: %w; run as root or with CAP_NET_RAW", err)
	}
	return unix.Close(fd)
}

// sendFrame sends a reply without the kernel's ARP. ARP cannot resolve an address that its owner
// does not have yet (RFC 2131 4.1).
func sendFrame(r *Reply) error {
	link, err := net.InterfaceByIndex(r.Interface)
	if err != nil {
		return err
	}
	conn, err := raw.Listen(link, raw.Datagram, unix.ETH_P_IP, nil)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	from := &net.UDPAddr{IP: r.From.AsSlice(), Port: serverPort}
	_, err = nclient4.NewBroadcastUDPConn(station{conn, r.Frame}, from).WriteTo(r.wire(), net.UDPAddrFromAddrPort(r.To))
	return err
}

// station sends every packet to one hardware address.
type station struct {
	net.PacketConn
	address net.HardwareAddr
}

// WriteTo implements net.PacketConn.
func (s station) WriteTo(b []byte, _ net.Addr) (int, error) {
	return s.PacketConn.WriteTo(b, &raw.Addr{HardwareAddr: s.address})
}
