package web

import (
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/transport"
)

// identify finds out who sends a request. The error says how to sign in. A token or a session was
// given on purpose, so it counts before a client certificate, which browsers always send. If the
// caller has a session, sessions.leave must be called.
func (s *Server) identify(r *http.Request) (caller, error) {
	from := peerOf(r.Context())
	if from.socket {
		name := s.userName(from.uid)
		// The mode of the socket already keeps other users out, but it can be changed.
		if !s.admits(from.uid) {
			return caller{name: name}, &api.Error{
				Code: api.CodeForbidden, Message: "only the daemon's user may use its socket", Hint: "run the command as that user, or use --server with a token",
			}
		}
		return caller{role: roleAdmin, name: system.CallerName(from.uid, name, r.Header.Get(api.SudoHeader))}, nil
	}
	creds := s.credentials.Load()
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); scheme != "" {
		return s.byToken(creds, scheme, token, r.RemoteAddr)
	}
	if id := sessionID(r); id != "" {
		if one := s.sessions.enter(id); one != nil {
			return caller{role: one.role, name: one.name, lifetime: one.lifetime, session: one}, nil
		}
	}
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 && creds.authorities != nil {
		return s.byCertificate(creds, r.TLS.PeerCertificates)
	}
	if from.loopback && s.opts.InsecureLoopback {
		return caller{role: roleAdmin, name: "loopback"}, nil
	}
	hint := "specify a token file or a client certificate, or use the daemon's socket on its host"
	if s.opts.TokenFile == "" && s.opts.ReadTokenFile == "" && s.opts.ClientCAFile == "" {
		hint = "the daemon has no token file: give it one, or use its socket on its host"
	}
	return caller{}, &api.Error{Code: api.CodeUnauthorized, Message: "the request has neither a token nor a client certificate", Hint: hint}
}

// errGuessing refuses all tokens of a source that sent too many wrong ones. If a right token were
// accepted, the source could go on guessing.
var errGuessing = &api.Error{
	Code: api.CodeTooMany, Message: "too many invalid tokens from this address",
	Hint: "fix the token, and retry in a minute; the daemon's socket on its host always works",
}

func (s *Server) byToken(creds *credentials, scheme, token, remote string) (caller, error) {
	source := sourceOf(remote)
	if s.logins.exhausted(source) {
		s.logGuess(remote)
		return caller{}, errGuessing
	}
	if known, ok := creds.callerOf(token); ok && strings.EqualFold(scheme, "Bearer") {
		return known, nil
	}
	s.logGuess(remote)
	s.logins.take(source)
	return caller{}, &api.Error{Code: api.CodeUnauthorized, Message: "invalid token", Hint: "use the daemon's token; it reads its token files at startup and on reload"}
}

// logGuess counts a wrong token, and logs the number once a minute.
func (s *Server) logGuess(remote string) {
	s.guesses.Add(1)
	s.guessLog.Do(func() {
		s.opts.Log.Warn("the admin API is receiving invalid tokens", "latestFrom", remote, "sinceTheLastLine", s.guesses.Swap(0))
	})
}

// callerOf returns who has a token. It always compares both tokens, so that its duration tells
// nothing.
func (c *credentials) callerOf(token string) (caller, bool) {
	admin, reader := c.admin.is(token), c.reader.is(token)
	switch {
	case admin:
		return caller{role: roleAdmin, name: "token", lifetime: c.admin.lifetime}, true
	case reader:
		return caller{role: roleRead, name: "read token", lifetime: c.reader.lifetime}, true
	}
	return caller{}, false
}

// byCertificate verifies a client certificate for every call, because a connection may be older than
// the authorities, and may outlive the certificate.
func (s *Server) byCertificate(creds *credentials, chain []*x509.Certificate) (caller, error) {
	cert, intermediates := chain[0], x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, err := cert.Verify(x509.VerifyOptions{Roots: creds.authorities.pool, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	if err != nil {
		return caller{}, &api.Error{Code: api.CodeUnauthorized, Message: "the client certificate is no longer accepted", Hint: "specify a valid one from a CA that the daemon trusts", Cause: err}
	}
	name := cert.Subject.CommonName
	known := caller{role: s.opts.roleOf(cert), name: "certificate " + name, lifetime: creds.authorities.lifetime}
	if known.role == roleNone {
		return known, &api.Error{
			Code: api.CodeForbidden, Message: fmt.Sprintf("the certificate of %q is valid, but has no role", wording.Clip(name, maxQuoted)),
			Hint: "add its name to admin.admins or admin.readers of the daemon",
		}
	}
	return known, nil
}

// roleOf returns the role of a client certificate. A certificate in both lists is read-only.
func (o Options) roleOf(cert *x509.Certificate) role {
	switch {
	case listed(o.Readers, cert):
		return roleRead
	case len(o.Admins) == 0 || listed(o.Admins, cert):
		return roleAdmin
	}
	return roleNone
}

// listed returns whether a list contains the common name or an organizational unit of a certificate.
func listed(entries []string, cert *x509.Certificate) bool {
	return slices.ContainsFunc(entries, func(entry string) bool {
		if unit, ok := strings.CutPrefix(entry, "OU="); ok {
			return slices.Contains(cert.Subject.OrganizationalUnit, unit)
		}
		return entry == cert.Subject.CommonName
	})
}

// checkHost refuses requests on loopback for a name that is not this server's. Otherwise, any web
// site could point its own name to loopback, and its pages could read the answers (DNS rebinding).
func (s *Server) checkHost(r *http.Request) error {
	if from := peerOf(r.Context()); from.socket || !from.loopback {
		return nil
	}
	host := r.Host
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = strings.ToLower(strings.Trim(host, "[]"))
	if transport.IsLoopbackHost(host) || slices.ContainsFunc(s.opts.Hosts, func(name string) bool { return strings.EqualFold(host, name) }) {
		return nil
	}
	return &api.Error{Code: api.CodeForbidden, Message: fmt.Sprintf("%q is not a name of this server", r.Host), Hint: "use 127.0.0.1 or localhost"}
}
