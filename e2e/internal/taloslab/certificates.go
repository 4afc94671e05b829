package taloslab

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"

	pki "github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
)

// authority is a Talos CA with its key.
type authority struct {
	certificate *x509.Certificate
	key         any
}

// serverLike returns the TLS settings of an apid with this certificate, and the CA behind them. In
// maintenance mode nobody knows the CA, so the zero authority signs. accepted are further CAs of clients.
func (l *Lab) serverLike(leaf *x509.Certificate, configured bool, accepted []*x509.Certificate) (*tls.Config, authority, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS13, NextProtos: []string{"h2"}}
	var ca authority
	if configured {
		var found bool
		if ca, found = l.issuerOf(leaf); !found {
			return nil, ca, errors.New("no control plane of the lab has the key of this CA")
		}
		config.ClientAuth, config.ClientCAs = tls.RequireAndVerifyClientCert, x509.NewCertPool()
		for _, certificate := range append([]*x509.Certificate{ca.certificate}, accepted...) {
			config.ClientCAs.AddCert(certificate)
		}
	}
	certificate, err := ca.reissue(leaf)
	if err != nil {
		return nil, ca, err
	}
	config.Certificates = []tls.Certificate{*certificate}
	return config, ca, nil
}

// issuerOf finds the CA of a certificate in the configs of the control planes. A worker's config
// lacks the key, but a worker only gets its certificate from a control plane.
func (l *Lab) issuerOf(leaf *x509.Certificate) (authority, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	signed := func(ca authority) bool { return leaf.CheckSignatureFrom(ca.certificate) == nil }
	if i := slices.IndexFunc(l.authorities, signed); i >= 0 {
		return l.authorities[i], true
	}
	for _, n := range l.nodes {
		if ca, found := authorityIn(n.Config()); found && signed(ca) {
			l.authorities = append(l.authorities, ca)
			return ca, true
		}
	}
	return authority{}, false
}

func authorityIn(config []byte) (authority, bool) {
	provider, err := configloader.NewFromBytes(config)
	if err != nil || provider.Machine() == nil || provider.Machine().Security().IssuingCA() == nil {
		return authority{}, false
	}
	return authorityOf(provider.Machine().Security().IssuingCA())
}

func authorityOf(pair *pki.PEMEncodedCertificateAndKey) (authority, bool) {
	certificate, errCertificate := pair.GetCert()
	key, errKey := pair.GetKey()
	return authority{certificate, key}, errCertificate == nil && errKey == nil
}

// reissue returns a certificate with the same names, roles and validity. Its key changes when the
// original's does, because clients pin the key of a node in maintenance mode.
func (ca authority) reissue(like *x509.Certificate) (*tls.Certificate, error) {
	seed := sha256.Sum256(like.RawSubjectPublicKeyInfo)
	private := ed25519.NewKeyFromSeed(seed[:])
	template := &x509.Certificate{
		SerialNumber: like.SerialNumber, RawSubject: like.RawSubject, NotBefore: like.NotBefore, NotAfter: like.NotAfter,
		KeyUsage: like.KeyUsage, ExtKeyUsage: like.ExtKeyUsage, DNSNames: like.DNSNames, IPAddresses: like.IPAddresses,
	}
	if ca.certificate == nil {
		ca = authority{template, private}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.certificate, private.Public(), ca.key)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, err
}
