package talosnode

import (
	"bytes"
	"crypto/tls"
	stdx509 "crypto/x509"
	"fmt"
	"net"
	"slices"
	"sync/atomic"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/role"
)

// pki is the node's certificate and, when it is configured, the authorities that it accepts.
type pki struct {
	server *tls.Config
	// renew replaces the certificate with one for these addresses.
	renew func(hosts []string) error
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
	switch {
	case s.node.bare != nil:
		s.keys, err = mutual(s.node.bare.authority, []*stdx509.Certificate{s.node.bare.authority.Crt}, s.hostname, s.node.hosts())
	case s.mode == maintenance:
		s.keys, err = anonymous(s.node.hosts())
	default:
		var ca *x509.CertificateAuthority
		if ca, err = s.signer(waiting); err != nil {
			return err
		}
		var accepted []*stdx509.Certificate
		if accepted, err = s.acceptedAuthorities(); err != nil {
			return err
		}
		s.keys, err = mutual(ca, accepted, s.hostname, s.node.hosts())
	}
	return err
}

// anonymous returns the settings for maintenance mode. The node does not ask for a client
// certificate. Its own certificate is signed by a temporary authority, with a name that is the same
// in 1.9 to 1.14.
func anonymous(hosts []string) (pki, error) {
	ca, err := x509.NewSelfSignedCertificateAuthority(x509.Organization("talos"))
	if err != nil {
		return pki{}, err
	}
	return serverKeys(ca, constants.MaintenanceServiceCommonName, hosts)
}

// mutual returns the settings of a configured node. It accepts only clients with a client
// certificate of an authority in its config.
func mutual(ca *x509.CertificateAuthority, accepted []*stdx509.Certificate, name string, hosts []string) (pki, error) {
	keys, err := serverKeys(ca, name, hosts)
	if err != nil {
		return pki{}, err
	}
	config := keys.server
	config.ClientAuth = tls.RequireAndVerifyClientCert
	config.ClientCAs = poolOf(accepted...)
	config.VerifyConnection = func(seen tls.ConnectionState) error {
		if !slices.Equal(seen.PeerCertificates[0].ExtKeyUsage, []stdx509.ExtKeyUsage{stdx509.ExtKeyUsageClientAuth}) {
			return fmt.Errorf("certificate %q is missing the client auth extended key usage", seen.PeerCertificates[0].Subject)
		}
		return nil
	}
	return keys, nil
}

// serverKeys returns the TLS settings of Talos: only TLS 1.3, with ALPN h2.
func serverKeys(ca *x509.CertificateAuthority, name string, hosts []string) (pki, error) {
	var current atomic.Pointer[tls.Certificate]
	keys := pki{server: &tls.Config{
		MinVersion:     tls.VersionTLS13,
		NextProtos:     []string{"h2"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return current.Load(), nil },
	}}
	keys.renew = func(hosts []string) error {
		keyPair, err := x509.NewKeyPair(ca,
			x509.CommonName(name),
			x509.DNSNames([]string{name}),
			x509.IPAddresses(addressesOf(hosts)),
			x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageServerAuth}),
		)
		if err == nil {
			current.Store(keyPair.Certificate)
		}
		return err
	}
	return keys, keys.renew(hosts)
}

// signer returns the authority that signs the node's server certificate.
func (s *system) signer(waiting func()) (*x509.CertificateAuthority, error) {
	if s.self.authority != nil {
		return s.self.authority, nil
	}
	for {
		changed := s.cluster.watch()
		if ca := s.cluster.authority(); ca != nil && bytes.Equal(ca.CrtPEM, s.config.Machine().Security().IssuingCA().Crt) {
			return ca, nil
		}
		waiting()
		select {
		case <-changed:
		case <-s.life.Done():
			return nil, s.life.Err()
		}
	}
}

// acceptedAuthorities returns the authorities whose client certificates the node accepts.
func (s *system) acceptedAuthorities() ([]*stdx509.Certificate, error) {
	security := s.config.Machine().Security()
	accepted := append([]*x509.PEMEncodedCertificate{{Crt: security.IssuingCA().Crt}}, security.AcceptedCAs()...)
	all := make([]*stdx509.Certificate, 0, len(accepted))
	for _, one := range accepted {
		certificate, err := one.GetCert()
		if err != nil {
			return nil, fmt.Errorf("reading an accepted authority of the machine config: %w", err)
		}
		all = append(all, certificate)
	}
	return all, nil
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
