package redfishtest

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"
)

// Start serves HTTPS on addr. "127.0.0.1:0" uses any free port. It returns when the port is bound.
// A service can only be started once.
func (s *Service) Start(addr string) error {
	cert, err := s.certificate(addr)
	if err != nil {
		return fmt.Errorf("start Redfish service on %s: %w", addr, err)
	}
	var lc net.ListenConfig
	ln, err := lc.Listen(s.ctx, "tcp", addr)
	if err != nil {
		return fmt.Errorf("start Redfish service on %s, is the port free? %w", addr, err)
	}
	conns := new(sync.WaitGroup)
	server := s.newServer(conns)

	s.mu.Lock()
	if s.closed || s.server != nil || s.site != nil {
		s.mu.Unlock()
		_ = ln.Close()
		return fmt.Errorf("start Redfish service on %s: started or closed before, make a new one", addr)
	}
	s.server, s.listener, s.served = server, ln, cert
	s.work.Add(1)
	s.mu.Unlock()

	tlsListener := tls.NewListener(ln, &tls.Config{
		GetCertificate: s.presentCertificate, MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"},
	})
	go func() {
		defer s.work.Done()
		if err := server.Serve(tlsListener); err != nil && !errors.Is(err, http.ErrServerClosed) {
			s.log.Error("Redfish service ended", "address", addr, "error", err)
		}
		// The accept loop counts connections, and it has just ended.
		conns.Wait()
	}()
	return nil
}

// newServer counts connections in conns, so that Close can wait for them.
func (s *Service) newServer(conns *sync.WaitGroup) *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true) // BMCs do not use HTTP/2, and it needs memory
	return &http.Server{
		Handler:           s,
		Protocols:         protocols,
		ReadHeaderTimeout: 30 * time.Second,
		IdleTimeout:       30 * time.Second,
		BaseContext:       func(net.Listener) context.Context { return s.ctx },
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug), // such as failed handshakes
		ConnState: func(_ net.Conn, state http.ConnState) {
			switch state {
			case http.StateNew:
				conns.Add(1)
				s.countConnection()
			case http.StateClosed, http.StateHijacked:
				conns.Done()
			case http.StateActive, http.StateIdle:
			}
		},
	}
}

func (s *Service) countConnection() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts.connections++
}

// Connections returns how many connections the service has accepted.
func (s *Service) Connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts.connections
}

// URL returns the base URL without a slash at its end, such as "https://127.0.0.1:34567". Before
// Start, it is "".
func (s *Service) URL() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.site != nil:
		return "https://" + s.at.String()
	case s.listener == nil:
		return ""
	}
	return "https://" + s.listener.Addr().String()
}

// CertificatePEM returns the certificate chain for clients to trust. Before Start, it is nil.
func (s *Service) CertificatePEM() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.served == nil {
		return nil
	}
	return encodePEM(s.served.Certificate...)
}

// ReplaceCertificate gives a started service another certificate, as a firmware update or a reset to factory settings may.
// Connections that are open keep the old one.
func (s *Service) ReplaceCertificate(certificate *tls.Certificate) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.served = certificate
}

func (s *Service) presentCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.served, nil
}

// Close ends the listener and all connections, delays and pending power changes, and waits for
// them. The power state of the machine does not change. Further calls do nothing.
func (s *Service) Close() {
	s.mu.Lock()
	s.closed = true
	server, site := s.server, s.site
	s.mu.Unlock()
	s.cancel()
	if site != nil {
		site.detach(s.at.Addr())
	}
	if server != nil {
		_ = server.Close()
	}
	s.work.Wait()
}
