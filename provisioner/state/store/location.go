package store

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"time"
)

// Options say how to open a state. All fields except ReadOnly and Log are for etcd.
type Options struct {
	// Controller is the name of this controller for others. "" means host/pid.
	Controller string
	// ReadOnly opens the state for reading, without a session and without rights.
	ReadOnly bool
	// TTL is how long this controller may be silent before it counts as dead, in whole seconds. The
	// minimum is 2, and 0 means 5 seconds.
	TTL time.Duration
	// Timeout limits each request to etcd. 0 means 5 seconds.
	Timeout time.Duration
	// CAFile, CertFile and KeyFile are PEM files for TLS: the authority that signed etcd's
	// certificate, and our client certificate. If any of them is set, TLS is used.
	CAFile, CertFile, KeyFile string
	// Username and Password are for etcd. They are never shown (I9).
	Username, Password string
	// Log receives the events of the session, and warnings about a file. nil discards them.
	Log *slog.Logger
}

// The command line reads Options.Username and Options.Password from these variables.
const (
	EnvUsername = "PROVISION_ETCD_USERNAME"
	EnvPassword = "PROVISION_ETCD_PASSWORD"
)

func (o Options) withDefaults() Options {
	if o.Controller == "" {
		host, err := os.Hostname()
		if err != nil {
			host = "unknown host"
		}
		o.Controller = host + "/" + strconv.Itoa(os.Getpid())
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	o.TTL = max(cmp.Or(o.TTL, 5*time.Second), 2*time.Second)
	o.Timeout = cmp.Or(o.Timeout, 5*time.Second)
	return o
}

const (
	schemeEtcd    = "etcd://"
	schemeEtcdTLS = "etcd+tls://"
	defaultPrefix = "provision"
)

// IsEtcd reports whether a location is in etcd, and not a path.
func IsEtcd(location string) bool {
	return strings.HasPrefix(location, schemeEtcd) || strings.HasPrefix(location, schemeEtcdTLS)
}

// place is the location of a state in etcd.
type place struct {
	hosts  []string // host:port
	prefix string   // without slashes at its ends
	tls    bool
}

func (p place) String() string {
	scheme := schemeEtcd
	if p.tls {
		scheme = schemeEtcdTLS
	}
	return scheme + strings.Join(p.hosts, ",") + "/" + p.prefix
}

// parseLocation parses etcd://host:port,host:port[/prefix]. Its errors do not quote text that may
// be a password.
func parseLocation(location string) (place, error) {
	p := place{tls: strings.HasPrefix(location, schemeEtcdTLS)}
	rest := strings.TrimPrefix(strings.TrimPrefix(location, schemeEtcdTLS), schemeEtcd)
	if strings.ContainsAny(rest, "@?#") {
		return p, fmt.Errorf("the state location contains credentials or options: use etcd://host:port,host:port/prefix, and set the credentials with %s and %s", EnvUsername, EnvPassword)
	}
	hosts, prefix, _ := strings.Cut(rest, "/")
	p.prefix = cmp.Or(strings.Trim(prefix, "/"), defaultPrefix)
	for host := range strings.SplitSeq(hosts, ",") {
		if err := checkHost(host); err != nil {
			return p, fmt.Errorf("the state location %s: %w; use etcd://host:port,host:port/prefix", location, err)
		}
		p.hosts = append(p.hosts, host)
	}
	if strings.ContainsFunc(p.prefix, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return p, errors.New("the state location has a control character in its prefix: use etcd://host:port,host:port/prefix")
	}
	return p, nil
}

func checkHost(hostPort string) error {
	host, port, err := net.SplitHostPort(hostPort)
	if err != nil {
		return err
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 || host == "" {
		return fmt.Errorf("%q is not a valid host:port", hostPort)
	}
	return nil
}
