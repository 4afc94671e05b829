//go:build !linux

package dhcp

import (
	"os"

	"github.com/talos-provision/provision/internal/system"
)

// The server needs the packet sockets of Linux.

func mayUseFrames() error { return system.ErrNeedsLinux }

func sendFrame(*Reply) error { return system.ErrNeedsLinux }

func openWire(string) (*os.File, error) { return nil, system.ErrNeedsLinux }
