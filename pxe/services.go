package pxe

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/pxe/dhcp"
	"github.com/talos-provision/provision/pxe/httpboot"
	"github.com/talos-provision/provision/pxe/tftp"
)

// shutdownGrace is how long the server waits for answers at its end. It does not wait for a kernel
// that is being sent, because the machine's script fetches it again.
const shutdownGrace = 3 * time.Second

// Services are the boot services of one host. Call New, Listen and Run in this order, or Close
// instead of Run.
type Services struct {
	opts    Options
	handler *httpboot.Handler
	tftp    *tftp.Server

	mu       sync.Mutex
	listener net.Listener // of HTTP; nil before Listen
	http     netip.AddrPort
	dhcp     *dhcp.Server          // nil if it is not configured, and before Listen
	reserved map[string]netip.Addr // for the DHCP server that Listen starts
	taken    []netip.Addr          // the same
}

// New checks the options. It binds nothing.
func New(o Options) (*Services, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("set up the boot services: %w", err)
	}
	s := &Services{opts: o}
	if o.DHCP != nil {
		o.HTTP.OnScript = s.scriptSeen(o.HTTP.OnScript)
	}
	s.handler = httpboot.New(o.HTTP.Options)
	o.TFTP.Autoexec = s.autoexec
	if s.tftp, err = tftp.New(o.TFTP); err != nil {
		return nil, err
	}
	if o.DHCP != nil {
		// Listen makes the server again when the port of HTTP is known. This call only reports
		// errors in the subnets early.
		if _, err := dhcp.New(*o.DHCP); err != nil {
			return nil, err
		}
		s.reserved, s.taken = maps.Clone(o.DHCP.Reservations), o.DHCP.Taken
	}
	return s, nil
}

// Listen binds every service. After an error, nothing stays bound. The error names the service, the
// address, and how to find the program that uses the port.
func (s *Services) Listen(ctx context.Context) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listener != nil {
		return errors.New("listen for the boot services: already listening; call Listen once")
	}
	defer func() {
		if err != nil {
			s.release()
		}
	}()
	// HTTP comes first, because DHCP and TFTP tell machines its port.
	if s.listener, err = listenHTTP(ctx, s.opts.HTTP.Listen); err != nil {
		return err
	}
	s.http = addrPort(s.listener.Addr())
	if err = s.tftp.Listen(); err != nil {
		return err
	}
	if s.opts.DHCP == nil {
		return nil
	}
	d := *s.opts.DHCP
	d.Reservations, d.Taken = s.reserved, s.taken
	d.BootURL, d.BootPort = bootURL(s.opts, s.http), int(s.http.Port())
	if s.dhcp, err = dhcp.New(d); err != nil {
		return err
	}
	return s.dhcp.Listen()
}

// Run serves until ctx ends. If a service fails, the others stop as well. It calls Listen if
// necessary. After the end of ctx it stops within some seconds and returns nil.
func (s *Services) Run(ctx context.Context) error {
	if !s.listening() {
		if err := s.Listen(ctx); err != nil {
			return err
		}
	}
	defer s.Close()
	s.mu.Lock()
	listener, leases := s.listener, s.dhcp
	s.mu.Unlock()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.serveHTTP(ctx, listener) })
	g.Go(func() error { return s.tftp.Serve(ctx) })
	if leases != nil {
		g.Go(func() error { return leases.Serve(ctx) })
	}
	return g.Wait()
}

// SetReservations replaces the reservations and taken addresses of the DHCP server, as
// dhcp.Server.SetReservations does. It may be called before Listen. After an error, nothing has
// changed. It does nothing without a DHCP server, or in ModeProxy.
func (s *Services) SetReservations(reservations map[string]netip.Addr, taken ...netip.Addr) error {
	if s.opts.DHCP == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	server := s.dhcp
	if server == nil { // this one only checks them
		var err error
		if server, err = dhcp.New(*s.opts.DHCP); err != nil {
			return err
		}
	}
	if err := server.SetReservations(reservations, taken...); err != nil {
		return err
	}
	s.reserved, s.taken = maps.Clone(reservations), taken
	return nil
}

// Leases returns dhcp.Server.Leases, or nothing if no DHCP server is running.
func (s *Services) Leases() []dhcp.LeaseRecord {
	s.mu.Lock()
	server := s.dhcp
	s.mu.Unlock()
	if server == nil {
		return nil
	}
	return server.Leases()
}

