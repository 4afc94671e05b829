package daemon

import (
	"encoding/json"
	"reflect"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// openJobs keeps the list of open jobs in each cluster's record (I29). The list is only in the state, which other controllers share.
type openJobs struct {
	*environment
	inventory *inventorySync
	queue     *rolloutQueue
	history   *jobHistory
}

// listedOp is an operation that is open until it is done.
type listedOp interface {
	// describeOrder returns its entry in the list. ordered is false if the daemon has started it by itself, or if it has nothing to do.
	describeOrder() (entry record.OpenJob, ordered bool, err error)
	// settleOrders updates the list with what it has achieved. The caller has closed the rollouts that their engine has ended.
	settleOrders(c *record.Cluster, end ending)
}

// ending is how a job has ended.
type ending struct {
	err         error
	interrupted bool
	// rollout is the newest that has reached a node of the cluster.
	rollout rollout.Run
}

// openJob is the first write of every job.
func (oj *openJobs) openJob(j *job) error {
	op, isListed := j.op.(listedOp)
	if !isListed || j.refused {
		return nil
	}
	entry, ordered, err := op.describeOrder()
	if err != nil {
		return err
	}
	entry.Run = j.past.ID
	entry.Site = oj.opts.Site
	continuesItself := !ordered && !j.automatic
	if j.passive || continuesItself {
		return oj.storeProgress(j.past.Cluster) // the job may overwrite the records that show it
	}
	return oj.updateList(j.past.Cluster, func(c *record.Cluster, _ rollout.Run) {
		if ordered || entry.IsRollout() {
			entry = replaceOrders(c, entry)
		}
		for i, earlier := range c.Open {
			finishesItsReboot := earlier.Kind == record.KindWipe && earlier.Run == entry.Run
			c.Open[i].Overtaken = earlier.Overtaken || !finishesItsReboot
		}
		if ordered {
			c.Open = append(c.Open, entry)
		}
	})
}

// replaceOrders closes the earlier orders whose work an entry takes over, and returns the entry with what they have finished.
func replaceOrders(c *record.Cluster, entry record.OpenJob) record.OpenJob {
	if entry.Kind == record.KindInstall {
		return replaceInstalls(c, entry)
	}
	c.CloseJobs(func(earlier record.OpenJob) bool {
		if earlier.Kind != entry.Kind {
			return false
		}
		if entry.IsRollout() {
			return earlier.Run == entry.Run || coversSelection(entry, earlier)
		}
		return earlier.Nodes == entry.Nodes || hasSameMachine(entry, earlier)
	})
	return entry
}

// coversSelection reports whether a rollout selects all nodes of an earlier one.
func coversSelection(later, earlier record.OpenJob) bool {
	var now, before api.UpgradeRequest
	if json.Unmarshal(later.Request, &now) != nil || json.Unmarshal(earlier.Request, &before) != nil {
		return false
	}
	selectsAll := now.Nodes == "" && now.Selector == ""
	selectsSame := now.Nodes == before.Nodes && now.Selector == before.Selector
	return selectsAll || selectsSame
}

// settleJob closes what a job has finished. A failure is only logged, because to continue a finished job changes nothing unasked.
func (oj *openJobs) settleJob(j *job, end ending) {
	op, isListed := j.op.(listedOp)
	if !isListed || j.refused {
		return
	}
	err := oj.updateList(j.past.Cluster, func(c *record.Cluster, rollout rollout.Run) {
		end.rollout = rollout
		op.settleOrders(c, end)
	})
	if err != nil {
		oj.opts.Log.Error("the end of a job could not be stored, so it stays open", "run", j.past.ID, "cluster", j.past.Cluster, "error", err)
	}
}

// closeJobs gives up or withdraws some jobs, and ends the run of an installation that no open job is left to continue.
func (oj *openJobs) closeJobs(cluster string, ends func(record.OpenJob) bool) error {
	c, err := oj.readRecord(cluster)
	if err != nil {
		return err
	}
	run, isUnfinished, err := oj.opts.Store.UnfinishedRun(cluster, oj.opts.Site)
	if err != nil {
		return err
	}
	hasRun := func(j record.OpenJob) bool { return j.Run == run.ID }
	wasOpen := slices.ContainsFunc(c.Open, hasRun)
	c.CloseJobs(ends)
	if isUnfinished && wasOpen && !slices.ContainsFunc(c.Open, hasRun) { // first, so that no later order is taken for its continuation
		if err := oj.opts.Store.FinishRun(run, time.Now()); err != nil {
			return err
		}
	}
	return oj.updateList(cluster, func(c *record.Cluster, _ rollout.Run) { c.CloseJobs(ends) })
}

// overtakeJobs is called when an operator suspends a cluster. It leaves the rollouts to `resume`, because they wipe nothing.
func (oj *openJobs) overtakeJobs(cluster string) error {
	return oj.updateList(cluster, func(c *record.Cluster, _ rollout.Run) {
		for i, j := range c.Open {
			c.Open[i].Overtaken = j.Overtaken || !j.IsRollout()
		}
	})
}

// storeProgress closes the rollout that its engine has ended, and notes the nodes that are reinstalled.
func (oj *openJobs) storeProgress(cluster string) error {
	return oj.updateList(cluster, func(*record.Cluster, rollout.Run) {})
}

// updateList writes the record if change, which may run several times, changes its list. change gets the cluster's newest rollout.
func (oj *openJobs) updateList(cluster string, change func(*record.Cluster, rollout.Run)) error {
	g := oj.inventory.newestGeneration()
	defer g.Pin()()
	stored, err := oj.registry(g).Find(cluster)
	if err != nil {
		return err
	}
	progress, err := oj.readProgress(cluster, stored)
	if err != nil {
		return err
	}
	apply := func(c *record.Cluster) {
		progress.applyTo(c)
		change(c, progress.rollout)
		c.Job = nil
	}
	changed := stored
	apply(&changed)
	staysEmpty := len(changed.Open)+len(stored.Open)+len(progress.inherited) == 0
	switch {
	case staysEmpty, reflect.DeepEqual(changed.Open, stored.Open):
	case len(nodesIn(g, cluster)) > 0:
		_, err = oj.registry(g).Update(cluster, apply)
	case stored.ID != "":
		_, err = oj.opts.Store.UpdateCluster(stored.ID, apply)
	}
	return err
}

// readRecord returns the record of a cluster with an up-to-date list.
func (oj *openJobs) readRecord(cluster string) (record.Cluster, error) {
	c, err := oj.registry(oj.inventory.newestGeneration()).Find(cluster)
	if err != nil {
		return c, err
	}
	progress, err := oj.readProgress(cluster, c)
	progress.applyTo(&c)
	return c, err
}

// listStopped returns the open jobs of a record that no process works on, with the present names of their nodes.
func (oj *openJobs) listStopped(cluster string, c record.Cluster) ([]record.OpenJob, error) {
	progress, err := oj.readProgress(cluster, c)
	progress.applyTo(&c)
	if err != nil || len(c.Open) == 0 || c.HasSpareName() {
		return nil, err
	}
	history, err := oj.history.listJobs(cluster)
	if err != nil {
		return nil, err
	}
	var stopped []record.OpenJob
	for _, entry := range c.Open {
		isRunning := slices.ContainsFunc(history, func(j api.Job) bool { return j.ID == entry.Run && j.Outcome == store.PastRunning })
		isQueued := entry.IsRollout() && oj.queue.findRequest(cluster) != nil
		isForeign := entry.Kind == record.KindInstall && entry.Site != oj.opts.Site
		if isRunning || isQueued || isForeign {
			continue
		}
		if entry.Kind == record.KindInstall {
			if entry, err = oj.narrowInstall(cluster, entry); err != nil {
				return nil, err
			}
		}
		if entry.Kind != record.KindInstall || entry.Nodes != "" {
			stopped = append(stopped, entry)
		}
	}
	return stopped, nil
}

// withStoppedJobs returns the records by name, each with only the open jobs that no process works on.
func (oj *openJobs) withStoppedJobs() (map[string]record.Cluster, error) {
	records, err := oj.registry(oj.inventory.newestGeneration()).All()
	if err != nil {
		return nil, err
	}
	for name, c := range records {
		if c.Open, err = oj.listStopped(name, c); err != nil {
			return nil, err
		}
		records[name] = c
	}
	return records, nil
}
