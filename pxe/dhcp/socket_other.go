//go:build !linux

package dhcp

import (
	"os"

	"github.com/talos-provision/provision/internal/system/platform"
)

// The server needs the packet sockets of Linux.

func mayUseFrames() error { return platform.ErrNeedsLinux }

func sendFrame(*Reply) error { return platform.ErrNeedsLinux }

func openWire(string) (*os.File, error) { return nil, platform.ErrNeedsLinux }
