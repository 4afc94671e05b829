package transport

import (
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

// ReadToken reads the token in a file. Without a file it returns "". No error contains the token.
func ReadToken(path string) (string, error) {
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

// ReadCA returns the certificates of a file, and its content.
func ReadCA(path string) (*x509.CertPool, []byte, error) {
	pool, raw, err := input.ReadCA(path)
	if err != nil {
		return nil, nil, fmt.Errorf("read the CA file: %w", err)
	}
	return pool, raw, nil
}

// ReadKeyPair reads the certificate with which a daemon or a client identifies itself.
func ReadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	pair, err := input.ReadKeyPair(certFile, keyFile)
	if err != nil {
		return pair, fmt.Errorf("read the certificate and its key: %w", err)
	}
	return pair, nil
}
