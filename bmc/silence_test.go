package bmc

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
)

// lossyNetwork drops all packets once it is cut: nothing that is written arrives, and no connection is made or refused.
type lossyNetwork struct {
	cut  atomic.Bool
	ends <-chan struct{}
}

func (n *lossyNetwork) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if n.cut.Load() {
		<-n.ends
		return nil, net.ErrClosed
	}

	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}

	return lossyConn{conn, n}, nil
}

type lossyConn struct {
	net.Conn
	network *lossyNetwork
}

func (c lossyConn) Write(data []byte) (int, error) {
	if c.network.cut.Load() {
		return len(data), nil
	}

	return c.Conn.Write(data)
}

func TestI14ABMCThatIsCutOffIsNotSaidToAcceptConnections(t *testing.T) {
	t.Parallel()
	cfg := configFor(t, start(t, hardware(redfishtest.Generic())))
	cfg.Timeouts.Request = 2 * time.Second
	network := &lossyNetwork{ends: t.Context().Done()}
	pool := Pool{DialContext: network.dial}

	c, err := pool.Dial(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}

	network.cut.Store(true)
	for _, connection := range []string{"the open connection", "a new connection"} {
		_, err := c.PowerState(t.Context())
		if !errors.Is(err, ErrUnreachable) || errors.Is(err, errSilent) {
			t.Errorf("on %s, the error is %v", connection, err)
		}
	}

	network.cut.Store(false)
	if err := c.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestABMCThatHangsOnANewConnectionIsSaidToAcceptConnections(t *testing.T) {
	t.Parallel()
	for name, scheme := range map[string]string{"in TLS": "https://", "in HTTP": "http://"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mute := listen(t) // the kernel accepts its connections

			cfg := Config{Address: scheme + mute.Addr().String(), Insecure: true, Timeouts: quick()}
			cfg.Timeouts.Request = 2 * time.Second

			if _, err := new(Pool).Reach(t.Context(), cfg); !errors.Is(err, errSilent) {
				t.Errorf("the error is %v", err)
			}
		})
	}
}
