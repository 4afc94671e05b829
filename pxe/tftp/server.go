// Package tftp serves the iPXE binaries to PXE firmware, and the script that tells iPXE what to do
// next. It serves a fixed table of names, and never writes. github.com/pin/tftp implements the
// protocol.
package tftp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	pin "github.com/pin/tftp/v3"
	"golang.org/x/net/ipv4"
	"golang.org/x/time/rate"

	"github.com/talos-provision/provision/pxe/ipxe"
)

// Server serves TFTP on one well-known port. Call New, Listen and Serve in this order.
// Close is for a server that is not served.
type Server struct {
	options  Options
	store    store
	places   places
	refusals rate.Sometimes
	silences *rate.Limiter // of warnings, which strangers can cause

	mu   sync.Mutex
	conn *net.UDPConn // the well-known port
}

const (
	// frameOverhead is the size of the IPv4, UDP and TFTP headers.
	frameOverhead = 20 + 8 + headerSize
	// largestBlock fills one Ethernet frame. Many PXE ROMs cannot handle fragments.
	largestBlock = 1500 - frameOverhead
	// retries is how often a packet is repeated before the client counts as gone.
	retries = 8
	// socketBuffer is large enough for the requests of many machines that start at once.
	socketBuffer = 4 << 20
)

// The errors for clients. Strangers can read them, so they contain no path of this host.
var (
	errMissing  = errors.New("file not found")
	errBusy     = errors.New("server is busy, retry")
	errStopping = errors.New("server is shutting down, retry")
)

// New checks the options. It opens no socket.
func New(o Options) (*Server, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("set up TFTP: %w", err)
	}
	return &Server{
		options:  o,
		store:    store{dir: o.IPXEDir},
		places:   places{most: o.MaxTransfers, mostPerClient: o.MaxPerClient},
		refusals: rate.Sometimes{Interval: 10 * time.Second},
		silences: rate.NewLimiter(rate.Every(10*time.Second), 20),
	}, nil
}

// Listen binds the port. After an error, it holds nothing.
func (s *Server) Listen() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn != nil {
		return errors.New("listen for TFTP: already listening; call Listen once")
	}
	address, err := netip.ParseAddrPort(s.options.Listen)
	if err != nil {
		return fmt.Errorf("listen for TFTP on %s: %w; use the form ADDRESS:PORT", s.options.Listen, err)
	}
	conn, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(address))
	if err != nil {
		return explainListen(address, err)
	}
	_ = conn.SetReadBuffer(socketBuffer) // the system may allow less
	// The script needs the address at which a request arrived, so the kernel must report it from
	// the first packet on.
	if err := ipv4.NewPacketConn(conn).SetControlMessage(ipv4.FlagDst|ipv4.FlagInterface, true); err != nil {
		return errors.Join(fmt.Errorf("listen for TFTP on %s: learn which address a packet reached: %w", address, err), conn.Close())
	}
	s.conn = conn
	return nil
}

// Addr is the bound address. Before Listen it is invalid.
func (s *Server) Addr() netip.AddrPort {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn == nil {
		return netip.AddrPort{}
	}
	return unmap(s.conn.LocalAddr().(*net.UDPAddr))
}

// Close releases the port. Serve does it at its end.
func (s *Server) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn == nil {
		return nil
	}
	if err := s.conn.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return fmt.Errorf("close the TFTP port: %w; it is free anyway", err)
	}
	return nil
}

// Serve answers requests until ctx is done. Then it ends the running transfers and returns nil.
func (s *Server) Serve(ctx context.Context) error {
	s.mu.Lock()
	conn := s.conn
	s.mu.Unlock()
	if conn == nil {
		return errors.New("serve TFTP: not listening; call Listen first")
	}
	s.options.Log.Info("serving TFTP", "address", conn.LocalAddr())
	serving, stop := context.WithCancel(ctx)
	context.AfterFunc(serving, func() { _ = conn.SetReadDeadline(time.Now()) })
	var running sync.WaitGroup
	s.dispatch(serving, conn, &running)
	stop()
	running.Wait()
	if ctx.Err() == nil {
		return errors.New("serve TFTP: its port was closed; restart it")
	}
	return s.Close()
}

// send answers one read request, and tells how it ended.
func (s *Server) send(ctx context.Context, c *session, requested string, to io.ReaderFrom) error {
	t := Transfer{Requested: printable(requested), Client: c.client, Local: c.local, Started: time.Now()}
	answer := s.transfer(&t, requested, to)
	switch {
	case answer != nil && ctx.Err() != nil:
		t.Outcome, t.Error = Failed, errStopping.Error()
	case t.Outcome == Failed:
		t.Diagnosis = s.diagnosis(c.acknowledged.Load())
	}
	t.Duration = time.Since(t.Started)
	s.tell(t)
	return answer
}

// transfer sends the requested file. Its error is sent to the client.
func (s *Server) transfer(t *Transfer, requested string, to io.ReaderFrom) error {
	if !s.places.enter(t.Client.Addr()) {
		t.Outcome, t.Error = Refused, "too many concurrent transfers"
		return errBusy
	}
	defer s.places.leave(t.Client.Addr())
	name, content, err := s.content(requested, t.Local)
	if err != nil {
		t.Outcome, t.Error = Missing, err.Error()
		if !errors.Is(err, errMissing) {
			s.options.Log.Warn("a boot file cannot be served", "requested", t.Requested, "error", err)
		}
		return errMissing
	}
	t.Name, t.Size = name, int64(len(content))
	to.(pin.OutgoingTransfer).SetSize(t.Size)
	t.Sent, err = to.ReadFrom(bytes.NewReader(content))
	t.Outcome = outcome(t.Sent, err)
	if err != nil {
		t.Error = printable(err.Error())
	}
	return err
}

// content returns the requested file. local is the address of this host that the client has used.
func (s *Server) content(requested string, local netip.Addr) (name string, content []byte, err error) {
	name, ok := resolve(requested)
	switch {
	case !ok || name == ipxe.Autoexec && s.options.Autoexec == nil:
		return "", nil, errMissing
	case name == ipxe.Autoexec:
		return name, []byte(s.options.Autoexec(local)), nil
	}
	content, err = s.store.read(name)
	return name, content, err
}

func unmap(a *net.UDPAddr) netip.AddrPort {
	ap := a.AddrPort()
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
}

func explainListen(address netip.AddrPort, err error) error {
	hint := "check the listen address"
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		hint = fmt.Sprintf("port %d is in use by another program: find it with `ss -ulpn 'sport = :%d'` and stop it, or choose another TFTP listen address", address.Port(), address.Port())
	case errors.Is(err, syscall.EACCES), errors.Is(err, syscall.EPERM):
		hint = "ports below 1024 need root: run as root or with CAP_NET_BIND_SERVICE"
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		hint = "no interface of this host has that address: list them with `ip -br addr`"
	}
	return fmt.Errorf("listen for TFTP on %s: %w; %s", address, err, hint)
}
