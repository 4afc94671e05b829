package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/web"
)

// compareInterval is the longest time between two comparisons of a cluster with its inventory. Each one
// asks every node, so it is not short.
const compareInterval = 15 * time.Minute

// cleanupInterval takes its place while a withdrawn rollout cannot be ended.
const cleanupInterval = time.Minute

// comparison is the last comparison of a cluster with its inventory.
type comparison struct {
	seen    string    // the generation, and how often the cluster had changed
	next    time.Time // when it is repeated although nothing has changed
	told    string    // what was last announced about it
	working bool      // a goroutine compares or upgrades the cluster
}

// reconcile gives each cluster that needs it one goroutine. It compares the cluster with the newest
// inventory if that is due, and then works on its requested upgrade, unless that waits.
func (d *Daemon) reconcile(l *leading) {
	_, g := d.current()
	own := d.ownClusters(g.Tree)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range slices.Concat(own, slices.Collect(maps.Keys(d.requested))) {
		if l.compared[name] == nil {
			l.compared[name] = &comparison{}
		}
		c, r, seen := l.compared[name], d.requested[name], fmt.Sprint(g.ID, " ", d.changes[name])
		if c.working || r != nil && r.working || hasActive[*rolloutOp](d, name) {
			continue
		}
		compares := slices.Contains(own, name) && len(d.activeJobs(name)) == 0 && (c.seen != seen || time.Now().After(c.next))
		if !compares && !d.isDue(r) {
			continue
		}
		if c.working = true; compares {
			c.seen, c.next = seen, time.Now().Add(compareInterval)
		}
		l.jobs.Go(func() { d.reconcileCluster(l, name, c, compares) })
	}
}

// isDue reports whether a requested upgrade should be tried now. The caller holds d.mu.
func (d *Daemon) isDue(r *requestedUpgrade) bool {
	return r != nil && !r.working && (!r.Automatic || d.settings.allows(r.Request)) && !time.Now().Before(r.backoff.until)
}

func (d *Daemon) reconcileCluster(l *leading, name string, c *comparison, compares bool) {
	defer l.wake()
	if compares {
		err := surviving(func() error { return errors.Join(d.endRemovalHooks(l, name), d.compare(l.ctx, name)) })
		if err != nil && l.ctx.Err() == nil && err.Error() != c.told {
			d.announce(name, "", lifecycle.Held, "the cluster could not be reconciled", err)
		}
		if c.told = ""; err != nil {
			c.told = err.Error()
		}
		if errors.Is(err, errCleanup) {
			d.mu.Lock()
			c.next = time.Now().Add(cleanupInterval)
			d.mu.Unlock()
		}
	}
	d.mu.Lock()
	r := d.requested[name]
	due := d.isDue(r)
	d.mu.Unlock()
	if due {
		if !r.Automatic { // its events come after what was told
			c.told = ""
		}
		if err := surviving(func() error { return d.continueUpgrade(l, r) }); err != nil && l.ctx.Err() == nil {
			d.retryLater(r, err)
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	c.working = false
}

// compare requests the next upgrade that a cluster needs, and withdraws one that it does not need any
// more. It leaves alone the upgrade of a person, and one that has begun.
func (d *Daemon) compare(ctx context.Context, name string) error {
	settings, g := d.current()
	defer g.Pin()()
	d.mu.Lock()
	old := d.requested[name]
	d.mu.Unlock()
	err := d.settleSuspensions(g, name)
	if err == nil {
		err = d.endWithdrawn(ctx, g, name)
	}
	_, candidates := d.differences(ctx, g, name)
	if err != nil || !settings.AutoUpgrade && !settings.AutoConfigure && !settings.AutoDefrag {
		return err
	}
	if old != nil {
		if request, _ := d.nextRequest(old); !old.Automatic || request.Continue {
			return nil
		}
	}
	candidates = slices.DeleteFunc(candidates, func(c candidate) bool { return !settings.allows(c.request) })
	if err := d.adoptDeclined(g, name, candidates); err != nil {
		return err
	}
	if settings.AutoDefrag { // last, and no part of the comparison, because it is no drift
		r := web.UpgradeRequest{Cluster: name, Defrag: true}
		plan, err := d.difference(ctx, g, r)
		candidates = append(candidates, candidate{r, plan, err})
	}
	return d.request(ctx, name, old, candidates)
}

// request replaces the automatic upgrade that waits by the one that the candidates call for. old may be nil.
func (d *Daemon) request(ctx context.Context, name string, old *requestedUpgrade, candidates []candidate) error {
	next, found, err := nextDifference(candidates)
	suspended := d.refuseSuspended(name)
	d.mu.Lock()
	replaced := d.requested[name] != old
	d.mu.Unlock()
	switch {
	case replaced || ctx.Err() != nil: // a person has asked for something meanwhile, or the daemon stops
		return ctx.Err()
	case found && suspended != nil && old != nil:
		return errors.Join(suspended, d.dropRequested(name))
	case found && suspended != nil:
		return suspended
	case found && (old == nil || old.Request != next):
		return d.saveRequested(&requestedUpgrade{Request: next, By: causeOf(next), Automatic: true})
	case found:
		return nil
	case old != nil && err == nil:
		return d.dropNeedless(old.Request)
	}
	return err
}

func (d *Daemon) dropNeedless(r web.UpgradeRequest) error {
	d.announce(r.Cluster, "", lifecycle.Pending, "the waiting "+kindOf(r).Noun+" is no longer needed", nil)
	return d.dropRequested(r.Cluster)
}

// causeOf returns what stands for the person who has started an automatic rollout.
func causeOf(r web.UpgradeRequest) string {
	if r.Defrag {
		return "serve.autoDefrag"
	}
	return "a change of the inventory"
}

// nextDifference returns the first request whose plan has work to do. If all that differ are blocked, it
// returns the first of them, which then says why.
func nextDifference(candidates []candidate) (next web.UpgradeRequest, found bool, failure error) {
	for _, c := range candidates {
		switch {
		case c.err != nil:
			failure = cmp.Or(failure, c.err)
		case len(c.plan.Differing()) == 0:
		case len(c.plan.Blocked()) == 0 && c.plan.Has(upgrade.ActionUpgrade):
			return c.request, true, nil
		case !found:
			next, found = c.request, true
		}
	}
	return next, found, failure
}

// ownClusters names the clusters that this controller upgrades. If a cluster has nodes in several
// sites, the site of its first node decides.
func (d *Daemon) ownClusters(tree *inventory.Tree) []string {
	first := map[string]*inventory.Node{}
	for i := range tree.Nodes {
		if n := &tree.Nodes[i]; first[n.Cluster] == nil || n.Name < first[n.Cluster].Name {
			first[n.Cluster] = n
		}
	}
	maps.DeleteFunc(first, func(_ string, n *inventory.Node) bool { return d.ofAnotherSite(*n) })
	return slices.Sorted(maps.Keys(first))
}

// blockedUpgrades returns why each cluster's requested upgrade cannot go on. A closed window does not count.
func (d *Daemon) blockedUpgrades() map[string]string {
	d.mu.Lock()
	defer d.mu.Unlock()
	blocked := map[string]string{}
	for name, r := range d.requested {
		if r.problem != "" && !hasActive[*rolloutOp](d, name) {
			blocked[name] = r.waits
		}
	}
	return blocked
}
