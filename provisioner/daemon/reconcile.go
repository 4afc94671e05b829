package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/status/backlog"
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

// reconciler compares each cluster with the inventory, and works on the rollouts of the queue.
type reconciler struct {
	*environment
	settings    *liveSettings
	inventory   *inventorySync
	leadership  *siteLeadership
	jobs        *jobTable
	comparisons *comparisonCache
	events      *eventLog
	queue       *rolloutQueue
	suspender   *suspender
	runner      *jobRunner
	rollouts    *rolloutRunner

	// mu also guards the fields of the comparisons, except for told.
	mu       sync.Mutex
	compared map[string]*comparison // by cluster
}

// forgetComparisons makes all of them due, because another controller may have led the site.
func (rc *reconciler) forgetComparisons() {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	rc.compared = map[string]*comparison{}
}

// reconcile gives each cluster that needs it one goroutine. It compares the cluster with the newest
// inventory if that is due, and then works on its requested upgrade, unless that waits.
func (rc *reconciler) reconcile(l *leading) {
	g := rc.inventory.newestGeneration()
	own := rc.ownClusters(g.Tree)
	rc.mu.Lock()
	defer rc.mu.Unlock()
	requested := rc.queue.copyRequests()
	for _, name := range slices.Concat(own, slices.Collect(maps.Keys(requested))) {
		if rc.compared[name] == nil {
			rc.compared[name] = &comparison{}
		}
		c := rc.compared[name]
		isOrdered := requested[name] != nil && requested[name].working
		if c.working || isOrdered || hasActive[*rolloutOp](rc.jobs, name) {
			continue
		}
		isIdle := !rc.jobs.isBusy(name) // before the count, which a job raises when it ends
		seen := fmt.Sprint(g.LastChange(name).ID, " ", rc.comparisons.countChanges(name))
		isOutdated := c.seen != seen || time.Now().After(c.next)
		compares := slices.Contains(own, name) && isIdle && isOutdated
		if !compares && rc.queue.findDueRequest(name, rc.settings.get()) == nil {
			continue
		}
		c.working = true
		if compares {
			c.seen = seen
			c.next = time.Now().Add(compareInterval)
		}
		l.jobs.Go(func() { rc.reconcileCluster(l, name, c, compares) })
	}
}

func (rc *reconciler) reconcileCluster(l *leading, name string, c *comparison, compares bool) {
	defer l.wake()
	if compares {
		err := surviving(func() error { return errors.Join(rc.rollouts.endRemovalHooks(l, name), rc.compare(l.ctx, name)) })
		if err != nil && l.ctx.Err() == nil && err.Error() != c.told {
			rc.events.announce(name, "", lifecycle.Held, "the cluster could not be reconciled", err)
		}
		if c.told = ""; err != nil {
			c.told = err.Error()
		}
		if errors.Is(err, errCleanup) {
			rc.mu.Lock()
			c.next = time.Now().Add(cleanupInterval)
			rc.mu.Unlock()
		}
	}
	if r := rc.queue.findDueRequest(name, rc.settings.get()); r != nil {
		if !r.Automatic { // its events come after what was told
			c.told = ""
		}
		if err := surviving(func() error { return rc.continueUpgrade(l, r) }); err != nil && l.ctx.Err() == nil {
			rc.queue.retryLater(r, err)
		}
	}
	rc.mu.Lock()
	defer rc.mu.Unlock()
	c.working = false
}

// compare requests the next upgrade that a cluster needs, and withdraws one that it does not need any
// more. It leaves alone the upgrade of a person, and one that has begun.
func (rc *reconciler) compare(ctx context.Context, name string) error {
	settings := rc.settings.get()
	g := rc.inventory.newestGeneration()
	defer g.Pin()()
	old := rc.queue.findRequest(name)
	err := rc.suspender.settleSuspensions(g, name)
	if err == nil {
		err = rc.rollouts.endWithdrawn(ctx, g, name)
		rc.comparisons.keepCleanupError(name, err)
	}
	compared, candidates := rc.differences(ctx, g, name, nil)
	rc.queue.retryIfCleared(compared)
	if err != nil || !settings.AutoUpgrade && !settings.AutoConfigure && !settings.AutoDefrag {
		return err
	}
	if old != nil {
		if request, _ := rc.nextRequest(old); !old.Automatic || request.Continue {
			return nil
		}
	}
	candidates = slices.DeleteFunc(candidates, func(c candidate) bool { return !settings.allows(c.request) || cluster.Summary(c.plan).Untested })
	if err := rc.suspender.adoptDeclined(g, name, candidates); err != nil {
		return err
	}
	if settings.AutoDefrag { // last, and no part of the comparison, because it is no drift
		r := api.UpgradeRequest{Cluster: name, Defrag: true}
		plan, err := rc.difference(ctx, g, r)
		candidates = append(candidates, candidate{r, plan, err})
	}
	return rc.request(ctx, name, old, candidates)
}

// request replaces the automatic upgrade that waits by the one that the candidates call for. old may be nil.
func (rc *reconciler) request(ctx context.Context, name string, old *requestedUpgrade, candidates []candidate) error {
	next, found, err := nextDifference(candidates)
	suspended := rc.suspender.refuseSuspended(name)
	if suspended != nil {
		configs := slices.DeleteFunc(slices.Clone(candidates), func(c candidate) bool { return !c.request.Config })
		if cure, differs, _ := nextDifference(configs); differs && rc.suspender.refuseAutomatic(cure) == nil {
			next, suspended = cure, nil
		}
	}

	replaced := rc.queue.findRequest(name) != old
	switch {
	case replaced || ctx.Err() != nil: // a person has asked for something meanwhile, or the daemon stops
		return ctx.Err()
	case found && suspended != nil && old != nil:
		return errors.Join(suspended, rc.queue.dropRequested(name))
	case found && suspended != nil:
		return suspended
	case found && (old == nil || old.Request != next):
		return rc.queue.saveRequested(&requestedUpgrade{Request: next, By: causeOf(next), Automatic: true})
	case found:
		return nil
	case old != nil && err == nil:
		return rc.dropNeedless(old.Request)
	}
	return err
}

func (rc *reconciler) dropNeedless(r api.UpgradeRequest) error {
	rc.events.announce(r.Cluster, "", lifecycle.Pending, "the waiting "+kindOf(r).Noun+" is no longer needed", nil)
	return rc.queue.dropRequested(r.Cluster)
}

// causeOf returns what stands for the person who has started an automatic rollout.
func causeOf(r api.UpgradeRequest) string {
	if r.Defrag {
		return "serve.autoDefrag"
	}
	return "a change of the inventory"
}

// nextDifference returns the first request whose plan has work to do. If all that differ are blocked, it
// returns the first of them, which then says why.
func nextDifference(candidates []candidate) (next api.UpgradeRequest, found bool, failure error) {
	for _, c := range candidates {
		switch {
		case c.err != nil:
			failure = cmp.Or(failure, c.err)
		case len(c.plan.Differing()) == 0:
		case len(backlog.ListProceeding(cluster.Summary(c.plan))) > 0:
			return c.request, true, nil
		case !found:
			next, found = c.request, true
		}
	}
	return next, found, failure
}
