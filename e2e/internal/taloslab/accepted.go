package taloslab

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"math/big"
	"net"
	"slices"

	"github.com/cosi-project/runtime/api/v1alpha1"
	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/cosi-project/runtime/pkg/state/protobuf/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/secrets"
	"github.com/siderolabs/talos/pkg/machinery/role"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// acceptedCAs asks an apid with several CAs which they are, so that Talos decides who is let in during a rotation. The lab also
// learns the key of a CA that issues in try mode, which no stored config has. apid gets a new certificate whenever its CAs change.
func (p *proxy) acceptedCAs(ctx context.Context, address net.Addr, leaf *x509.Certificate) ([]*x509.Certificate, error) {
	if known, found := p.accepted.Load(string(leaf.Raw)); found {
		return known.([]*x509.Certificate), nil //nolint:forcetypeassert // the map contains nothing else
	}
	p.lab.issuerOf(leaf)
	p.lab.mu.Lock()
	authorities := slices.Clone(p.lab.authorities)
	p.lab.mu.Unlock()
	failures := []error{errors.New("apid accepts no CA of the lab")}
	for _, ca := range slices.Backward(authorities) {
		accepted, err := p.readCAs(ctx, address, ca, leaf)
		if err == nil {
			p.accepted.Store(string(leaf.Raw), accepted)
			return accepted, nil
		}
		failures = append(failures, err)
	}
	return nil, errors.Join(failures...)
}

func (p *proxy) readCAs(ctx context.Context, address net.Addr, as authority, leaf *x509.Certificate) (accepted []*x509.Certificate, _ error) {
	conn, err := p.dial(ctx, address, func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return as.admin(leaf) })
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	apid, err := grpc.NewClient("passthrough:///"+address.String(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(dialOnce(conn)))
	if err != nil {
		return nil, err
	}
	defer func() { _ = apid.Close() }()
	resources := state.WrapCore(client.NewAdapter(v1alpha1.NewStateClient(apid)))
	api, errAPI := safe.StateGetByID[*secrets.API](ctx, resources, secrets.APIID)
	root, errRoot := safe.StateGetByID[*secrets.OSRoot](ctx, resources, secrets.OSRootID)
	if err := errors.Join(errAPI, errRoot); err != nil {
		return nil, err
	}
	if pair := root.TypedSpec().IssuingCA; pair != nil {
		if ca, valid := authorityOf(pair); valid {
			p.lab.learn(ca)
		}
	}
	for _, bundle := range api.TypedSpec().AcceptedCAs { // a worker has all in one
		for block, rest := pem.Decode(bundle.Crt); block != nil; block, rest = pem.Decode(rest) {
			certificate, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return nil, err
			}
			accepted = append(accepted, certificate)
		}
	}
	return accepted, nil
}

func (l *Lab) learn(ca authority) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.ContainsFunc(l.authorities, func(known authority) bool { return known.certificate.Equal(ca.certificate) }) {
		l.authorities = append(l.authorities, ca)
	}
}

// admin returns a client certificate that is valid for as long as another one.
func (ca authority) admin(like *x509.Certificate) (*tls.Certificate, error) {
	subject, err := asn1.Marshal(pkix.Name{Organization: []string{string(role.Admin)}}.ToRDNSequence())
	if err != nil {
		return nil, err
	}
	return ca.reissue(&x509.Certificate{
		SerialNumber: big.NewInt(1), RawSubject: subject, NotBefore: like.NotBefore, NotAfter: like.NotAfter,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
}
