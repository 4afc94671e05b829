package daemon

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/status/probe"
)

// ownSweeps has the sweeps that the daemon of a command has made on request. Each is of one cluster.
type ownSweeps struct {
	// previews has the health of the nodes that have answered a sweep which is under way, by their IDs.
	previews sync.Map

	mu        sync.Mutex
	byCluster map[string]*sweep
}

// nodesPerTimeout is the number of nodes for which a sweep gets another probeTimeout.
const nodesPerTimeout = 500

// sweepCluster collects the facts of a serving daemon once, for a command. It writes nothing.
func (pr *prober) sweepCluster(ctx context.Context, l *leading, cluster string) error {
	g := pr.inventory.newestGeneration()
	defer g.Pin()()

	nodes := nodesIn(g, cluster)

	p := pr.newProber()
	p.Preview = func(id string, h api.NodeHealth) { l.ownSweeps.previews.Store(id, h) }
	p.Publish = func(health map[string]api.NodeHealth, clusters []api.ClusterHealth) {
		pr.keepSweep(l, cluster, &sweep{health: health, clusters: clusters, at: time.Now()})
	}
	p.Follow(nodes, func() probe.Sources { return pr.host.ProbeSources(g) })

	defer func() {
		for _, n := range nodes {
			l.ownSweeps.previews.Delete(n.ID())
		}
	}()

	ctx, cancel := context.WithTimeout(ctx, probeTimeout*time.Duration(1+len(nodes)/nodesPerTimeout))
	defer p.Wait()
	defer cancel() // a slow BMC's answer would only serve a next sweep

	return p.SweepOnRequest(ctx, DefaultProbeInterval)
}

// keepSweep publishes the sweep of a cluster together with the current ones of the others.
func (pr *prober) keepSweep(l *leading, cluster string, newest *sweep) {
	own := &l.ownSweeps

	own.mu.Lock()
	defer own.mu.Unlock()

	if own.byCluster == nil {
		own.byCluster = map[string]*sweep{}
	}

	own.byCluster[cluster] = newest
	all := &sweep{health: map[string]api.NodeHealth{}, at: newest.at}

	for _, name := range slices.Sorted(maps.Keys(own.byCluster)) {
		if one := own.byCluster[name]; !pr.isStale(one, pr.settings.get()) {
			maps.Copy(all.health, one.health)
			all.clusters = append(all.clusters, one.clusters...)
		}
	}

	l.swept.Store(all)
	l.sweptOnce.Store(true)
}

// orPreview replaces the health of a node that no current sweep has judged. l may be nil.
func (l *leading) orPreview(id string, h api.NodeHealth) api.NodeHealth {
	if l == nil || h.Reason != api.ReasonNotProbed && h.Reason != reasonStale {
		return h
	}

	stored, _ := l.ownSweeps.previews.Load(id)
	if preview, found := stored.(api.NodeHealth); found {
		return preview
	}

	return h
}
