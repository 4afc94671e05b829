package bmc

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory/bmcaddr"
)

// tlsConfig configures the trust in this BMC only.
func tlsConfig(cfg Config) (*tls.Config, error) {
	out := &tls.Config{
		MinVersion: tls.VersionTLS12,
		// BMCs sign their own certificates. insecure in the inventory applies to this BMC only.
		InsecureSkipVerify: cfg.Insecure,
		// Post-quantum key shares are left out, because some old TLS stacks cannot handle their
		// size.
		CurvePreferences: []tls.CurveID{tls.X25519, tls.CurveP256, tls.CurveP384, tls.CurveP521},
	}
	if cfg.LegacyTLS {
		allowLegacy(out)
	}
	if cfg.Fingerprint != "" {
		return out, pin(out, cfg.Fingerprint)
	}
	if cfg.CAFile == "" {
		return out, nil
	}
	var err error
	if out.RootCAs, _, err = input.ReadCA(cfg.CAFile); err != nil {
		return nil, fmt.Errorf("read bmc.caFile: %w", err)
	}
	return out, nil
}

// allowLegacy adds what older BMCs need: TLS 1.0, and ciphers with RSA key exchange (H3C HDM 3.57,
// idrac_exporter#204). Go supports both, but does not offer them by default.
func allowLegacy(c *tls.Config) {
	c.MinVersion = tls.VersionTLS10
	for _, suite := range append(tls.CipherSuites(), tls.InsecureCipherSuites()...) {
		c.CipherSuites = append(c.CipherSuites, suite.ID)
	}
}

// KeyError means that a BMC has presented a key that is not trusted, and so has received no request. It is also ErrUnreachable.
type KeyError struct {
	// Pinned is Config.Fingerprint, or "" if there is none, and no authority vouches for the certificate.
	Pinned    string
	Presented string

	unverified error // why no authority does
}

// Error implements error.
func (e *KeyError) Error() string {
	if e.Pinned == "" {
		return fmt.Sprintf("%v (its key has the fingerprint %s): %v", errCertificate, e.Presented, e.unverified)
	}

	return fmt.Sprintf("%v from %s to %s", ErrKeyChanged, e.Pinned, e.Presented)
}

// Unwrap returns the kinds of the error.
func (e *KeyError) Unwrap() []error {
	if e.Pinned == "" {
		return []error{ErrUnreachable, errCertificate, e.unverified}
	}

	return []error{ErrUnreachable, ErrKeyChanged}
}

// FindChangedKey returns nil unless an error is about another key than the pinned one.
func FindChangedKey(err error) *KeyError {
	if key, is := errors.AsType[*KeyError](err); is && key.Pinned != "" {
		return key
	}

	return nil
}

// AdvisePin returns the remedy for a key that a command of provision can save.
func AdvisePin(command string) string {
	return "compare the fingerprint with the BMC's web UI, and save it with `" + command + "`"
}

// ReadKey returns the fingerprint of a BMC's key, if cfg trusts it, or "" without TLS. It only makes a handshake, and sends no request.
func (p *Pool) ReadKey(ctx context.Context, cfg Config) (string, error) {
	cfg.Username, cfg.Password = "", ""

	c, err := p.client(ctx, cfg)
	if err != nil {
		return "", err
	}
	defer func() { _ = c.Close(ctx) }() // there is no session

	address, err := parseAddress(cfg.Address)
	if err != nil || address.Scheme != bmcaddr.HTTPS {
		return "", err
	}

	ctx, cancel := within(ctx, c.cfg.Timeouts.Dial)
	defer cancel()

	key, err := c.shakeHands(ctx, &address.URL)
	if err != nil {
		return "", c.explain("read the key", unreachable(ctx, err))
	}

	return key, nil
}

func (c *Client) shakeHands(ctx context.Context, address *url.URL) (string, error) {
	plain, err := c.transport.DialContext(ctx, "tcp", hostPort(address))
	if err != nil {
		return "", err
	}

	trust := c.transport.TLSClientConfig.Clone()
	trust.ServerName = address.Hostname()

	secured := tls.Client(plain, trust)
	defer func() { _ = secured.Close() }() // nothing was sent

	if err := secured.HandshakeContext(ctx); err != nil {
		return "", err
	}

	return Fingerprint(secured.ConnectionState().PeerCertificates[0]), nil
}

// pin makes the key of the certificate the only criterion, as in HTTP public key pinning (RFC 7469
// 2.4). The authority, name and dates in a BMC's certificate are usually meaningless. The key is
// checked on every connection, including resumed ones.
func pin(c *tls.Config, fingerprint string) error {
	want, err := parseFingerprint(fingerprint)
	if err != nil {
		return err
	}
	c.InsecureSkipVerify = true
	c.VerifyConnection = func(state tls.ConnectionState) error {
		if len(state.PeerCertificates) == 0 {
			return &KeyError{Pinned: want, Presented: "none"}
		}
		if got := Fingerprint(state.PeerCertificates[0]); got != want {
			return &KeyError{Pinned: want, Presented: got}
		}
		return nil
	}
	return nil
}

// Fingerprint returns the SHA-256 of a certificate's public key (SubjectPublicKeyInfo) as "sha256/"
// and base64, as Config.Fingerprint accepts it. It does not change if a BMC renews its certificate
// with the same key.
func Fingerprint(certificate *x509.Certificate) string {
	return bmcaddr.Fingerprint(sha256.Sum256(certificate.RawSubjectPublicKeyInfo)).String()
}

// parseFingerprint converts a fingerprint to the form that Fingerprint returns.
func parseFingerprint(s string) (string, error) {
	if sum, ok := bmcaddr.ParseFingerprint(s); ok {
		return sum.String(), nil
	}
	return "", fmt.Errorf("bmc.fingerprint %q is not a valid SHA-256 of a public key; use sha256/ and 44 characters of base64, or 64 hex digits", s)
}

// Kinds of ErrUnreachable that are caused by TLS.
var (
	errCertificate    = errors.New("the BMC's certificate is not trusted")
	errBadCertificate = errors.New("the BMC's certificate is malformed")
	errOldTLS         = errors.New("the BMC and this client have no TLS version or cipher in common")
)

// untrustworthy reports whether no other try can succeed.
func untrustworthy(err error) bool {
	return errors.Is(err, errCertificate) || errors.Is(err, ErrKeyChanged) || errors.Is(err, errOldTLS) || errors.Is(err, errBadCertificate)
}

// tlsKind returns the reason of a failed handshake, or nil for another error.
func tlsKind(err error) error {
	var (
		authority x509.UnknownAuthorityError
		host      x509.HostnameError
		invalid   x509.CertificateInvalidError
		verify    *tls.CertificateVerificationError
	)
	switch {
	case FindChangedKey(err) != nil:
		return FindChangedKey(err)
	case errors.As(err, &verify) && len(verify.UnverifiedCertificates) > 0:
		return &KeyError{Presented: Fingerprint(verify.UnverifiedCertificates[0]), unverified: verify}
	case errors.As(err, &authority), errors.As(err, &host), errors.As(err, &invalid), errors.As(err, &verify):
		return errCertificate
	case strings.Contains(err.Error(), "tls: failed to parse certificate"): // this error has no type
		return errBadCertificate
	}
	// In crypto/tls, the alerts of a handshake have no type.
	for _, alert := range []string{"tls: server selected unsupported protocol version", "tls: protocol version not supported", "tls: handshake failure"} {
		if strings.Contains(err.Error(), alert) {
			return errOldTLS
		}
	}
	return nil
}
