package web

import (
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"

	"github.com/talos-provision/provision/internal/input"
)

const (
	minToken = 16
	maxToken = 4096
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
	pair, err := readKeyPair(o.CertFile, o.KeyFile)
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
	token, err := readToken(path)
	if err != nil || token == "" {
		return nil, err
	}
	return &credential{hash: hashSecret(token), lifetime: newLifetime(nil)}, nil
}

// readToken reads the token in a file. Without a file it returns "". No error contains the token.
func readToken(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	text, err := input.ReadToken(path)
	if err != nil {
		return "", fmt.Errorf("read the token file: %w", err)
	}
	if len(text) < minToken || len(text) > maxToken {
		return "", fmt.Errorf("the token file %s contains %d bytes: a token has %d to %d; `openssl rand -hex 32` generates one", path, len(text), minToken, maxToken)
	}
	if strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r >= 0x7f }) {
		return "", fmt.Errorf("the token file %s contains a space or a non-ASCII character: it must contain one token of printable ASCII", path)
	}
	return text, nil
}

func readAuthorities(path string) (*credential, error) {
	pool, raw, err := input.ReadCA(path)
	if err != nil {
		return nil, fmt.Errorf("read the CA file: %w", err)
	}
	return &credential{hash: sha256.Sum256(raw), pool: pool, lifetime: newLifetime(nil)}, nil
}

func readKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	pair, err := input.ReadKeyPair(certFile, keyFile)
	if err != nil {
		return pair, fmt.Errorf("read the certificate and its key: %w", err)
	}
	return pair, nil
}
