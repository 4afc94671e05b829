package live

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/talos"
)

// oneAnswers is a cluster in which at most one node is not silent.
type oneAnswers struct {
	Talos
	host  string
	calls *atomic.Int64
}

func (o oneAnswers) Kubeconfig(ctx context.Context, host string) ([]byte, error) {
	o.calls.Add(1)
	if host != o.host {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return []byte(`{current-context: c, contexts: [{name: c, context: {cluster: c}}], clusters: [{name: c, cluster: {server: "https://127.0.0.1:1"}}]}`), nil
}

func TestSilentNodesDelayAKubernetesClientOnlyIfNoControlPlaneAnswers(t *testing.T) {
	t.Parallel()
	const timeout, nodes = 5 * time.Second, 1000
	for name, c := range map[string]struct {
		others, answering string
		took              time.Duration
		calls             int64
	}{
		"two control planes are dead": {"worker", "host-999", 0, 3},
		"the other nodes lack a role": {"", "host-999", 0, parallelKubeconfigs},
		"the cluster is down":         {"", "", timeout, parallelKubeconfigs},
	} {
		synctest.Test(t, func(t *testing.T) {
			tree := &inventory.Tree{}
			for i := range nodes {
				role := c.others
				if i >= nodes-3 {
					role = "controlplane"
				}
				tree.Nodes = append(tree.Nodes, inventory.Node{Cluster: "demo", Name: fmt.Sprint("node-", i), IP: fmt.Sprint("host-", i), Labels: map[string]string{"role": role}})
			}
			fake := oneAnswers{host: c.answering, calls: &atomic.Int64{}}
			ctx := t.Context()
			set := Clients{Talos: func(inventory.Node, func(identity.Facts) error) Talos { return fake }}
			cluster := New(Options{Simulated: &set, Name: "demo", Tree: tree, Access: func(inventory.Node) (*talos.Access, error) { return &talos.Access{}, nil }})
			began := time.Now()
			_, err := cluster.KubernetesWithin(ctx, timeout)
			if took := time.Since(began); (err == nil) != (c.answering != "") || took != c.took || fake.calls.Load() > c.calls {
				t.Errorf("%s: error %v after %v and %d calls", name, err, took, fake.calls.Load())
			}
		})
	}
}
