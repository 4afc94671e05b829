//go:build !linux

package dhcpsocket

import "github.com/talos-provision/provision/internal/system/platform"

func prepareSocket(int, string) error { return platform.ErrNeedsLinux }
