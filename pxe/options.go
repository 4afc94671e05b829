// Package pxe runs the services that machines need before Linux runs: DHCP, TFTP and HTTP. They
// start and stop together.
package pxe

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"

	"github.com/talos-provision/provision/pxe/dhcp"
	"github.com/talos-provision/provision/pxe/httpboot"
	"github.com/talos-provision/provision/pxe/tftp"
)

const (
	defaultHTTP = ":8080"
	defaultTFTP = "0.0.0.0:69"
	defaultDHCP = "0.0.0.0:67"
)

// Options configures Services.
type Options struct {
	// DHCP configures the DHCP server. nil means that another server gives the boot files. An empty
	// BootURL is filled in from ServerAddress and the port of HTTP. With several
	// interfaces, each has its own URL.
	DHCP *dhcp.Options
	// TFTP configures the TFTP server. Autoexec is filled in, and an empty IPXEDir is that of HTTP.
	TFTP tftp.Options
	// HTTP configures the HTTP server, which is always needed.
	HTTP HTTP
	// Log is for the services without their own log. nil discards.
	Log *slog.Logger
}

// HTTP configures the HTTP server.
type HTTP struct {
	Listen string
	httpboot.Options
}

// withDefaults checks the options, and fills in the values that do not depend on a port. It copies
// DHCP, so that the caller's values do not change.
func (o Options) withDefaults() (Options, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	orDefault(&o.HTTP.Listen, defaultHTTP)
	if _, _, err := net.SplitHostPort(o.HTTP.Listen); err != nil {
		return o, fmt.Errorf("HTTP listen address: %w; use the form ADDRESS:PORT, or :PORT for every address", err)
	}
	if o.HTTP.Log == nil {
		o.HTTP.Log = o.Log
	}
	orDefault(&o.TFTP.Listen, defaultTFTP)
	orDefault(&o.TFTP.IPXEDir, o.HTTP.IPXEDir)
	o.TFTP.Listen = anyAddress(o.TFTP.Listen)
	if o.TFTP.Log == nil {
		o.TFTP.Log = o.Log
	}
	if o.DHCP != nil {
		d := *o.DHCP
		orDefault(&d.Listen, defaultDHCP)
		d.Listen = anyAddress(d.Listen)
		if d.Log == nil {
			d.Log = o.Log
		}
		o.DHCP = &d
	}
	return o, nil
}

func orDefault(s *string, value string) {
	if *s == "" {
		*s = value
	}
}

// anyAddress completes the short form ":69". DHCP and TFTP use IPv4.
func anyAddress(listen string) string {
	if strings.HasPrefix(listen, ":") {
		return "0.0.0.0" + listen
	}
	return listen
}

// bootURL is the base URL in DHCP answers. It must be known before a machine uses HTTP. It is "" if
// it depends on the interface at which a machine asks.
func bootURL(o Options, http netip.AddrPort) string {
	if o.DHCP.BootURL != "" || len(o.DHCP.Interfaces) > 1 {
		return o.DHCP.BootURL
	}
	for _, addr := range []netip.Addr{o.DHCP.ServerAddress, http.Addr()} {
		if addr.IsValid() && !addr.IsUnspecified() {
			return httpboot.URL(addr, http.Port())
		}
	}
	return ""
}

// scriptURL is the base URL for a TFTP client. It uses the address of this host that the client
// used for TFTP.
func scriptURL(o Options, http netip.AddrPort, local netip.Addr) string {
	if !local.IsValid() || local.IsUnspecified() {
		if o.DHCP != nil && o.DHCP.ServerAddress.IsValid() {
			local = o.DHCP.ServerAddress
		} else {
			local = http.Addr()
		}
	}
	return httpboot.URL(local, http.Port())
}

func addrPort(a net.Addr) netip.AddrPort {
	if tcp, ok := a.(*net.TCPAddr); ok {
		ap := tcp.AddrPort()
		return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
	}
	return netip.AddrPort{}
}
