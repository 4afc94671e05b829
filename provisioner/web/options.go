package web

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/talos-provision/provision/provisioner/api/transport"
)

// Options say where the API is served and who may use it. Socket, Listen or both are required.
type Options struct {
	// Socket is the path of the unix socket, with at most 107 bytes.
	Socket string
	// Listen is the host:port for TCP. Unless it is on loopback, it needs TLS (CertFile, KeyFile),
	// and TokenFile or ClientCAFile.
	Listen string
	// ListenOptional serves only the socket, and logs a warning, if Listen cannot be opened. It
	// needs Socket.
	ListenOptional bool
	// TokenFile contains the token that may do everything, and ReadTokenFile the one that is
	// read-only. A token has 16 to 4096 bytes without spaces.
	TokenFile, ReadTokenFile string
	// CertFile and KeyFile are the server's certificate. With them, TCP is only served with TLS.
	CertFile, KeyFile string
	// ClientCAFile contains the authorities whose client certificates are accepted.
	ClientCAFile string
	// Admins and Readers say what client certificates may do: everything, or only read. An entry is
	// a common name, or OU= and an organizational unit. A certificate in both lists is read-only. A
	// certificate in neither list may do everything if Admins is empty, and nothing otherwise.
	Admins, Readers []string
	// InsecureLoopback lets everybody on this host do everything over TCP, without a token.
	InsecureLoopback bool
	// Hosts are further names of the API on loopback, such as the name of a proxy on this host.
	Hosts []string
	// Version is that of the program. A newer client names it when it refuses this daemon.
	Version string
	// Metrics is served at /metrics to callers who may read the API. It may be nil.
	Metrics http.Handler
	// Dashboard serves every path except /api/, /metrics, /healthz, /readyz and /debug/. It may be
	// nil.
	//
	// It gets GET, HEAD and POST, but not POST /login and POST /logout, which the server answers
	// itself. Unknown callers only get /login and /static/, and are sent to /login from elsewhere.
	// Caller, MayAct, SignedIn and LoginError read the context of the request, which ends when the
	// caller's credentials are revoked. The server has already set the security headers and
	// Cache-Control, which the dashboard may change for /static/. Every write has its own
	// StreamTimeout, so that a stream needs no deadlines.
	Dashboard http.Handler
	// Log gets the audit lines and errors. It may be nil.
	Log *slog.Logger

	// RequestTimeout is the time limit of a call. The default is 30 seconds.
	RequestTimeout time.Duration
	// PlanTimeout is the time limit of a call that asks every BMC. The default is 15 minutes.
	PlanTimeout time.Duration
	// StreamTimeout is how long the reader of a stream or a backup may read nothing. The default is
	// 10 seconds.
	StreamTimeout time.Duration
	// Heartbeat is how often a stream without events sends a sign of life. The default is 15
	// seconds.
	Heartbeat time.Duration
	// MaxStreams is how many streams may be open at once. The default is 64.
	MaxStreams int
	// SessionLife is the maximum duration of a login to the dashboard. The default is 12 hours.
	SessionLife time.Duration
	// SessionIdle is how long a login lasts without a request. The default is 2 hours. A live page
	// counts as a request.
	SessionIdle time.Duration
	// Grace is how long calls may take to finish when the server stops. The default is 10 seconds.
	Grace time.Duration
}

func (o Options) withDefaults() Options {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	o.RequestTimeout = cmp.Or(o.RequestTimeout, 30*time.Second)
	o.PlanTimeout = cmp.Or(o.PlanTimeout, 15*time.Minute)
	o.StreamTimeout = cmp.Or(o.StreamTimeout, 10*time.Second)
	o.Heartbeat = cmp.Or(o.Heartbeat, 15*time.Second)
	o.MaxStreams = cmp.Or(o.MaxStreams, maxStreams)
	o.SessionLife = cmp.Or(o.SessionLife, 12*time.Hour)
	o.SessionIdle = cmp.Or(o.SessionIdle, 2*time.Hour)
	o.Grace = cmp.Or(o.Grace, 10*time.Second)
	return o
}

// check returns an error for options that would let everybody in, or nobody.
func (o Options) check() error {
	switch {
	case o.Socket == "" && o.Listen == "":
		return errors.New("there is neither a socket nor an address: specify one of them")
	case (o.CertFile == "") != (o.KeyFile == ""):
		return errors.New("a certificate and its key go together: specify both or neither")
	case o.ClientCAFile != "" && o.CertFile == "":
		return errors.New("client certificates need TLS: specify the server's certificate and key too")
	case o.ReadTokenFile != "" && o.ReadTokenFile == o.TokenFile:
		return fmt.Errorf("the file %s cannot contain both the token and the read-only token: specify another file", o.TokenFile)
	case o.Listen == "":
		return nil
	}
	loopback, err := isLoopback(o.Listen)
	if err != nil {
		return err
	}
	switch {
	case loopback:
		return nil
	case o.InsecureLoopback:
		return fmt.Errorf("%s is not on loopback, but the API needs tokens elsewhere: listen on 127.0.0.1, or use tokens", o.Listen)
	case o.CertFile == "":
		return fmt.Errorf("%s is not on loopback and needs TLS: specify a certificate and its key, or listen on 127.0.0.1", o.Listen)
	case o.TokenFile == "" && o.ClientCAFile == "":
		return fmt.Errorf("%s is not on loopback: specify a token file, or a client CA, or listen on 127.0.0.1", o.Listen)
	}
	return nil
}

// isLoopback returns whether only this host can connect to a host:port.
func isLoopback(address string) (bool, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false, fmt.Errorf("the address %q: %w; use host:port, such as 127.0.0.1:9090", address, err)
	}
	return transport.IsLoopbackHost(host), nil
}