// Pools returns dhcp.Server.Pools, or nothing if no DHCP server is running.
func (s *Services) Pools() []dhcp.Pool {
	s.mu.Lock()
	server := s.dhcp
	s.mu.Unlock()
	if server == nil {
		return nil
	}
	return server.Pools()
}

// Sending is the number of files that are being sent over HTTP.
func (s *Services) Sending() int { return s.handler.Sending() }

// Close releases everything that Listen bound. It may be called at any time, and more than once.
func (s *Services) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.release()
}

// Addresses are the bound addresses. A zero value means that the service is not configured or not
// listening.
type Addresses struct {
	HTTP, TFTP, DHCP netip.AddrPort
}

// Addresses returns the bound addresses with their real ports.
func (s *Services) Addresses() Addresses {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listener == nil {
		return Addresses{}
	}
	a := Addresses{HTTP: s.http, TFTP: s.tftp.Addr()}
	if s.dhcp != nil {
		a.DHCP = s.dhcp.Addr()
	}
	return a
}

func (s *Services) listening() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.listener != nil
}

// release closes everything in the reverse order of Listen. It ignores errors, because the sockets
// are closed in any case.
func (s *Services) release() {
	if s.dhcp != nil {
		_ = s.dhcp.Close()
	}
	_ = s.tftp.Close()
	if s.listener != nil {
		_ = s.listener.Close()
	}
	s.listener, s.http, s.dhcp = nil, netip.AddrPort{}, nil
}

func (s *Services) serveHTTP(ctx context.Context, listener net.Listener) error {
	addr := listener.Addr()
	srv := httpboot.NewServer(s.handler, s.opts.HTTP.Log)
	stopped := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(stopped)
		grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownGrace)
		defer cancel()
		if srv.Shutdown(grace) != nil {
			_ = srv.Close() // ends the transfers that are still running
		}
	})
	s.opts.Log.Info("serving HTTP", "address", addr)
	err := srv.Serve(httpboot.Limit(listener))
	if stop() {
		_ = srv.Close() // it has failed already; this closes its connections
		return fmt.Errorf("serve HTTP on %s: %w; restart the boot services", addr, err)
	}
	<-stopped
	return nil
}

// scriptSeen tells DHCP which machines asked for their script, because they are in no boot loop.
// Then it passes the event on.
func (s *Services) scriptSeen(next func(httpboot.Request, httpboot.Answer)) func(httpboot.Request, httpboot.Answer) {
	return func(r httpboot.Request, a httpboot.Answer) {
		s.mu.Lock()
		leases := s.dhcp
		s.mu.Unlock()
		if leases != nil {
			for _, mac := range r.Facts.MACs {
				leases.ScriptRequested(mac)
			}
		}
		if next != nil {
			next(r, a)
		}
	}
}

// autoexec is the script for a TFTP client that reached this host at the address local.
func (s *Services) autoexec(local netip.Addr) string {
	s.mu.Lock()
	addr := s.http
	s.mu.Unlock()
	return httpboot.Autoexec(scriptURL(s.opts, addr, local))
}

func listenHTTP(ctx context.Context, listen string) (net.Listener, error) {
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", listen)
	if err == nil {
		return l, nil
	}
	// net.OpError repeats the address in another notation.
	reason := err
	if op := new(net.OpError); errors.As(err, &op) {
		reason = op.Err
	}
	_, port, _ := net.SplitHostPort(listen) // only for the hint
	hint := "check http.listen"
	switch {
	case errors.Is(err, unix.EADDRINUSE):
		hint = fmt.Sprintf("port %s is in use by another program: find it with `ss -tlpn 'sport = :%s'` and stop it, or choose another http.listen", port, port)
	case errors.Is(err, unix.EACCES), errors.Is(err, unix.EPERM):
		hint = "ports below 1024 need root: run as root or with CAP_NET_BIND_SERVICE, or choose another http.listen"
	case errors.Is(err, unix.EADDRNOTAVAIL):
		hint = "no interface of this host has that address: list them with `ip -br addr`"
	}
	return nil, fmt.Errorf("listen for HTTP on %s: %w; %s", listen, reason, hint)
}
