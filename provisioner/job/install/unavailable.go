package install

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/guard"
)

// away has the working nodes that a run takes away.
type away struct {
	// door lets one node at a time look for a place.
	door chan struct{}

	mu    sync.Mutex
	nodes []*node
	// lost are the names of those that did not come back. They keep their places.
	lost []string
}

// take gives a node one of limit places. Otherwise it returns the names of those that have them, and whether any of them
// may still come back.
func (a *away) take(n *node, limit int) (others []string, hope bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if slices.Contains(a.nodes, n) {
		return nil, true
	}
	if len(a.nodes)+len(a.lost) < limit {
		a.nodes = append(a.nodes, n)
		return nil, true
	}
	others = slices.Clone(a.lost)
	for _, other := range a.nodes {
		others = append(others, other.Name)
	}
	return others, len(a.lost) < limit
}

func (a *away) leave(n *node, lost bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := slices.Index(a.nodes, n); i >= 0 {
		a.nodes = slices.Delete(a.nodes, i, i+1)
		switch {
		case api.Cause(n.snapshot().Cause) == api.CauseWorkloads:
			a.lost = append(a.lost, "a workload of "+n.Name)
		case lost:
			a.lost = append(a.lost, n.Name)
		}
	}
}

// othersThan reports whether the run has switched off another node that may still come back.
func (a *away) othersThan(n *node) bool {
	return a.has(func(other *node) bool { return other != n && touched(other.snapshot()) })
}

func (a *away) has(matches func(*node) bool) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(a.nodes, matches)
}

// countsAsAway is false for a control plane whose data may be lost: a new etcd begins only when all of them are wiped.
func (n *node) countsAsAway() bool { return !n.controlPlane || !n.run.AcceptDataLoss }

// awaitPlace waits until fewer working nodes are away than maxUnavailable allows.
func (sg *serviceGuards) awaitPlace(ctx context.Context) error {
	n := sg.node

	if !sg.awaitsGuards() || !n.countsAsAway() {
		return nil
	}
	if placed, err := sg.tryPlace(ctx); placed || err != nil {
		return err
	}
	if err := n.tell("waiting until another node is back, because of maxUnavailable"); err != nil {
		return err
	}
	select {
	case n.run.away.door <- struct{}{}:
		defer func() { <-n.run.away.door }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for {
		if placed, err := sg.tryPlace(ctx); placed || err != nil {
			return err
		}
		if err := clock.Sleep(ctx, n.env.opts.PollInterval); err != nil {
			return err
		}
	}
}

func (sg *serviceGuards) tryPlace(ctx context.Context) (placed bool, err error) {
	n := sg.node

	if err := n.mayPower(ctx); err != nil {
		return false, err
	}
	g, err := n.env.guardsOf(ctx, n.run.Run)
	if err != nil {
		return false, err
	}
	others, hope := n.run.away.take(n, countAtOnce(g, n.run.observer, n.Cluster))
	if !hope {
		return false, &Failure{
			Cause: api.CauseGuard, Hold: true, Hint: "repair that node, and then pass this one to --reinstall again",
			Err: fmt.Errorf("%s did not come back, and maxUnavailable is %s", strings.Join(others, ", "), g.MaxUnavailable),
		}
	}
	return others == nil, nil
}

// countAtOnce returns how many working nodes may be away together. It only counts the workers for a share.
func countAtOnce(g guard.Reinstall, observer *observation.Observer, cluster string) int {
	if g.MaxUnavailable.Percent > 0 {
		return g.MaxUnavailable.Of(observer.Workers(cluster))
	}

	return g.MaxUnavailable.Of(0)
}
