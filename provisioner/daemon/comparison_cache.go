package daemon

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// comparisonCache has the newest comparison of each cluster with the inventory, and knows when the next is due.
type comparisonCache struct {
	mu            sync.Mutex
	newest        map[string]api.Comparison
	differing     map[string][]stopped // what the rollouts of that comparison would change
	changes       map[string]int       // counts what makes a new comparison due
	syncedCommits map[string]string    // the last commit with which the cluster was in sync
	// cleanupErrors say why the daemon cannot end a rollout that the inventory no longer asks for.
	cleanupErrors map[string]string
	recoveries    map[string]time.Time // when a node has last become healthy
}

func newComparisonCache() *comparisonCache {
	return &comparisonCache{
		newest: map[string]api.Comparison{}, differing: map[string][]stopped{}, changes: map[string]int{},
		syncedCommits: map[string]string{}, cleanupErrors: map[string]string{}, recoveries: map[string]time.Time{},
	}
}

// keepCleanupError takes the result of each attempt, which may be nil.
func (cc *comparisonCache) keepCleanupError(cluster string, err error) {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	delete(cc.cleanupErrors, cluster)
	if errors.Is(err, errCleanup) {
		cc.cleanupErrors[cluster] = strings.ReplaceAll(err.Error(), "\n", ": ")
	}
}

func (cc *comparisonCache) listCleanupErrors() map[string]string {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	return maps.Clone(cc.cleanupErrors)
}

func (cc *comparisonCache) noteRecovery(cluster string) {
	cc.mu.Lock()
	defer cc.mu.Unlock()

	cc.recoveries[cluster] = time.Now()
}

func (cc *comparisonCache) listRecoveries() map[string]time.Time {
	cc.mu.Lock()
	defer cc.mu.Unlock()

	return maps.Clone(cc.recoveries)
}

func (cc *comparisonCache) keepComparison(c api.Comparison, differing []stopped, g source.Generation) {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	cc.newest[c.Cluster] = c
	cc.differing[c.Cluster] = differing
	if g.Commit != nil && len(c.Rollouts) == 0 && len(c.Unknown) == 0 {
		cc.syncedCommits[c.Cluster] = g.Commit.Hash
	}
}

// listComparisons returns them by cluster.
func (cc *comparisonCache) listComparisons() map[string]api.Comparison {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	return maps.Clone(cc.newest)
}

func (cc *comparisonCache) listDiffering(cluster string) []stopped {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	return cc.differing[cluster]
}

// compareSoon makes a new comparison and a new probe of a cluster due.
func (cc *comparisonCache) compareSoon(cluster string) {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	cc.changes[cluster]++
}

func (cc *comparisonCache) compareAllSoon() {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	for name := range cc.newest {
		cc.changes[name]++
	}
}

func (cc *comparisonCache) countChanges(cluster string) int {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	return cc.changes[cluster]
}

func (cc *comparisonCache) countAllChanges() (sum int) {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	for _, count := range cc.changes {
		sum += count
	}
	return sum
}

func (cc *comparisonCache) isBlockedBy(cluster string, code finding.Code) bool {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	return slices.ContainsFunc(cc.newest[cluster].Rollouts, func(r api.Rollout) bool {
		return slices.ContainsFunc(r.Findings, func(o api.Obstacle) bool { return o.Code == string(code) })
	})
}

// findCause returns the range of git with the one commit or merge that has put a cluster out of sync. It is "" after several,
// because their revert would also take back the good ones.
func (cc *comparisonCache) findCause(cluster string, g source.Generation) string {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	synced := cc.syncedCommits[cluster]
	if synced == "" || g.Commit == nil || g.Commit.Parent != synced {
		return ""
	}
	return fmt.Sprintf("%.12s..%.12s", synced, g.Commit.Hash)
}
