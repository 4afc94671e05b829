package talos

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/internal/memo"
)

// peer is what a TLS handshake shows about a server.
type peer struct {
	// remote is the address of the connection, with its name resolved.
	remote string
	// wantsClientCertificate means that the server requested a certificate.
	wantsClientCertificate bool
	// isOffered means that it is a node of the cluster of an Offer, and has got the certificate.
	isOffered   bool
	commonName  string
	fingerprint string
}

// maintenance reports whether the server is a Talos that waits for its config. In every version,
// the request for a client certificate and the name of the server show this. The errors of a gRPC
// client are not reliable, because they depend on timing.
func (p peer) maintenance() bool {
	return !p.wantsClientCertificate && p.commonName == constants.MaintenanceServiceCommonName
}

// connect opens a TCP connection. patience limits this unless it is 0. The kernel notices within
// seconds if the machine has gone. talosctl uses gRPC pings for this, but a server may take them as
// abuse.
func connect(ctx context.Context, address string, patience time.Duration) (net.Conn, error) {
	dialer := net.Dialer{Timeout: patience, KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3,
	}}
	conn, err := memo.Dial(ctx, address, func() (net.Conn, error) { return dialer.DialContext(ctx, "tcp", address) })
	if err != nil {
		return nil, dialError(address, err)
	}
	return conn, nil
}

// handshake makes the same TLS handshake as Talos (TLS 1.3, ALPN h2), without a client certificate
// unless there is an Offer. patience limits the wait for the connection. The caller closes the connection.
func handshake(ctx context.Context, address string, patience time.Duration) (*tls.Conn, peer, error) {
	conn, err := connect(ctx, address, patience)
	if err != nil {
		return nil, peer{}, err
	}
	seen := peer{remote: conn.RemoteAddr().String()}
	var offered *tls.Certificate
	client := tls.Client(conn, &tls.Config{
		// There is nothing to verify, because a node in maintenance mode has its own authority.
		InsecureSkipVerify: true,
		MinVersion:         tls.VersionTLS13,
		NextProtos:         []string{"h2"},
		VerifyConnection: func(state tls.ConnectionState) error {
			host, _, _ := net.SplitHostPort(address)
			offered = offerOf(ctx).certificateFor(host, state.PeerCertificates)
			return nil
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			seen.wantsClientCertificate, seen.isOffered = true, offered != nil
			return cmp.Or(offered, &tls.Certificate{}), nil
		},
	})
	if err := client.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, peer{}, handshakeError(address, err)
	}
	leaf := client.ConnectionState().PeerCertificates[0]
	seen.commonName, seen.fingerprint = leaf.Subject.CommonName, x509.SPKIFingerprint(leaf).String()
	return client, seen, nil
}

// dialError explains a failed connection to a machine that is being installed.
func dialError(address string, err error) error {
	host, port, splitErr := net.SplitHostPort(address)
	if splitErr != nil {
		host, port = address, ""
	}
	var dns *net.DNSError
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("%s: port %s refused: no Talos API runs there: %w", host, port, err)
	case errors.As(err, &dns):
		return fmt.Errorf("looking up %s: the name does not resolve, use the node's IP address: %w", host, err)
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("probing %s: %w", address, err)
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded), isTimeout(err):
		return fmt.Errorf("%s: port %s does not respond: the machine is powered off or in firmware, has another address, or a firewall drops the packets: %w", host, port, err)
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return fmt.Errorf("%s: unreachable: the machine is powered off or in firmware, or this host has no route to it: %w", host, err)
	default:
		return fmt.Errorf("connecting to %s; check the network between this host and the node: %w", address, err)
	}
}

// handshakeError explains a server that accepts connections, but does not finish the handshake.
func handshakeError(address string, err error) error {
	var notTLS tls.RecordHeaderError
	switch {
	case errors.As(err, &notTLS):
		return fmt.Errorf("%s does not speak TLS: this is not Talos; check what is using the node's address: %w", address, err)
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("probing %s: %w", address, err)
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded), isTimeout(err):
		return fmt.Errorf("%s accepts connections but does not respond: the node is hung or shutting down, or this is not Talos: %w", address, err)
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return fmt.Errorf("%s closed the connection during the TLS handshake: the node is booting or shutting down, or a load balancer is in front of it: %w", address, err)
	default:
		return fmt.Errorf("TLS handshake with %s failed: this is not Talos; check what is using the node's address: %w", address, err)
	}
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}

// notTalosError is for a server that is neither a node in maintenance mode nor one that requires a
// client certificate.
func notTalosError(seen peer) error {
	return fmt.Errorf("%s identifies as %q and does not request a client certificate: this is not Talos; check what is using the node's address",
		seen.remote, seen.commonName)
}
