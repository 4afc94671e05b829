package web_test

import (
	"context"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/web"
)

// slowComparer waits for a silent node, and then returns the comparison of the others.
type slowComparer struct {
	api.Controller
	wait time.Duration
}

func (s slowComparer) Compare(ctx context.Context, cluster string, _ api.NodeSelection) (api.Comparison, error) {
	select {
	case <-ctx.Done():
		return api.Comparison{}, ctx.Err()
	case <-time.After(s.wait):
		return api.Comparison{Cluster: cluster, Nodes: 5}, nil
	}
}

func TestASlowCallWithoutABodyOutlastsTheRequestTimeout(t *testing.T) {
	t.Parallel()
	const limit = 50 * time.Millisecond
	r := serve(t, slowComparer{newFake(), 6 * limit}, web.Options{Socket: socket(t), RequestTimeout: limit})
	got, err := clientOf(t, client.Endpoint{Socket: r.opts.Socket}).Compare(t.Context(), "prod", api.NodeSelection{})
	if err != nil || got.Nodes != 5 {
		t.Errorf("the comparison has %d nodes and ends with %v; want 5 nodes", got.Nodes, err)
	}
}
