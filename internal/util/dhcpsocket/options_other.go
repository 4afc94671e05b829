//go:build !linux

package dhcpsocket

import "github.com/talos-provision/provision/internal/util/platform"

func prepareSocket(int, string) error { return platform.ErrNeedsLinux }
