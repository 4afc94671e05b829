package httpboot

import (
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"path"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/talos-provision/provision/pxe/assets"
)

// Options configures a Handler. All fields are optional. Requests for a missing part are answered
// with 404, and every machine is then sent to its own disk.
type Options struct {
	// Director decides what a machine boots.
	Director Director
	// Assets holds kernels and initramfs files. Only cached files are served, because a stranger
	// must not cause downloads.
	Assets *assets.Cache
	// IPXEDir holds the iPXE binaries.
	IPXEDir string
	// OnScript is called for every machine that was told what to boot, by a script, a UKI or a 404
	// instead of a UKI. The answer is the one that was given, so an Install that could not be
	// carried out arrives as LocalBoot.
	OnScript func(Request, Answer)
	// HandOut returns machine configs for machines that were told to fetch theirs. nil returns
	// none.
	HandOut HandOuter
	// OnTransfer is called at the end of every file transfer.
	OnTransfer func(Transfer)
	// OnRequest is called at the end of every request, for counters. It must not block.
	OnRequest func(Served)
	// OnProgress is called during a transfer, at most once a second. It is not called for shorter
	// transfers. It must not block.
	OnProgress func(Progress)
	// MaxTransfers limits how many kernels and initramfs files are sent at the same time. Further
	// clients are told to come back in some seconds. Other files have no limit, because only iPXE
	// comes back. 0 means no limit.
	MaxTransfers int
	// StallTimeout ends a transfer if the machine takes less than 64 KiB in this time. 0 means 60
	// s.
	StallTimeout time.Duration
	// Log receives scripts served (info) and transfers (debug); nil discards.
	Log *slog.Logger
}

// Handler is the HTTP side of the boot plane. It is safe for concurrent use.
//
//	/boot.ipxe?serial=…&board-serial=…&uuid=…&mac=…&arch=…&platform=…   the machine's script
//	/autoexec.ipxe, in any directory                                     the script that asks for it
//	/ipxe/<binary>                                                       iPXE itself, for UEFI HTTP boot
//	/image/<schematic>/<version>/<file>                                  kernel, initramfs, UKI, ISO
//	/uki/<mac or uuid>/<arch>.efi                                        the signed UKI of an armed machine with Secure Boot
//	/config/<token>                                                      a machine config, once
//	/healthz                                                             200 while it serves
//
// It is not a ServeMux, because that redirects paths with // and ., and UEFI firmware does not follow
// redirects (edk2#9714, smee#229). It ignores the Host header, because firmware sends it without the port.
type Handler struct {
	opts  Options
	log   *slog.Logger
	slots *admission

	sending atomic.Int64 // files that are being sent

	mu    sync.Mutex
	etags map[string]etag // by name of the binary
}

// New makes a handler.
func New(o Options) *Handler {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.StallTimeout <= 0 {
		o.StallTimeout = time.Minute
	}
	return &Handler{opts: o, log: o.Log, slots: newAdmission(o.MaxTransfers), etags: map[string]etag{}}
}

// ServeHTTP answers a request, and tells of it.
func (h *Handler) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	w := newResponse(rw, h.opts.StallTimeout)
	if h.opts.OnRequest == nil {
		h.route(w, r)
		return
	}
	start := time.Now()
	what := h.route(w, r)
	h.opts.OnRequest(Served{What: what, Status: w.status, Bytes: w.sent, Duration: w.last.Sub(start)})
}

// route chooses the handler by the cleaned path, without redirects, and returns the kind of the
// request.
func (h *Handler) route(w *response, r *http.Request) What {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		text(w, http.StatusMethodNotAllowed, "only GET and HEAD\n")
		return WhatElse
	}
	if r.ContentLength != 0 {
		// Otherwise, the server would have to read the body before the next request.
		w.Header().Set("Connection", "close")
		text(w, http.StatusBadRequest, "a request must not have a body\n")
		return WhatElse
	}
	clean := path.Clean("/" + r.URL.Path)
	switch {
	case clean == "/boot.ipxe":
		h.serveScript(w, r)
		return WhatScript
	case path.Base(clean) == "autoexec.ipxe":
		text(w, http.StatusOK, Autoexec(localURL(r)))
		return WhatAutoexec
	case strings.HasPrefix(clean, "/ipxe/"):
		h.serveBinary(w, r, binaryName(clean))
		return WhatBinary
	case strings.HasPrefix(clean, "/image/"):
		return h.serveImage(w, r, strings.TrimPrefix(clean, "/image/"))
	case strings.HasPrefix(clean, ukiPrefix):
		h.serveUKI(w, r, strings.TrimPrefix(clean, ukiPrefix))
		return WhatUKI
	case strings.HasPrefix(clean, configPrefix):
		h.serveConfig(w, r, strings.TrimPrefix(clean, configPrefix))
		return WhatConfig
	case clean == "/healthz":
		text(w, http.StatusOK, "ok\n")
		return WhatHealth
	default:
		notFound(w)
		return WhatElse
	}
}

