package bmc

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/input/bmcaddr"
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

// wrongKey means that a BMC has another key than the pinned one.
type wrongKey struct{ want, got string }

func (w *wrongKey) Error() string {
	return fmt.Sprintf("its key has the fingerprint %s, expected %s", w.got, w.want)
}

func (w *wrongKey) Unwrap() error { return errFingerprint }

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
			return &wrongKey{want: want, got: "none"}
		}
		if got := Fingerprint(state.PeerCertificates[0]); got != want {
			return &wrongKey{want: want, got: got}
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

// Fingerprint returns the fingerprint of the key that the BMC presented last, or "" without TLS.
func (c *Client) Fingerprint() string {
	if certificate := c.certificate.Load(); certificate != nil {
		return Fingerprint(certificate)
	}
	return ""
}

// recordCertificates keeps the certificate of each connection that has passed the configured checks.
func (a *account) recordCertificates(c *tls.Config) {
	verify := c.VerifyConnection
	c.VerifyConnection = func(state tls.ConnectionState) error {
		if verify != nil {
			if err := verify(state); err != nil {
				return err
			}
		}
		if len(state.PeerCertificates) > 0 {
			a.certificate.Store(state.PeerCertificates[0])
		}
		return nil
	}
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
	errFingerprint    = errors.New("the BMC's key is not the expected one")
	errBadCertificate = errors.New("the BMC's certificate is malformed")
	errOldTLS         = errors.New("the BMC and this client have no TLS version or cipher in common")
)

// untrustworthy reports whether no other try can succeed.
func untrustworthy(err error) bool {
	return errors.Is(err, errCertificate) || errors.Is(err, errFingerprint) || errors.Is(err, errOldTLS) || errors.Is(err, errBadCertificate)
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
	case errors.Is(err, errFingerprint):
		return errFingerprint
	case errors.As(err, &verify) && len(verify.UnverifiedCertificates) > 0:
		return &untrusted{fingerprint: Fingerprint(verify.UnverifiedCertificates[0])}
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

// untrusted is errCertificate with the key that could be pinned.
type untrusted struct{ fingerprint string }

func (u *untrusted) Error() string {
	return fmt.Sprintf("%v (its key has the fingerprint %s)", errCertificate, u.fingerprint)
}

func (u *untrusted) Unwrap() error { return errCertificate }
