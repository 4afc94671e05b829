// Package system knows the host that the program runs on: the owners of files, sudo, other programs, and the system calls that
// differ between Linux and macOS. On macOS the program is a client and an editor of the inventory, and does not boot machines.
package system

import (
	"errors"
	"runtime"
)

// ErrNeedsLinux is the answer of the boot services on another system.
var ErrNeedsLinux = errors.New("the boot services (DHCP, TFTP and HTTP) need Linux: run `provision serve` on a Linux host, and name it with --server")

// CanBoot returns ErrNeedsLinux if this system cannot run the boot services.
func CanBoot() error {
	if runtime.GOOS != "linux" {
		return ErrNeedsLinux
	}
	return nil
}
