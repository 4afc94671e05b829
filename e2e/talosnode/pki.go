package talosnode

import (
	"crypto/tls"
	stdx509 "crypto/x509"
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/role"
)

// pki is the node's certificate and, when it is configured, the CAs that it accepts. A change affects only new
// connections (Talos: internal/app/apid/pkg/provider/provider.go).
type pki struct {
	name string

	mu     sync.Mutex
	trust  trust
	hosts  []string
	server *tls.Config
}

// trust is the CA that signs the node's certificate, and the CAs of its clients. Without these, it asks for no client certificate.
type trust struct {
	issuer   *x509.CertificateAuthority
	accepted []*stdx509.Certificate
}

// bareConfig replaces a machine config that nobody knows.
type bareConfig struct {
	authority *x509.CertificateAuthority
	client    *tls.Config
}

func newBareConfig() (*bareConfig, error) {
	ca, err := x509.NewSelfSignedCertificateAuthority(x509.Organization("talos"))
	if err != nil {
		return nil, err
	}
	admin, err := x509.NewKeyPair(ca,
		x509.Organization(string(role.Admin)),
		x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageClientAuth}),
	)
	if err != nil {
		return nil, err
	}
	return &bareConfig{authority: ca, client: &tls.Config{
		MinVersion:   tls.VersionTLS13,
		RootCAs:      poolOf(ca.Crt),
		Certificates: []tls.Certificate{*admin.Certificate},
	}}, nil
}

// obtainCertificate makes the server certificate. A control plane signs its own. A worker has no
// key for this: it calls waiting, and then waits for a control plane that signs it.
func (s *system) obtainCertificate(waiting func()) (err error) {
	defer func() {
		if err != nil {
			s.stop()
			err = fmt.Errorf("making certificates for the emulated Talos node at %s: %w", s.node.cfg.Address, err)
		}
	}()
	s.keys.name, s.keys.hosts = s.hostname, s.node.hosts()
	switch {
	case s.node.bare != nil:
		return s.keys.setTrust(trust{s.node.bare.authority, []*stdx509.Certificate{s.node.bare.authority.Crt}})
	case s.mode == maintenance: // the CA is temporary, and the name is the same in 1.9 to 1.14
		ca, err := x509.NewSelfSignedCertificateAuthority(x509.Organization("talos"))
		if err != nil {
			return err
		}
		s.keys.name = constants.MaintenanceServiceCommonName
		return s.keys.setTrust(trust{issuer: ca})
	}
	return s.awaitTrust(s.life, s.config, waiting)
}

func (p *pki) setTrust(t trust) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.trust = t
	return p.issue()
}

// setHosts replaces the certificate with one for these addresses.
func (p *pki) setHosts(hosts []string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hosts = hosts
	return p.issue()
}

// issue makes the TLS settings of Talos: only TLS 1.3, with ALPN h2. The caller holds the lock.
func (p *pki) issue() error {
	pair, err := x509.NewKeyPair(p.trust.issuer,
		x509.CommonName(p.name),
		x509.DNSNames([]string{p.name}),
		x509.IPAddresses(addressesOf(p.hosts)),
		x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageServerAuth}),
	)
	if err != nil {
		return err
	}
	p.server = &tls.Config{MinVersion: tls.VersionTLS13, NextProtos: []string{"h2"}, Certificates: []tls.Certificate{*pair.Certificate}}
	if len(p.trust.accepted) > 0 {
		p.server.ClientAuth, p.server.ClientCAs, p.server.VerifyConnection = tls.RequireAndVerifyClientCert, poolOf(p.trust.accepted...), requireClientUsage
	}
	return nil
}

func requireClientUsage(seen tls.ConnectionState) error {
	if !slices.Equal(seen.PeerCertificates[0].ExtKeyUsage, []stdx509.ExtKeyUsage{stdx509.ExtKeyUsageClientAuth}) {
		return fmt.Errorf("certificate %q is missing the client auth extended key usage", seen.PeerCertificates[0].Subject)
	}
	return nil
}

// serverTLS gives each connection the current settings.
func (p *pki) serverTLS() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS13, GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.server, nil
	}}
}

func poolOf(certificates ...*stdx509.Certificate) *stdx509.CertPool {
	pool := stdx509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool
}

// addressesOf returns the addresses in the certificate: those where the node listens, or for a
// wildcard those of every interface.
func addressesOf(hosts []string) []net.IP {
	var all []net.IP
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil && !ip.IsUnspecified() {
			all = append(all, ip)
		}
	}
	if len(all) == len(hosts) {
		return all
	}
	interfaces, err := net.InterfaceAddrs()
	if err != nil {
		return nil
	}
	for _, address := range interfaces {
		if network, ok := address.(*net.IPNet); ok {
			all = append(all, network.IP)
		}
	}
	return all
}
