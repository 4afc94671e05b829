package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/api/transport"
)

// Endpoint is the address of a daemon, with the credentials of the client. Either Socket or URL is
// required.
type Endpoint struct {
	// Socket is the path of the daemon's unix socket.
	Socket string
	// URL is https://host:port, or http://host:port on loopback.
	URL string
	// TokenFile contains the token. It is only used with URL, like the files below.
	TokenFile string
	// CAFile contains the authorities of the daemon's certificate. Without it, those of this host
	// are used.
	CAFile string
	// CertFile and KeyFile are the client certificate.
	CertFile, KeyFile string
}

// dialTimeout is the time limit for connecting, and again for the TLS handshake.
const dialTimeout = 5 * time.Second

func (e Endpoint) check() error {
	switch {
	case (e.Socket == "") == (e.URL == ""):
		return errors.New("specify either the daemon's socket or its URL, not both")
	case (e.CertFile == "") != (e.KeyFile == ""):
		return errors.New("a client certificate and its key go together: specify both or neither")
	case e.Socket != "":
		return transport.CheckSocketPath(e.Socket)
	}
	u, err := url.Parse(e.URL)
	switch {
	case err != nil || u.Host == "":
		return errors.New("the daemon's URL is invalid: use https://host:port") // the URL is left out, as it may contain a password
	case u.User != nil:
		return errors.New("the daemon's URL contains credentials: specify a token file instead")
	case u.Path != "" && u.Path != "/" || u.RawQuery != "" || u.Fragment != "":
		return fmt.Errorf("the daemon's URL %s contains more than host and port: remove the rest", e.URL)
	case u.Scheme != "https" && u.Scheme != "http":
		return fmt.Errorf("the daemon's URL %s is neither https nor http: use https://host:port", e.URL)
	case u.Scheme == "http" && !transport.IsLoopbackHost(u.Hostname()):
		return fmt.Errorf("the daemon's URL %s is not encrypted: use https, or the address 127.0.0.1", e.URL)
	}
	return nil
}

// transport checks the endpoint and reads its files. It never uses a proxy, which could read the
// token.
func (e Endpoint) transport() (*http.Transport, error) {
	if err := e.check(); err != nil {
		return nil, err
	}
	dialer := &net.Dialer{Timeout: dialTimeout}
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	t := &http.Transport{
		DialContext: dialer.DialContext, Protocols: protocols, TLSHandshakeTimeout: dialTimeout, MaxIdleConnsPerHost: 2,
		IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: 64 << 10,
	}
	if e.Socket != "" {
		t.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return transport.DialSocket(ctx, dialer, e.Socket)
		}
		return t, nil
	}
	t.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12}
	if e.CAFile != "" {
		authorities, _, err := transport.ReadCA(e.CAFile)
		if err != nil {
			return nil, err
		}
		t.TLSClientConfig.RootCAs = authorities
	}
	if e.CertFile != "" {
		pair, err := transport.ReadKeyPair(e.CertFile, e.KeyFile)
		if err != nil {
			return nil, err
		}
		t.TLSClientConfig.Certificates = []tls.Certificate{pair}
	}
	return t, nil
}

// base returns the beginning of every URL.
func (e Endpoint) base() string {
	if e.Socket != "" {
		return "http://localhost"
	}
	return strings.TrimSuffix(e.URL, "/")
}

// String returns the address of the daemon for messages.
func (e Endpoint) String() string {
	if e.Socket != "" {
		return "the socket " + e.Socket
	}
	return e.URL
}
