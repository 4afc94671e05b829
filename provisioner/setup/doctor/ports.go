package doctor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/pxe/dhcp"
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

// checkPort binds the port on each device on which the service would.
func (h *host) checkPort(ctx context.Context, p Port) Finding {
	h.binding.Lock()
	defer h.binding.Unlock()
	devices := []string{""}
	if p.isDHCP() && len(h.Interfaces) > 0 {
		devices = h.Interfaces
	}
	var finding Finding
	for _, device := range devices {
		finding = h.checkPortOn(ctx, p, device)
		if finding.Result != OK {
			break
		}
	}
	return finding
}

func (p Port) isDHCP() bool { return p.Service == "DHCP" || p.Service == "ProxyDHCP" }

func (h *host) checkPortOn(ctx context.Context, p Port, device string) Finding {
	subject := fmt.Sprintf("%s %d/%s", p.Service, p.Listen.Port(), p.Network)
	for range socketReads {
		err := h.bind(ctx, p, device)
		inUse := errors.Is(err, unix.EADDRINUSE)
		// The table of sockets lacks their devices, so it can only stand in for a bind on all of them.
		tableDecides := errors.Is(err, os.ErrPermission) && device == ""
		if inUse || tableDecides {
			if holders := h.findHolders(p); len(holders) > 0 {
				return h.judgeHolders(subject, p, holders)
			}
		}
		if !inUse {
			return judgeBind(subject, p, err)
		}
	}
	return fail(subject, "in use by a program that this host does not list", "stop it, or choose another port or address in provision.yaml")
}

// portHolder has a socket at a port, on any device.
type portHolder struct {
	process
	visible bool // this user can see the process
	local   netip.AddrPort
}

// findHolders looks for the port in the kernel's table of sockets.
func (h *host) findHolders(p Port) []portHolder {
	var holders []portHolder
	for _, s := range h.sockets(h.proc, p.Network) {
		if s.local.Port() != p.Listen.Port() || !overlap(s.local.Addr(), p.Listen.Addr()) {
			continue
		}
		owner, visible := holderOf(h.proc, s.inode)
		holders = append(holders, portHolder{owner, visible, s.local})
	}
	return holders
}

// judgeHolders explains a port that is in use.
func (h *host) judgeHolders(subject string, p Port, holders []portHolder) Finding {
	var names []string
	for _, holder := range holders {
		if h.ours(holder.process) {
			return ok(subject, fmt.Sprintf("in use by provision, process %d", holder.pid))
		}
		if holder.visible {
			names = append(names, fmt.Sprintf("%s, process %d, at %s", holder.name, holder.pid, holder.local))
		}
	}
	if len(names) < len(holders) {
		return fail(subject, fmt.Sprintf("in use by another program at %s; this user cannot see which one", holders[0].local), "run provision doctor as root to see the process; one in another container is not visible from here")
	}
	hint := fmt.Sprintf("stop it (`systemctl stop %s` if it is a service)", holders[0].name)
	if len(holders) > 1 {
		hint = fmt.Sprintf("stop the one that serves the provisioning network (`ss -lnp --%s 'sport = :%d'` shows their interfaces)", p.Network, p.Listen.Port())
	}
	return fail(subject, "in use by "+strings.Join(tidy(names), ", or by "), hint+", or choose another port or address in provision.yaml")
}

// ours reports whether the holder is another process of this program.
func (h *host) ours(holder process) bool {
	self, err := os.Executable()
	return holder.name == ourName || (err == nil && holder.program != "" && holder.program == self)
}

// tryPort opens the port for a moment. This shows whether this process may use it, which no table
// does.
func tryPort(ctx context.Context, p Port, device string) error {
	opened, err := openPort(ctx, p, device)
	if err != nil {
		return err
	}
	return opened.Close()
}

func openPort(ctx context.Context, p Port, device string) (io.Closer, error) {
	var config net.ListenConfig
	switch {
	case p.isDHCP():
		return dhcp.BindPort(ctx, p.Listen.String(), device)
	case p.Network == "udp":
		return config.ListenPacket(ctx, "udp4", p.Listen.String())
	}
	return config.Listen(ctx, "tcp", p.Listen.String())
}

// judgeBind explains the result of tryPort.
func judgeBind(subject string, p Port, err error) Finding {
	switch {
	case err == nil:
		return ok(subject, "free")
	case errors.Is(err, unix.EACCES), errors.Is(err, unix.EPERM):
		return needsRoot(fail(subject, "this user may not bind it", "run as root, or with CAP_NET_BIND_SERVICE and CAP_NET_RAW"), "open "+subject)
	case errors.Is(err, unix.ENODEV):
		return fail(subject, "its interface does not exist", "fix network.interface in provision.yaml; `ip -br link` lists this host's interfaces")
	case errors.Is(err, unix.EADDRNOTAVAIL):
		return fail(subject, fmt.Sprintf("no interface has the address %s", p.Listen.Addr()), "fix the listen address in provision.yaml; `ip -br address` lists this host's addresses")
	}
	return fail(subject, err.Error(), "fix the listen address in provision.yaml")
}

// overlap reports whether sockets at the two addresses would conflict.
func overlap(a, b netip.Addr) bool {
	return a.IsUnspecified() || b.IsUnspecified() || a.Unmap() == b.Unmap()
}
