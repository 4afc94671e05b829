package doctor

import (
	"net"

	"github.com/insomniacslk/dhcp/dhcpv4/nclient4"
)

// clientSocket is not a UDP socket, because this host's own DHCP client may use port 68.
func clientSocket(link string) (net.PacketConn, error) {
	return nclient4.NewRawUDPConn(link, nclient4.ClientPort)
}
