package dhcp

import (
	"context"
	"errors"
	"net"
	"syscall"
)

// BindPort binds the address on a device, or on all if that is empty. It sets neither SO_REUSEADDR nor SO_REUSEPORT. With
// them, a second server would start without an error, and the kernel would distribute the relayed packets between the two.
func BindPort(ctx context.Context, address, device string) (net.PacketConn, error) {
	config := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		var err error
		controlErr := raw.Control(func(fd uintptr) { err = prepareSocket(int(fd), device) })
		return errors.Join(controlErr, err)
	}}
	return config.ListenPacket(ctx, "udp4", address)
}
