package talos

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/internal/memo"
)

// defaultTimeout is generous for a LAN, where a handshake and a few small calls take milliseconds.
const defaultTimeout = 5 * time.Second

// Prober examines addresses without a client certificate. The zero value is ready to use, and safe
// for concurrent use.
type Prober struct {
	// Port is the port of the Talos API. 0 means 50000.
	Port int
	// Timeout limits a whole probe. 0 means 5 s.
	Timeout time.Duration
}

// Probe examines host, an IP address or a name, once. It uses a new connection and closes it,
// because an open connection hangs for minutes after a kexec (siderolabs/talos#14242). Only a
// memo.Share keeps it, after an Offer. It never takes longer than Timeout.
func (p Prober) Probe(ctx context.Context, host string) Observation {
	ctx, cancel := context.WithTimeout(ctx, p.timeout())
	defer cancel()
	o, _ := memo.Ask(ctx, host, question{call: "probe", port: p.Port}, func() (Observation, error) {
		o := p.probe(ctx, host)
		return o, o.Err
	})
	return o
}

func (p Prober) probe(ctx context.Context, host string) Observation {
	o, session := p.open(ctx, host)
	if session == nil {
		return o
	}
	defer session.Close()
	if o.Up() {
		// Over this connection, the disks are those of the machine that Facts describe (I14). A node
		// is up without them too.
		o.Disks, _ = readDisks(ctx, session, host)
		o.Volumes, _ = readVolumes(ctx, session, host)
	}
	return o
}

// open examines host. If it is a node in maintenance mode, it also returns the session that was
// used. Otherwise the session is nil.
func (p Prober) open(ctx context.Context, host string) (Observation, *session) {
	o := Observation{Host: host}
	conn, seen, err := handshake(ctx, addressOf(host, p.Port), p.timeout())
	if err != nil {
		o.Err = err
		return o, nil
	}
	o.CertCN, o.Fingerprint = seen.commonName, seen.fingerprint
	switch {
	case seen.isOffered:
		offerOf(ctx).handOver(ctx, host, p.Port, conn)
		o.State = Configured
		return o, nil
	case seen.wantsClientCertificate:
		_ = conn.Close()
		o.State = Configured
		return o, nil
	case !seen.maintenance():
		_ = conn.Close()
		o.Err = notTalosError(seen)
		return o, nil
	}
	o.State = Maintenance
	s, err := newSession(conn, conn.ConnectionState())
	if err != nil {
		o.Err = fmt.Errorf("opening a Talos client for %s: %w", host, err)
		return o, nil
	}
	o.Err = read(ctx, s, &o)
	return o, s
}

// openMaintenance is open for calls that only a node in maintenance mode answers. The error begins
// with what the caller wants to do.
func (p Prober) openMaintenance(ctx context.Context, host, what string) (Observation, *session, error) {
	o, session := p.open(ctx, host)
	switch {
	case o.State == Configured:
		return o, nil, fmt.Errorf("%s: %s already has a machine config and requires a client certificate: %w", what, host, ErrNotInMaintenance)
	case session == nil:
		return o, nil, fmt.Errorf("%s: %w", what, o.Err)
	}
	return o, session, nil
}

func (p Prober) timeout() time.Duration {
	if p.Timeout <= 0 {
		return defaultTimeout
	}
	return p.Timeout
}

// addressOf returns the address of host's Talos API. Port 0 means the default.
func addressOf(host string, port int) string {
	if port == 0 {
		port = constants.ApidPort
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}
