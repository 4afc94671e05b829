package dhcp

import (
	"context"
	"log/slog"
	"math"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/net/ipv4"
	"k8s.io/apimachinery/pkg/util/wait"
)

// port is one UDP socket. It is opened again after its interface was gone.
type port struct {
	address string
	device  string // empty means all interfaces
	boot    bool   // this is the ProxyDHCP port

	mu    sync.Mutex
	conn  *ipv4.PacketConn // nil after close, and while it is reopened
	bound netip.AddrPort   // when it was first opened
}

func (p *port) open(ctx context.Context) error {
	conn, bound, err := openSocket(ctx, p.address, p.device)
	if err != nil {
		return err
	}
	p.conn, p.bound = conn, bound
	return nil
}

func (p *port) close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conn == nil {
		return nil
	}
	conn := p.conn
	p.conn = nil
	return conn.Close()
}

func (p *port) socket() *ipv4.PacketConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.conn
}

// interrupt wakes the reader.
func (p *port) interrupt() {
	if conn := p.socket(); conn != nil {
		_ = conn.SetReadDeadline(time.Unix(1, 0))
	}
}

const (
	firstRetry = 100 * time.Millisecond
	lastRetry  = 5 * time.Second
)

// reopen replaces the socket. It returns false if ctx ended.
func (p *port) reopen(ctx context.Context, log *slog.Logger) bool {
	_ = p.close()
	pauses := wait.Backoff{Duration: firstRetry, Factor: 2, Steps: math.MaxInt, Cap: lastRetry}
	for {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(pauses.Step()):
		}
		conn, _, err := openSocket(ctx, p.bound.String(), p.device)
		if err != nil {
			log.Warn("the DHCP socket could not be reopened yet", "error", err, "again", pauses.Duration)
			continue
		}
		p.mu.Lock()
		p.conn = conn
		p.mu.Unlock()
		log.Info("the DHCP socket was reopened", "address", p.bound, "interface", p.device)
		return ctx.Err() == nil
	}
}

// watch interrupts the reader when the interface was replaced by a new one with the same name. The
// old socket would receive nothing, and report no error.
func (p *port) watch(ctx context.Context) {
	if p.device == "" {
		return
	}
	index := interfaceIndex(p.device)
	everySecond(ctx, func() {
		if now := interfaceIndex(p.device); now != 0 && now != index {
			index = now
			p.interrupt()
		}
	})
}
