package doctor

import (
	"net"

	"github.com/insomniacslk/dhcp/dhcpv4/nclient4"
	"github.com/insomniacslk/dhcp/dhcpv4/server4"
)

// clientSocket is not a UDP socket, because this host's own DHCP client may use port 68.
func clientSocket(link string) (net.PacketConn, error) {
	return nclient4.NewRawUDPConn(link, nclient4.ClientPort)
}

// localClientSocket reaches a server on this host, which never sees the frames of clientSocket. It shares port 68 and
// receives only broadcasts, so it takes nothing from this host's own DHCP client.
func localClientSocket(link string) (net.PacketConn, error) {
	return server4.NewIPv4UDPConn(link, &net.UDPAddr{IP: net.IPv4bcast, Port: nclient4.ClientPort})
}
