package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"
)

// ourName is this program's name. It is used to recognise a run that holds a port.
const ourName = "provision"

func checkPorts(ctx context.Context, h *host) []Finding {
	found := make([]Finding, 0, len(h.Ports))
	for _, p := range h.Ports {
		found = append(found, h.checkPort(ctx, p))
	}
	return found
}

// socketReads limits the search for the holder of a port. The kernel returns its table in pieces, and skips a socket if another
// one closes in between.
const socketReads = 5

func (h *host) checkPort(ctx context.Context, p Port) Finding {
	subject := fmt.Sprintf("%s %d/%s", p.Service, p.Listen.Port(), p.Network)
	for range socketReads {
		if finding, found := h.findHolder(subject, p); found {
			return finding
		}
		if err := tryPort(ctx, p); !errors.Is(err, unix.EADDRINUSE) {
			return judgeBind(subject, p, err)
		}
	}
	return fail(subject, "in use by a program that this host does not list", "stop it, or choose another port or address in provision.yaml")
}

// findHolder looks for the port in the kernel's table of sockets.
func (h *host) findHolder(subject string, p Port) (_ Finding, found bool) {
	for _, s := range h.sockets(h.proc, p.Network) {
		if s.local.Port() != p.Listen.Port() || !overlap(s.local.Addr(), p.Listen.Addr()) {
			continue
		}
		holder, known := holderOf(h.proc, s.inode)
		switch {
		case known && h.ours(holder):
			return ok(subject, fmt.Sprintf("in use by provision, process %d", holder.pid)), true
		case known:
			return fail(subject, fmt.Sprintf("in use by %s, process %d, at %s", holder.name, holder.pid, s.local),
				fmt.Sprintf("stop it (`systemctl stop %s` if it is a service), or choose another port or address in provision.yaml", holder.name)), true
		}
		return fail(subject, fmt.Sprintf("in use by another program at %s; this user cannot see which one", s.local), "run provision doctor as root to see the process; one in another container is not visible from here"), true
	}
	return Finding{}, false
}

// ours reports whether the holder is another process of this program.
func (h *host) ours(holder process) bool {
	self, err := os.Executable()
	return holder.name == ourName || (err == nil && holder.program != "" && holder.program == self)
}

// tryPort opens the port for a moment. This shows whether this process may use it, which no table
// does.
func tryPort(ctx context.Context, p Port) error {
	var config net.ListenConfig
	var err error
	if p.Network == "udp" {
		var conn net.PacketConn
		if conn, err = config.ListenPacket(ctx, "udp4", p.Listen.String()); err == nil {
			err = conn.Close()
		}
	} else {
		var listener net.Listener
		if listener, err = config.Listen(ctx, "tcp", p.Listen.String()); err == nil {
			err = listener.Close()
		}
	}
	return err
}

// judgeBind explains the result of tryPort.
func judgeBind(subject string, p Port, err error) Finding {
	switch {
	case err == nil:
		return ok(subject, "free")
	case errors.Is(err, unix.EACCES), errors.Is(err, unix.EPERM):
		return needsRoot(fail(subject, "free, but this user may not bind it", "run as root, or with CAP_NET_BIND_SERVICE and CAP_NET_RAW"), "open "+subject)
	case errors.Is(err, unix.EADDRNOTAVAIL):
		return fail(subject, fmt.Sprintf("no interface has the address %s", p.Listen.Addr()), "fix the listen address in provision.yaml; `ip -br address` lists this host's addresses")
	}
	return fail(subject, err.Error(), "fix the listen address in provision.yaml")
}

// overlap reports whether sockets at the two addresses would conflict.
func overlap(a, b netip.Addr) bool {
	return a.IsUnspecified() || b.IsUnspecified() || a.Unmap() == b.Unmap()
}
