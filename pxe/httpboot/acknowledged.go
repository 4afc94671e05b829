package httpboot

import (
	"context"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/internal/system"
)

// ackPoll is how often the kernel is asked for acknowledgements.
const ackPoll = 5 * time.Millisecond

// maxUnsent limits how much of a file the kernel buffers for one machine. By default it buffers
// megabytes. A thousand machines that stop in the middle of a download would use up the host's
// memory for connections.
const maxUnsent = 512 << 10

// rawConn gives access to a connection in the kernel. It is nil if the connection is not a kernel
// socket.
type rawConn struct{ syscall.RawConn }

// rawKey is the key of the connection in the context of its requests.
type rawKey struct{}

func withRaw(ctx context.Context, c net.Conn) context.Context {
	conn, ok := c.(syscall.Conn)
	if !ok {
		return ctx
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return ctx
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent) // a transfer also works without it
	})
	return context.WithValue(ctx, rawKey{}, &rawConn{raw})
}

// acknowledged waits for at most patience until the other end has acknowledged everything that was
// sent. It returns false if the connection broke before, and true if the kernel cannot tell.
func (c *rawConn) acknowledged(ctx context.Context, patience time.Duration) bool {
	if c == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	poll := time.NewTicker(ackPoll)
	defer poll.Stop()
	for {
		var (
			pending, reset bool
			err            error
		)
		if closed := c.Control(func(fd uintptr) { pending, reset, err = system.Delivery(int(fd)) }); closed != nil {
			return false
		}
		switch {
		case err != nil:
			return true
		case reset:
			return false
		case !pending:
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-poll.C:
		}
	}
}
