package web

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
)

// pagePolicy allows the dashboard's pages to load their own files only, and no inline scripts.
const pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
	"form-action 'self'; frame-ancestors 'none'; base-uri 'none'"

// isPage returns whether a path belongs to the dashboard.
func (s *Server) isPage(at string) bool {
	if s.opts.Dashboard == nil {
		return false
	}
	for _, other := range []string{"/api", "/debug"} {
		if at == other || strings.HasPrefix(at, other+"/") {
			return false
		}
	}
	return at != "/metrics" && at != "/healthz" && at != "/readyz"
}

// isStatic returns whether a path is a file that everybody may load. A path such as /static/../nodes
// is not.
func isStatic(at string) bool { return strings.HasPrefix(at, "/static/") && path.Clean(at) == at }

// handlePage answers a request for the dashboard.
func (s *Server) handlePage(w *response, c *call) error {
	header := w.Header()
	header.Set("Content-Security-Policy", pagePolicy)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "same-origin")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	static := isStatic(c.URL.Path)
	if !static {
		header.Set("Cache-Control", "no-store")
	}
	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Now().Add(s.opts.RequestTimeout + s.opts.StreamTimeout)) // connections of package net support deadlines
	if err := s.admitPage(w, c, control); err != nil {
		return err
	}
	var errUnknown error
	c.caller, errUnknown = s.identify(c.Request)
	switch at := c.URL.Path; {
	case at == loginPath:
		return s.login(w, c)
	case at == logoutPath && c.Method == http.MethodPost:
		return s.logout(w, c)
	case static && c.Method != http.MethodPost:
		s.show(w, c, caller{})
	case c.caller.role == roleNone && peerOf(c.Context()).socket:
		return errUnknown
	case c.caller.role == roleNone:
		return s.sendToLogin(w, c, errUnknown)
	default:
		s.show(w, c, c.caller)
	}
	return nil
}

// admitPage refuses requests that no page of the dashboard sends.
func (s *Server) admitPage(w http.ResponseWriter, c *call, control *http.ResponseController) error {
	if err := s.checkHost(c.Request); err != nil {
		return err
	}
	switch c.Method {
	case http.MethodGet, http.MethodHead:
		return nil
	case http.MethodPost:
	default:
		w.Header().Set("Allow", "GET, HEAD, POST")
		return &api.Error{Code: api.CodeMethod, Message: "a page does not support " + wording.Clip(c.Method, maxQuoted), Hint: "use GET or POST"}
	}
	// A browser sends cookies and certificates even if the page of another site sends the form.
	if err := http.NewCrossOriginProtection().Check(c.Request); err != nil {
		return &api.Error{Code: api.CodeForbidden, Message: err.Error(), Hint: "use the dashboard's own page", Cause: err}
	}
	s.setBodyDeadline(c, control)
	c.Body = http.MaxBytesReader(w, c.Body, maxBody)
	return nil
}

// show lets the dashboard answer. A stream ends with the caller's lifetime and with the server.
func (s *Server) show(w *response, c *call, as caller) {
	w.patience = s.opts.StreamTimeout
	ctx := withCaller(c.Context(), as)
	if acceptsSSE(c.Header) && c.Method == http.MethodGet {
		limited, release := as.lifetime.limit(ctx)
		defer release()
		limited, releaseServer := s.lifetime.limit(limited)
		defer releaseServer()
		ctx = limited
	} else {
		timeout := s.opts.RequestTimeout
		if strings.HasSuffix(c.URL.Path, "/resume") { // it makes a plan
			timeout = s.opts.PlanTimeout
			_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(timeout + s.opts.StreamTimeout)) // connections of package net support deadlines
		}
		limited, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		ctx = limited
	}
	s.opts.Dashboard.ServeHTTP(w, c.WithContext(ctx))
}

// failPage answers with an error as text. If a part of the page was sent already, it closes the
// connection.
func (s *Server) failPage(w *response, _ *call, err error) {
	if w.status != 0 {
		panic(http.ErrAbortHandler)
	}
	e := asError(err)
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(e.Status())
	_, _ = fmt.Fprintln(w, e.Error()) // the client may have disconnected
}

// dashboardURL returns the URL of the dashboard for a browser. It has the host name of the request,
// or the server's address if the request came through the socket.
func (s *Server) dashboardURL(r *http.Request) (string, error) {
	if s.opts.Dashboard == nil {
		return "", api.Unavailable(errors.New("this daemon has no dashboard"), "it may be a single run: start `provision serve`")
	}
	scheme := "http"
	if s.opts.CertFile != "" {
		scheme = "https"
	}
	if !peerOf(r.Context()).socket {
		return scheme + "://" + r.Host, nil
	}
	address := s.Addr()
	if address == nil {
		return "", api.Unavailable(errors.New("the dashboard has no address, because the daemon only serves its socket"), "give admin.listen a free address, such as 127.0.0.1:9090, and restart the daemon")
	}
	_, port, err := net.SplitHostPort(address.String())
	if err != nil {
		return "", fmt.Errorf("find the dashboard's address: %w", err)
	}
	return scheme + "://" + net.JoinHostPort(s.dashboardHost(), port), nil
}

// dashboardHost returns the configured host, if it is one that a browser can use. Otherwise it
// returns a name in the certificate, or the name of this host.
func (s *Server) dashboardHost() string {
	host, _, _ := net.SplitHostPort(s.opts.Listen) // New has checked it
	everywhere := host == "" || net.ParseIP(host).IsUnspecified()
	if cert := s.Certificate(); cert != nil && (everywhere || cert.VerifyHostname(host) != nil) {
		switch {
		case len(cert.DNSNames) > 0 && !strings.Contains(cert.DNSNames[0], "*"):
			return cert.DNSNames[0]
		case len(cert.IPAddresses) > 0:
			return cert.IPAddresses[0].String()
		}
	}
	if !everywhere {
		return host
	}
	name, err := os.Hostname()
	if err != nil {
		return "localhost"
	}
	return name
}
