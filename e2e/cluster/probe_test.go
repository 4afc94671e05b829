package cluster_test

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/client"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/internal/clock"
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

// apiReads is what probeAPI has seen.
type apiReads struct {
	count    int
	failures []error
	// outage is the time from each failed read to the next that began and succeeded.
	outage time.Duration
}

// probeAPI reads an object through the cluster's endpoint again and again, until stop is called.
func probeAPI(t testing.TB, l *taloslab.Lab, c *taloslab.Cluster) (stop func() apiReads) {
	api := l.Kubernetes(c.Kubeconfig)
	var reads apiReads
	var failed time.Time
	stopSampling := sample(t, func(ctx context.Context) {
		now := time.Now()
		if !failed.IsZero() {
			reads.outage += now.Sub(failed)
		}
		failed = time.Time{}

		err := api.Get().Resource("namespaces").Name("default").Timeout(probeTimeout).MaxRetries(0).Do(ctx).Error()
		if ctx.Err() != nil {
			return
		}

		reads.count++
		if err != nil {
			failed = now
			reads.failures = append(reads.failures, fmt.Errorf("%s: %w", now.Format(time.TimeOnly), err))
		}
	})
	return func() apiReads {
		stopSampling()
		reads.outage = reads.outage.Round(100 * time.Millisecond)
		return reads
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

// connect returns a client of a node's own Talos API, which lasts until the end of the test.
func connect(t *testing.T, c *taloslab.Cluster, n *taloslab.Node) *client.Client {
	t.Helper()
	talos, err := client.New(t.Context(), client.WithConfigFromFile(c.Talosconfig), client.WithEndpoints(n.Address.String()))
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { _ = talos.Close() })
	return talos
}
