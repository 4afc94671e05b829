package main

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"
)

// dropPackets makes an address as silent as a server without power. On loopback, a closed port would refuse at once.
func dropPackets(ctx context.Context, at netip.AddrPort) (io.Closer, error) {
	dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}

	config := net.ListenConfig{Control: func(_, _ string, socket syscall.RawConn) error {
		var errFilter error

		err := socket.Control(func(fd uintptr) {
			errFilter = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll)
		})

		return errors.Join(err, errFilter)
	}}
	config.SetMultipathTCP(false) // its sockets take no filter

	return config.Listen(ctx, "tcp", at.String())
}
