package talos

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"sync"
	"time"

	pki "github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/role"

	"github.com/talos-provision/provision/internal/memo"
)

// issuedFor is how long a certificate that is made in memory is valid. It is valid for as long into the
// past, because the clock of a node may be behind.
const issuedFor = time.Hour

// IssueAccess returns an administrator's access from the certificate and the key of a cluster's authority, in
// PEM. Its client certificate is short-lived, is renewed when it is used, and is never stored. hosts are
// addresses of the cluster's nodes.
func IssueAccess(cluster string, certificate, key []byte, hosts []string) (*Access, error) {
	ca, authority := &pki.PEMEncodedCertificateAndKey{Crt: certificate, Key: key}, x509.NewCertPool()
	issuer, errIssuer := ca.GetCert()
	client, err := issue(ca)
	if errIssuer != nil || err != nil || !authority.AppendCertsFromPEM(certificate) {
		return nil, errors.New("certs.os is not a certificate with its key") // the original errors may contain bytes of the key
	}
	var mu sync.Mutex
	roles := client.Leaf.Subject.Organization
	encoded := base64.StdEncoding.EncodeToString(certificate)
	access := &Access{
		Context: cluster, Authority: encoded, Endpoints: hosts, Roles: roles, NotAfter: issuer.NotAfter,
		issued: true, clientAuth: true, hosts: hosts, key: memo.KeyOf(encoded),
	}
	access.secret = func() (*tls.Certificate, *x509.CertPool) {
		mu.Lock()
		defer mu.Unlock()
		if time.Until(client.Leaf.NotAfter) < issuedFor/2 {
			if renewed, err := issue(ca); err == nil { // it has worked before; otherwise the node says that the old one has expired
				client = renewed
			}
		}
		return client, authority
	}
	return access, nil
}

func issue(ca *pki.PEMEncodedCertificateAndKey) (*tls.Certificate, error) {
	issued, err := secrets.NewAdminCertificateAndKey(time.Now().Add(-issuedFor), ca, role.MakeSet(role.Admin), 2*issuedFor)
	if err != nil {
		return nil, err
	}
	certificate, err := tls.X509KeyPair(issued.Crt, issued.Key)
	return &certificate, err
}

// Trusting returns a copy that also accepts the certificates that nodes have from another CA, which is given in PEM.
func (a *Access) Trusting(ca []byte) *Access {
	_, own := a.secret()
	both, wider := own.Clone(), *a
	both.AppendCertsFromPEM(ca)
	wider.key = memo.KeyOf(a.key[:], ca)
	wider.secret = func() (*tls.Certificate, *x509.CertPool) {
		certificate, _ := a.secret()
		return certificate, both
	}
	return &wider
}
