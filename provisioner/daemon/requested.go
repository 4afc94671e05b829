package daemon

import (
	"encoding/json"
	"errors"
	"maps"

	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/internal/safety/approval"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/web"
)

// requestedUpgrade is an upgrade that a person or a commit requested, and that has not ended. It is
// stored, so that it continues when the daemon restarts, or when another controller leads the site.
type requestedUpgrade struct {
	Request web.UpgradeRequest `json:"request"`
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
	obstacles []web.Obstacle
	backoff   backoff // the upgrade waits until its end
	working   bool    // the request of a person is being executed
}

// loadRequested takes the requested upgrades of this site from the state.
func (d *Daemon) loadRequested() {
	requested, err := d.openRequests()
	if err != nil {
		d.opts.Log.Error("interrupted rollouts could not be read and will not be resumed", "error", err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.requested = map[string]*requestedUpgrade{}
	maps.Copy(d.requested, requested)
}

// openRequests reads the requested upgrades of this site. If one cannot be read, a person must request it
// again. It removes those whose upgrade has ended, because a command may have finished or abandoned it
// while no daemon ran.
func (d *Daemon) openRequests() (map[string]*requestedUpgrade, error) {
	all, failures := d.opts.Store.Clusters()
	requested := map[string]*requestedUpgrade{}
	for _, c := range all {
		text := c.Requested[d.opts.Site]
		if text == nil {
			continue
		}
		r := &requestedUpgrade{clusterID: c.ID}
		var run upgrade.Run
		_, err := d.opts.Store.UpgradeRun(c.Name, &run)
		switch err = errors.Join(err, json.Unmarshal(text, r)); {
		case err != nil:
			d.opts.Log.Error("an interrupted rollout could not be read and will not be resumed", "cluster", c.Name, "error", err)
		case run.ID == r.Run && !run.Finished.IsZero():
			failures = errors.Join(failures, d.storeRequest(c.ID, nil))
		default:
			r.Request.Cluster, requested[c.Name] = c.Name, r
		}
	}
	return requested, failures
}

// storeRequest replaces the requested upgrade of this site in a cluster's record. nil deletes it.
func (d *Daemon) storeRequest(clusterID string, text json.RawMessage) error {
	_, err := d.opts.Store.UpdateCluster(clusterID, func(c *record.Cluster) { c.SetRequested(d.opts.Site, text) })
	return err
}

// forgetRequested leaves all upgrades to the controller that leads the site.
func (d *Daemon) forgetRequested() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.leading == nil {
		d.requested = map[string]*requestedUpgrade{}
	}
}

// saveRequested stores a requested upgrade. The upgrade then continues until
// it has ended, even if this process dies.
func (d *Daemon) saveRequested(r *requestedUpgrade) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	g := d.newestGeneration()
	defer g.Pin()()
	c, err := d.registry(g).Update(r.Request.Cluster, func(c *record.Cluster) { c.SetRequested(d.opts.Site, text) })
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	r.clusterID, d.requested[r.Request.Cluster] = c.ID, r
	return nil
}

// dropRequested removes the requested upgrade of a cluster, if there is one. Only a person can continue
// it then.
func (d *Daemon) dropRequested(cluster string) error {
	d.mu.Lock()
	var id string
	if r := d.requested[cluster]; r != nil {
		id = r.clusterID
	}
	delete(d.requested, cluster)
	d.changes[cluster]++
	d.mu.Unlock()
	if id == "" {
		return nil
	}
	return d.storeRequest(id, nil)
}

// saveRun stores the ID of an upgrade that has begun. Another process recognises the upgrade by it.
func (d *Daemon) saveRun(r *requestedUpgrade, run string) error {
	d.mu.Lock()
	r.Run = run
	if r.waits == waitsForWindow {
		r.waits = ""
	}
	d.mu.Unlock()
	if !d.isRequested(r) {
		return nil
	}
	return d.saveRequested(r)
}

// isRequested returns false if a person has stopped the upgrade meanwhile.
func (d *Daemon) isRequested(r *requestedUpgrade) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.requested[r.Request.Cluster] == r
}
