//go:build !linux

package doctor

import (
	"net"

	"github.com/talos-provision/provision/internal/system"
)

func clientSocket(string) (net.PacketConn, error) { return nil, system.ErrNeedsLinux }

func localClientSocket(link string) (net.PacketConn, error) { return clientSocket(link) }
