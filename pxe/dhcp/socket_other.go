//go:build !linux

package dhcp

import (
	"os"

	"github.com/talos-provision/provision/internal/util/platform"
)

// The server needs the packet sockets of Linux, and its binding of a socket to a device.

func prepareSocket(int, string) error { return platform.ErrNeedsLinux }

func mayUseFrames() error { return platform.ErrNeedsLinux }

func sendFrame(*Reply) error { return platform.ErrNeedsLinux }

func openWire(string) (*os.File, error) { return nil, platform.ErrNeedsLinux }
