package daemon

import (
	"encoding/json"
	"errors"
	"maps"
	"sync"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// requestedUpgrade is an upgrade that a person or a commit requested, and that has not ended. It is
// stored, so that it continues when the daemon restarts, or when another controller leads the site.
type requestedUpgrade struct {
	Request api.UpgradeRequest `json:"request"`
	By      string             `json:"by"`
	// Automatic means that a change of the inventory requested it, and not a person.
	Automatic bool `json:"automatic,omitempty"`
	// Run is the ID of the upgrade after it has begun. An unfinished upgrade of the cluster with another
	// ID belongs to a person.
	Run string `json:"run,omitempty"`
	// Confirmed is the plan that a person has confirmed. An upgrade only stores its approval when its first
	// node begins, which may be windows later. It is nil for automatic requests and those of earlier releases.
	Confirmed *approval.Plan `json:"confirmed,omitempty"`

	// The following fields belong to this process.
	clusterID string
	waits     string // the reason for the wait, for people
	// problem is the error whose end it waits for, and obstacles are the findings behind it.
	problem   string
	obstacles []api.Obstacle
	backoff   backoff // the upgrade waits until its end
	behind    *job    // had the cluster at the last attempt, or nil
	working   bool    // the request of a person is being executed
	// inherited means that an earlier process has left it unfinished.
	inherited bool
}

// waitsOutProblems reports whether the daemon tries again after an error, because no operator has seen it.
func (r *requestedUpgrade) waitsOutProblems() bool { return r.Automatic || r.inherited }

// isBehindJob reports whether the job that has kept the upgrade from starting is still active.
func (r *requestedUpgrade) isBehindJob() bool { return r.behind != nil && r.behind.active() }

// rolloutQueue has the rollouts that the daemon has to start or continue, one for each cluster.
type rolloutQueue struct {
	*environment
	inventory   *inventorySync
	jobs        *jobTable
	comparisons *comparisonCache
	events      *eventLog

	// mu also guards the fields of the requests that change.
	mu        sync.Mutex
	requested map[string]*requestedUpgrade // by cluster
}

// findRequest returns nil if the cluster has none.
func (q *rolloutQueue) findRequest(cluster string) *requestedUpgrade {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.requested[cluster]
}

// copyRequests returns the requests as they are now, by cluster.
func (q *rolloutQueue) copyRequests() map[string]*requestedUpgrade {
	q.mu.Lock()
	defer q.mu.Unlock()
	copies := make(map[string]*requestedUpgrade, len(q.requested))
	for cluster, r := range q.requested {
		copies[cluster] = new(*r)
	}
	return copies
}

// loadRequested takes the requested upgrades of this site from the state.
func (q *rolloutQueue) loadRequested() {
	requested, err := q.openRequests()
	if err != nil {
		q.opts.Log.Error("interrupted rollouts could not be read and will not be resumed", "error", err)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.requested = map[string]*requestedUpgrade{}
	maps.Copy(q.requested, requested)
}

// openRequests reads the requested upgrades of this site. If one cannot be read, a person must request it
// again. It removes those whose upgrade has ended, because a command may have finished or abandoned it
// while no daemon ran.
func (q *rolloutQueue) openRequests() (map[string]*requestedUpgrade, error) {
	all, failures := q.opts.Store.Clusters()
	requested := map[string]*requestedUpgrade{}
	for _, c := range all {
		text := c.Requested[q.opts.Site]
		if text == nil {
			continue
		}
		r := &requestedUpgrade{clusterID: c.ID, inherited: true}
		var run rollout.Run
		_, err := q.opts.Store.UpgradeRun(c.Name, &run)
		switch err = errors.Join(err, json.Unmarshal(text, r)); {
		case err != nil:
			q.opts.Log.Error("an interrupted rollout could not be read and will not be resumed", "cluster", c.Name, "error", err)
		case hasFinished(run, r.Run):
			failures = errors.Join(failures, q.storeRequest(c.ID, nil))
		default:
			r.Request.Cluster, requested[c.Name] = c.Name, r
		}
	}
	return requested, failures
}

// storeRequest replaces the requested upgrade of this site in a cluster's record. nil deletes it.
func (q *rolloutQueue) storeRequest(clusterID string, text json.RawMessage) error {
	_, err := q.opts.Store.UpdateCluster(clusterID, func(c *record.Cluster) { c.SetRequested(q.opts.Site, text) })
	return err
}

// forgetRequested leaves all upgrades to the controller that leads the site.
func (q *rolloutQueue) forgetRequested() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.requested = map[string]*requestedUpgrade{}
}

// saveRequested stores a requested upgrade. The upgrade then continues until
// it has ended, even if this process dies.
func (q *rolloutQueue) saveRequested(r *requestedUpgrade) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	g := q.inventory.newestGeneration()
	defer g.Pin()()
	c, err := q.registry(g).Update(r.Request.Cluster, func(c *record.Cluster) { c.SetRequested(q.opts.Site, text) })
	if err != nil {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	r.clusterID, q.requested[r.Request.Cluster] = c.ID, r
	return nil
}

// dropRequested removes the requested upgrade of a cluster, if there is one. Only a person can continue
// it then.
func (q *rolloutQueue) dropRequested(cluster string) error {
	q.mu.Lock()
	var id string
	if r := q.requested[cluster]; r != nil {
		id = r.clusterID
	}
	delete(q.requested, cluster)
	q.comparisons.compareSoon(cluster)
	q.mu.Unlock()
	if id == "" {
		return nil
	}
	return q.storeRequest(id, nil)
}

// saveRun stores the ID of an upgrade that has begun. Another process recognises the upgrade by it.
func (q *rolloutQueue) saveRun(r *requestedUpgrade, run string) error {
	q.mu.Lock()
	r.Run = run
	if r.waits == waitsForWindow {
		r.waits = ""
	}
	q.mu.Unlock()
	if !q.isRequested(r) {
		return nil
	}
	return q.saveRequested(r)
}

// narrowRequest gives the waiting request of a run a selection of fewer nodes.
func (q *rolloutQueue) narrowRequest(cluster, run, nodes string) error {
	r := q.copyRequests()[cluster]
	if r == nil || r.Run != run {
		return nil
	}
	r.Request.Nodes = nodes
	return q.saveRequested(r)
}

// isRequested returns false if a person has stopped the upgrade meanwhile.
func (q *rolloutQueue) isRequested(r *requestedUpgrade) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.requested[r.Request.Cluster] == r
}

// renameRequested keeps each waiting rollout with its cluster.
func (q *rolloutQueue) renameRequested(g source.Generation) error {
	records, err := q.registry(g).All()
	if err != nil {
		return err
	}
	names := namesByID(records)
	q.mu.Lock()
	defer q.mu.Unlock()
	moved := map[string]*requestedUpgrade{}
	for name, r := range q.requested {
		if names[r.clusterID] == name {
			continue
		}
		delete(q.requested, name)
		if to := names[r.clusterID]; to != "" {
			moved[to] = &requestedUpgrade{Request: r.Request, By: r.By, Automatic: r.Automatic, Run: r.Run, Confirmed: r.Confirmed, clusterID: r.clusterID}
			moved[to].Request.Cluster = to
			moved[to].inherited = r.inherited
		}
	}
	maps.Copy(q.requested, moved)
	return nil
}
