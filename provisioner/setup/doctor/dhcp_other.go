//go:build !linux

package doctor

import (
	"net"

	"github.com/talos-provision/provision/internal/system/platform"
)

func clientSocket(string) (net.PacketConn, error) { return nil, platform.ErrNeedsLinux }

func localClientSocket(link string) (net.PacketConn, error) { return clientSocket(link) }
