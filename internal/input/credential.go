package input

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
)

// ReadLine returns the only line of a Credential, without its line break.
func ReadLine(path string) (string, error) {
	text, err := Credential.Read(path)
	if err != nil {
		return "", err
	}
	line := strings.Trim(string(text.Data), "\n")
	if strings.ContainsAny(strings.TrimSpace(line), "\n\x00") {
		return "", text.errorAt(0, ErrSyntax, "is not one line of text", "remove everything else")
	}
	return line, nil
}

// ReadToken is ReadLine without white space around the line.
func ReadToken(path string) (string, error) {
	line, err := ReadLine(path)
	return strings.TrimSpace(line), err
}

// ReadCA returns the certificates of a PEM file, as a pool and as text.
func ReadCA(path string) (*x509.CertPool, []byte, error) {
	text, err := Credential.Read(path)
	if err != nil {
		return nil, nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text.Data) {
		return nil, nil, text.errorAt(0, ErrSyntax, "contains no PEM certificate", "specify a PEM file with the CA certificates")
	}
	return pool, text.Data, nil
}

// ReadExtraCA returns the system's CAs with those of a PEM file.
func ReadExtraCA(path string) (*x509.CertPool, error) {
	pool, pem, err := ReadCA(path)
	if system, errSystem := x509.SystemCertPool(); err == nil && errSystem == nil && system.AppendCertsFromPEM(pem) {
		return system, nil
	}
	return pool, err
}

// ReadKeyPair returns a certificate with its key.
func ReadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	if certFile == "" || keyFile == "" {
		return tls.Certificate{}, errors.New("a certificate needs its key: specify both files")
	}
	cert, err := Credential.Read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := Credential.Read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(cert.Data, key.Data)
	if err != nil {
		return pair, fmt.Errorf("%s and %s: %w; both must be PEM and belong together", certFile, keyFile, err)
	}
	return pair, nil
}
