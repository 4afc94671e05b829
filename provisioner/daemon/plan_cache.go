package daemon

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
)

// A person can start a plan that was shown for planAge, if the inventory is still the same. Only the
// newest maxPlans are kept.
const (
	planAge  = 15 * time.Minute
	maxPlans = 16
)

// shownPlan is a plan that a person has seen.
type shownPlan struct {
	digest     string
	plan       install.Plan
	generation string
	at         time.Time
}

// planCache has the plans of installations that people have seen, and those that are being made.
type planCache struct {
	mu       sync.Mutex
	shown    []shownPlan
	planning map[*install.Looking]string // the cluster of each
}

func newPlanCache() *planCache { return &planCache{planning: map[*install.Looking]string{}} }

func (pc *planCache) forgetAll() {
	pc.mu.Lock()
	defer pc.mu.Unlock()
	pc.shown = nil
}

func (pc *planCache) forgetCluster(cluster string) {
	pc.mu.Lock()
	defer pc.mu.Unlock()
	pc.shown = slices.DeleteFunc(pc.shown, func(p shownPlan) bool { return p.plan.Cluster == cluster })
}

func (pc *planCache) keepPlan(plan install.Plan, g source.Generation) (digest string) {
	p := shownPlan{digest: plan.Digest(), plan: plan, generation: g.ID, at: time.Now()}
	pc.mu.Lock()
	defer pc.mu.Unlock()
	pc.shown = append(pc.shown, p)
	pc.shown = pc.shown[max(0, len(pc.shown)-maxPlans):]
	return p.digest
}

// findPlan returns the newest plan with a digest, if it may still be started.
func (pc *planCache) findPlan(digest string, g source.Generation) (install.Plan, bool) {
	pc.mu.Lock()
	defer pc.mu.Unlock()
	for _, p := range slices.Backward(pc.shown) {
		if p.digest == digest && p.generation == g.ID && time.Since(p.at) < planAge {
			return p.plan, true
		}
	}
	return install.Plan{}, false
}

// trackPlanning shows in Planning that a plan is being made, until done is called.
func (pc *planCache) trackPlanning(cluster string, l *install.Looking) (done func()) {
	pc.mu.Lock()
	defer pc.mu.Unlock()
	pc.planning[l] = cluster
	return func() {
		pc.mu.Lock()
		defer pc.mu.Unlock()
		delete(pc.planning, l)
	}
}

// Planning returns the progress of the plans that are being made, sorted by cluster.
func (d *Daemon) Planning(context.Context) ([]api.Planning, error) {
	return d.plans.listPlanning(), nil
}

func (pc *planCache) listPlanning() []api.Planning {
	pc.mu.Lock()
	defer pc.mu.Unlock()
	all := make([]api.Planning, 0, len(pc.planning))
	for l, cluster := range pc.planning {
		p := api.Planning{Cluster: cluster}
		p.Done, p.Total, p.Slow = l.Now(install.SlowBMC)
		all = append(all, p)
	}
	slices.SortFunc(all, func(a, b api.Planning) int {
		return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(b.Done, a.Done))
	})
	return all
}
