package store

import (
	"crypto/tls"
	"fmt"

	"github.com/talos-provision/provision/internal/input"
)

// tlsConfig returns nil for a connection without TLS.
func tlsConfig(at place, o Options) (*tls.Config, error) {
	if !at.tls && o.CAFile == "" && o.CertFile == "" && o.KeyFile == "" {
		return nil, nil //nolint:nilnil // TLS was not requested
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if o.CAFile != "" {
		var err error
		if config.RootCAs, _, err = input.ReadCA(o.CAFile); err != nil {
			return nil, fmt.Errorf("read the etcd CA: %w", err)
		}
	}
	if o.CertFile != "" || o.KeyFile != "" {
		pair, err := input.ReadKeyPair(o.CertFile, o.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("read the certificate and the key for etcd: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}
