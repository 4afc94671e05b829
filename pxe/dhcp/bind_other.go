//go:build !linux

package dhcp

import "github.com/talos-provision/provision/internal/system"

func prepareSocket(int, string) error { return system.ErrNeedsLinux }
