package web

import (
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"github.com/talos-provision/provision/provisioner/api/transport"
)

// credentials are the contents of the files in Options.
type credentials struct {
	admin, reader *credential
	tls           *tls.Config // nil without TLS
	// authorities are the issuers of client certificates.
	authorities *credential
}

// credential is a token or the authorities of client certificates. nil means that there is none.
type credential struct {
	// hash is of the token, or of the file of the authorities. Comparing hashes takes the same time
	// for every guess.
	hash     secretHash
	pool     *x509.CertPool // nil for a token
	lifetime *lifetime
}

// is returns whether a text is this token.
func (c *credential) is(token string) bool {
	if c == nil {
		return false
	}
	hash := hashSecret(token)
	return subtle.ConstantTimeCompare(c.hash[:], hash[:]) == 1
}

// replace returns the credential that is in force after c has replaced old. If nothing has changed,
// it is the old one, so that its streams and sessions go on. Otherwise they end.
func (c *credential) replace(old *credential) *credential {
	if old == nil {
		return c
	}
	if c != nil && c.hash == old.hash {
		return old
	}
	old.lifetime.end()
	return c
}

// readCredentials reads every file that the options name.
func (o Options) readCredentials() (*credentials, error) {
	var (
		c   credentials
		err error
	)
	if c.admin, err = tokenCredential(o.TokenFile); err != nil {
		return nil, err
	}
	if c.reader, err = tokenCredential(o.ReadTokenFile); err != nil {
		return nil, err
	}
	if c.admin != nil && c.reader != nil && c.admin.hash == c.reader.hash {
		return nil, fmt.Errorf("the token files %s and %s contain the same token: the read-only token must be different", o.TokenFile, o.ReadTokenFile)
	}
	if o.CertFile == "" {
		return &c, nil
	}
	pair, err := transport.ReadKeyPair(o.CertFile, o.KeyFile)
	if err != nil {
		return nil, err
	}
	c.tls = &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{pair}, NextProtos: []string{"http/1.1"}}
	if o.ClientCAFile != "" {
		if c.authorities, err = readAuthorities(o.ClientCAFile); err != nil {
			return nil, err
		}
		c.tls.ClientCAs = c.authorities.pool
		// Client certificates are optional, because health checks have none, and a token is as good.
		c.tls.ClientAuth = tls.VerifyClientCertIfGiven
	}
	return &c, nil
}

// certificate returns the server's certificate, or nil without TLS.
func (c *credentials) certificate() *x509.Certificate {
	if c.tls == nil {
		return nil
	}
	return c.tls.Certificates[0].Leaf
}

func tokenCredential(path string) (*credential, error) {
	token, err := transport.ReadToken(path)
	if err != nil || token == "" {
		return nil, err
	}
	return &credential{hash: hashSecret(token), lifetime: newLifetime(nil)}, nil
}

func readAuthorities(path string) (*credential, error) {
	pool, raw, err := transport.ReadCA(path)
	if err != nil {
		return nil, err
	}
	return &credential{hash: sha256.Sum256(raw), pool: pool, lifetime: newLifetime(nil)}, nil
}
