package cluster_test

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/provisioner/clock"
)

// probeTimeout is long, so that a busy host does not look like an outage.
const probeTimeout = 3 * time.Second

// sample calls look four times a second until stop is called or the test ends.
func sample(t testing.TB, look func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for clock.Sleep(ctx, 250*time.Millisecond) == nil {
			look(ctx)
		}
	})
	t.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
	}
}

// probeAPI reads an object through the cluster's endpoint again and again. outage ends that, and
// returns the time from each failed read to the next that began and succeeded.
func probeAPI(t testing.TB, l *taloslab.Lab, c *taloslab.Cluster) (outage func() time.Duration) {
	client := l.Kubernetes(c.Kubeconfig)
	var total time.Duration
	var failed time.Time
	stop := sample(t, func(ctx context.Context) {
		now := time.Now()
		if !failed.IsZero() {
			total += now.Sub(failed)
		}
		failed = time.Time{}
		if client.Get().Resource("namespaces").Name("default").Timeout(probeTimeout).MaxRetries(0).Do(ctx).Error() != nil {
			failed = now
		}
	})
	return func() time.Duration {
		stop()
		return total.Round(100 * time.Millisecond)
	}
}

// apiServersUp counts the control planes that accept connections at the API server's port.
func apiServersUp(ctx context.Context, c *taloslab.Cluster) (up int) {
	for _, n := range c.Nodes[:c.ControlPlanes] {
		if conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", netip.AddrPortFrom(n.Address, 6443).String()); err == nil {
			_ = conn.Close()
			up++
		}
	}
	return up
}
