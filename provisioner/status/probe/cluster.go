package probe

import (
	"context"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/cluster/sweep"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// cluster is the nodes of a cluster in this site.
type cluster struct {
	sweep.Cluster

	// nodes are in the order of Members.
	nodes   []*node
	ledger  ledger // nil until it is loaded
	unsaved bool   // the state has an older ledger
	sawEtcd bool
	// partial means that it also has nodes in other sites.
	partial bool
	verdict verdict.Verdict

	// listed is the number of Nodes in the last list that succeeded, and hasShrunk means that this sweep has found fewer.
	listed    int
	hasShrunk bool
	// storageRead is when its storage was last read.
	storageRead time.Time
}

// observe sweeps the cluster. It seldom asks a node that is no member, and does not ask twice for one that is known to be down.
func (c *cluster) observe(ctx context.Context, interval time.Duration, preview func(context.Context, *node, verdict.Node)) {
	nodeOf := make(map[*sweep.Member]*node, len(c.nodes))
	for _, n := range c.nodes {
		nodeOf[&n.Member] = n
	}

	began := time.Now()

	c.Sweep(ctx, sweep.Options{
		IsDue: func(m *sweep.Member) bool { return nodeOf[m].member() || time.Since(m.Asked) >= seldom*interval },
		IsMissed: func(m *sweep.Member) bool {
			n := nodeOf[m]
			n.noteDiscovery()

			return n.member() && !n.InJob && n.health.Status != lifecycle.Down
		},
		Pause:    min(retryPause, interval),
		OnAnswer: func(ctx context.Context, m *sweep.Member, seen verdict.Node) { preview(ctx, nodeOf[m], seen) },
	})

	c.hasShrunk = c.Listed && len(c.Nodes) < c.listed
	if c.Listed {
		c.listed = len(c.Nodes)
	}

	for _, n := range c.nodes {
		n.noteDiscovery()

		if n.Answers() {
			n.silentSince = time.Time{}
		} else if n.silentSince.IsZero() && !n.Asked.IsZero() {
			n.silentSince = began
		}
	}
}

// noteDiscovery is for a silent node that neither the state nor Kubernetes knows. An installation refuses a machine that is
// on Talos' list, so it must not be called uninstalled. Discovery forgets it after half an hour, and we do not.
func (n *node) noteDiscovery() {
	if n.cluster.Listed {
		n.discovered = false
	} else if n.silent() && !n.member() && !n.InJob {
		n.discovered = observation.IsListed(n.cluster.Discovered, n.Name, n.IP)
	}
}

// readWorkloads reads the storage only at an interval, because its operators have an object for each volume. A job degrades
// it on purpose.
func (c *cluster) readWorkloads(ctx context.Context, storageInterval time.Duration, onRequest bool) {
	c.ReadPods(ctx)

	switch {
	case slices.ContainsFunc(c.nodes, func(n *node) bool { return n.InJob }):
		c.StorageFaults, c.storageRead = "", time.Time{}
	case onRequest, c.StorageFaults != "", time.Since(c.storageRead) >= storageInterval:
		c.ReadStorage(ctx)
		c.storageRead = time.Now()
	}
}