// serveScript always answers with a script, whatever was sent. After an error, iPXE would try its
// next NIC, and UEFI would open its menu (I3).
func (h *Handler) serveScript(w *response, r *http.Request) {
	base := localURL(r)
	if r.URL.RawQuery == "" {
		// A BIOS iPXE uses the plain URL from its DHCP answer.
		text(w, http.StatusOK, afterDHCP(base))
		return
	}
	req := ParseRequest(r.URL.RawQuery, source(r))
	req.Head = r.Method == http.MethodHead // nobody boots with a HEAD
	answer := h.decide(r.Context(), req)
	if answer.Kind == LocalBoot && answer.LocalBoot == LocalBootHTTP404 {
		notFound(w)
	} else {
		body := script(answer, req, base)
		text(w, http.StatusOK, body)
		answer.Script = withoutToken(body, answer.ConfigToken)
	}
	if req.Head {
		return
	}
	if answer.Node != "" {
		// If the state is unavailable for a moment, the node must not wait for its script.
		_ = w.ctl.Flush() // an error means that the machine is gone
	}
	h.tell(req, answer)
}

// withoutToken returns the script without the token, because whoever has the token can fetch the
// machine config (I9).
func withoutToken(script, token string) string {
	if token == "" {
		return script
	}
	return strings.ReplaceAll(script, token, "[one-time-token]")
}

// tell logs and reports the answer.
func (h *Handler) tell(req Request, answer Answer) {
	h.log.Info("answered a boot script request", "kind", answer.Kind.String(), "node", answer.Node, "source", req.Source,
		"serial", req.Facts.Serial, "boardSerial", req.Facts.BoardSerial, "uuid", req.Facts.UUID, "macs", req.MACs(),
		"arch", req.Arch, "platform", req.Platform, "firmware", req.Firmware, "reason", answer.Reason)
	if h.opts.OnScript != nil {
		h.opts.OnScript(req, answer)
	}
}

// text answers with a short text. Content-Length is set explicitly, because a HEAD needs it too.
func text(w http.ResponseWriter, status int, body string) {
	header := w.Header()
	header.Set("Content-Type", "text/plain; charset=utf-8")
	header.Set("Content-Length", strconv.Itoa(len(body)))
	header.Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, body) //nolint:gosec // plain text; an error means that the client is gone
}

func notFound(w http.ResponseWriter) {
	text(w, http.StatusNotFound, "not found\n")
}

// busy tells a machine to come back later. iPXE obeys Retry-After with any error status, and asks
// again on the same connection. The delay varies, so that a whole rack does not come back at the
// same time.
func busy(w http.ResponseWriter) {
	w.Header().Set("Retry-After", strconv.Itoa(2+rand.IntN(9)))
	w.Header().Set("Content-Length", "0")
	w.WriteHeader(http.StatusServiceUnavailable)
}

// source is the client's address. A dual-stack listener reports IPv4 addresses in an IPv6 form,
// which is converted.
func source(r *http.Request) netip.Addr {
	addr, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return netip.Addr{}
	}
	return addr.Addr().Unmap()
}

// localURL is the base URL that the client used, taken from the address of the connection. A server
// on all interfaces has a different address in each network.
func localURL(r *http.Request) string {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if local == nil {
		return "http://" + r.Host
	}
	addr, err := netip.ParseAddrPort(local.String())
	if err != nil {
		return "http://" + local.String()
	}
	return URL(addr.Addr(), addr.Port())
}

// URL returns the base URL of a server at addr and port in a form that firmware understands,
// without a zone, and with IPv4 addresses as IPv4.
func URL(addr netip.Addr, port uint16) string {
	return fmt.Sprintf("http://%s", netip.AddrPortFrom(addr.Unmap().WithZone(""), port))
}
