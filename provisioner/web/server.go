// Package web serves the daemon's API and its dashboard over HTTP.
//
// The API is served at a unix socket, which only its owner can use and which needs no token, and over
// TCP. TCP needs a token or a client certificate, and TLS unless it is on loopback. All paths begin
// with api.Prefix, except /healthz, /readyz and /metrics.
//
// The table of all calls is in routes.go. Every request for the API or the dashboard comes through
// Server.respond in call.go, and access.go finds out who sent it. The pages themselves are in package
// dashboard.
package web

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/talos-provision/provision/provisioner/api"
)

// Server serves the API. Call New, Listen and Run, in this order. To give up after Listen, call
// Close instead of Run.
type Server struct {
	control     api.Controller
	opts        Options
	http        *http.Server
	loopback    bool // TCP is served on loopback
	credentials atomic.Pointer[credentials]
	streams     chan struct{} // has an element for every open stream
	lifetime    *lifetime     // ends when the server begins to shut down
	sessions    *sessions
	tickets     *tickets
	userNames   map[int]string // of the users who may use the socket

	logins   *loginLimits
	guesses  atomic.Int64   // wrong tokens since the last line in the log
	guessLog rate.Sometimes // limits these lines

	reloading sync.Mutex

	mu        sync.Mutex
	listeners []net.Listener
	address   net.Addr // of TCP, or nil
}

// New checks the options and reads their files. It returns an error for options that would let
// strangers in. It does not listen yet.
func New(c api.Controller, o Options) (*Server, error) {
	o = o.withDefaults()
	if err := o.check(); err != nil {
		return nil, fmt.Errorf("set up the admin API: %w", err)
	}
	creds, err := o.readCredentials()
	if err != nil {
		return nil, fmt.Errorf("set up the admin API: %w", err)
	}
	s := &Server{
		control: c, opts: o, streams: make(chan struct{}, o.MaxStreams), lifetime: newLifetime(nil),
		sessions: newSessions(o.SessionLife, o.SessionIdle), tickets: newTickets(), userNames: socketUsers(o.Socket),
		logins: newLoginLimits(), guessLog: rate.Sometimes{Interval: time.Minute},
	}
	if o.Listen != "" {
		s.loopback, _ = isLoopback(o.Listen) // check has read it
	}
	s.credentials.Store(creds)
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	s.http = &http.Server{
		Handler:           s.mux(),
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    16 << 10,
		Protocols:         protocols,
		ConnContext:       s.withPeer,
		// Anybody can cause these errors, such as failed handshakes.
		ErrorLog: slog.NewLogLogger(o.Log.Handler(), slog.LevelDebug),
	}
	return s, nil
}

// Listen opens the socket and the address. After an error, neither is open.
func (s *Server) Listen(ctx context.Context) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.listeners) > 0 {
		return errors.New("listen for the admin API: already listening; call Listen once")
	}
	defer func() {
		if err != nil {
			err = fmt.Errorf("listen for the admin API: %w", errors.Join(err, s.closeListeners()))
		}
	}()
	if s.opts.Socket != "" {
		listener, err := listenSocket(ctx, s.opts.Socket)
		if err != nil {
			return err
		}
		s.listeners = append(s.listeners, listener)
	}
	if s.opts.Listen == "" {
		return nil
	}
	listener, err := s.listenTCP(ctx)
	if err != nil {
		if s.opts.ListenOptional && s.opts.Socket != "" {
			s.opts.Log.Warn("the admin API and the dashboard are only served on the socket", "socket", s.opts.Socket, "error", err)
			return nil
		}
		return err
	}
	s.address = listener.Addr()
	s.listeners = append(s.listeners, listener)
	return nil
}

func (s *Server) listenTCP(ctx context.Context) (net.Listener, error) {
	var lc net.ListenConfig
	listener, err := lc.Listen(ctx, "tcp", s.opts.Listen)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w; specify a free port and an address of this host", s.opts.Listen, err)
	}
	// A hosts file can give the name localhost any address.
	if tcp, ok := listener.Addr().(*net.TCPAddr); s.loopback && (!ok || !tcp.IP.IsLoopback()) {
		return nil, errors.Join(fmt.Errorf("%s is %s on this host, which is not loopback: listen on 127.0.0.1", s.opts.Listen, listener.Addr()), listener.Close())
	}
	if s.opts.CertFile == "" {
		return listener, nil
	}
	return tls.NewListener(listener, &tls.Config{
		MinVersion: tls.VersionTLS12,
		// After a reload, new connections get the new certificates.
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.credentials.Load().tls, nil },
	}), nil
}

// Addr returns the address of TCP. It is nil before Listen, and if only the socket is served.
func (s *Server) Addr() net.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.address
}

// Certificate returns the one that new connections get, or nil without TLS. Its file may be newer until Reload.
func (s *Server) Certificate() *x509.Certificate {
	return s.credentials.Load().certificate()
}

// Run serves until ctx ends. Then streams end at once, and other calls have Options.Grace to finish
// before they are cut off.
func (s *Server) Run(ctx context.Context) error {
	s.mu.Lock()
	listeners := s.listeners
	s.mu.Unlock()
	if len(listeners) == 0 {
		return errors.New("serve the admin API: nothing is listening; call Listen first")
	}
	group, running := errgroup.WithContext(ctx)
	for _, listener := range listeners {
		group.Go(func() error {
			if err := s.http.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
				return fmt.Errorf("serve the admin API on %s: %w", listener.Addr(), err)
			}
			return nil
		})
	}
	group.Go(func() error {
		<-running.Done()
		return s.shutdown(context.WithoutCancel(ctx))
	})
	return group.Wait()
}

func (s *Server) shutdown(ctx context.Context) error {
	s.lifetime.end()
	s.sessions.endAll()
	ctx, cancel := context.WithTimeout(ctx, s.opts.Grace)
	defer cancel()
	err := s.http.Shutdown(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		s.opts.Log.Warn("admin API calls were aborted after the shutdown timeout", "after", s.opts.Grace)
		return s.http.Close()
	}
	return err
}

// Close closes what Listen has opened. After Run, this is not necessary.
func (s *Server) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closeListeners()
}

func (s *Server) closeListeners() error {
	var errs []error
	for _, listener := range s.listeners {
		if err := listener.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			errs = append(errs, err)
		}
	}
	s.listeners = nil
	return errors.Join(errs...)
}

// Reload reads tokens and certificates again. After an error, the old ones stay in force. The
// streams and sessions of revoked tokens and certificates end, and the others go on.
func (s *Server) Reload() error {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	creds, err := s.opts.readCredentials()
	if err != nil {
		return fmt.Errorf("reload the admin API credentials: %w; the old ones stay in use", err)
	}
	old := s.credentials.Load()
	creds.admin = creds.admin.replace(old.admin)
	creds.reader = creds.reader.replace(old.reader)
	creds.authorities = creds.authorities.replace(old.authorities)
	s.credentials.Store(creds)
	return nil
}
