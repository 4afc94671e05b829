// Package condition computes the one condition of a cluster that every command, page and log line shows (I24).
package condition

import (
	"cmp"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/cluster/backlog"
	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/internal/cluster/verdict"
	"github.com/talos-provision/provision/internal/util/wording"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// Facts are the records and the latest observations of one cluster. What is not known is zero.
type Facts struct {
	Cluster     string
	Now         time.Time
	Inventory   web.InventoryInfo
	Jobs        []web.Job // the newest first
	Rollout     web.UpgradeInfo
	Suspensions []web.Suspension
	Restores    web.PendingRestores
	Comparison  web.Comparison
	Health      web.ClusterHealth
	// Nodes are only read for a cluster that is unhealthy.
	Nodes  []web.NodeStatus
	Backup web.BackupStatus
	// Rotation is nil unless a rollout has begun a rotation of secrets that is not finished.
	Rotation *record.Rotation
	// Record has only those of its open jobs that no process works on.
	Record record.Cluster
	// Backlog has the nodes with install: true that are not known as members.
	Backlog backlog.Cluster
	// CleanupError says why the daemon cannot end the stopped rollout, which the inventory no longer asks for.
	CleanupError string
}

// kinds has every kind of blocker, in the order in which they should be cleared.
var kinds = []struct {
	code   string
	status web.ConditionStatus
	find   func(Facts) []web.Blocker
}{
	{web.BlockerRejected, web.ConditionBlocked, rejectedInventory}, // it refuses the commands of the others
	{web.BlockerRestore, web.ConditionBlocked, unfinishedRestore},
	{web.BlockerStaleEtcd, web.ConditionBlocked, staleMembers},
	{web.BlockerRemoval, web.ConditionSuspended, findUrgent(record.KindRemoval)},
	{web.BlockerRolloutStopped, web.ConditionSuspended, findUrgent(record.KindWipe)},
	{web.BlockerRolloutFailed, web.ConditionSuspended, failedRollout},
	{web.BlockerRolloutStopped, web.ConditionSuspended, stoppedRollout},
	{web.BlockerInstallStopped, web.ConditionSuspended, findUrgent(record.KindInstall)},
	{web.BlockerRolloutStopped, web.ConditionSuspended, unbegunRollouts},
	{web.BlockerSuspended, web.ConditionSuspended, suspensions},
	{web.BlockerUnhealthy, web.ConditionUnhealthy, unhealthy},
	{web.BlockerRotation, web.ConditionDegraded, unfinishedRotation},
	{web.BlockerRolloutBlocked, web.ConditionBlocked, blockedRollouts},
	{web.BlockerRemoval, web.ConditionDegraded, findWaiting(record.KindRemoval)},
	{web.BlockerRolloutStopped, web.ConditionDegraded, findWaiting(record.KindWipe)},
	{web.BlockerInstallStopped, web.ConditionDegraded, findWaiting(record.KindInstall)},
	{web.BlockerCordoned, web.ConditionDegraded, cordons},
	{web.BlockerBackup, web.ConditionDegraded, failingBackup},
	{web.BlockerSettings, web.ConditionDegraded, outdatedSettings},
	{web.BlockerOutOfSync, web.ConditionOutOfSync, manualRollouts},
	{web.BlockerOutOfSync, web.ConditionOutOfSync, leftOutNodes},
	{web.BlockerUnmanaged, web.ConditionOutOfSync, unmanagedMembers}, // it may have the machine or the name of a new node
	{web.BlockerOutOfSync, web.ConditionOutOfSync, uninstalledNodes},
}

// Of returns the condition of a cluster.
func Of(f Facts) web.Condition {
	c := web.Condition{Cluster: f.Cluster, Work: f.listWork()}
	if f.Inventory.Commit != nil {
		c.Commit = f.Inventory.Commit.Hash
	}
	c.Running, c.Since = f.running()
	for _, k := range kinds {
		for _, b := range k.find(f) {
			if b.Code = k.code; len(c.Blockers) == 0 {
				c.Status, c.Since, c.Next = k.status, b.Since, b.Command
			}
			c.Blockers = append(c.Blockers, b)
		}
	}
	if len(c.Blockers) > 0 {
		return c
	}
	switch c.Message = f.unknown(); {
	case c.Running != "":
		c.Status, c.Message = web.ConditionProgressing, ""
	case c.Message != "":
		c.Status = web.ConditionUnknown
	default:
		c.Status = web.ConditionReady
	}
	return c
}

// running describes the job that is active, or else the one that the daemon is going to start.
func (f Facts) running() (text string, since time.Time) {
	switch u, job := f.Rollout, f.activeJob(); {
	case u.Active:
		return prefixed("the "+f.rolloutTitle()+" is running", u.Progress.String()), u.Started
	case job.ID != "":
		return "the " + job.What() + " " + job.ID + " is running", job.Started
	case f.hasDaemonWork(isInstall):
		return "the daemon is about to start an installation", time.Time{}
	case f.findRolloutPause() != "", u.Blocked != "":
	case u.Waits != "" && u.Until.IsZero():
		return "a rollout is waiting for " + u.Waits, time.Time{}
	case u.Waits != "":
		return "a rollout is waiting for " + u.Waits + ", until " + u.Until.UTC().Format("2006-01-02 15:04 MST"), time.Time{}
	case f.hasDaemonWork(isRollout):
		return "the daemon is about to start a rollout", time.Time{}
	}
	return "", time.Time{}
}

// activeJob includes a job of another process. It is zero if there is none.
func (f Facts) activeJob() web.Job {
	if i := slices.IndexFunc(f.Jobs, func(j web.Job) bool { return j.Active }); i >= 0 {
		return f.Jobs[i]
	}
	if u := f.Rollout; len(u.Nodes) > 0 && u.Finished.IsZero() && u.Stopped == "" && u.Waits == "" {
		return web.Job{Past: store.Past{ID: u.ID, Upgrade: true, Kind: u.Software, Started: u.Started}}
	}
	return web.Job{}
}

func (f Facts) isBusy() bool { return f.Rollout.Active || f.activeJob().ID != "" }

// lastChange is when the newest job has ended.
func (f Facts) lastChange() (at time.Time) {
	for _, j := range f.Jobs {
		if j.Finished.After(at) {
			at = j.Finished
		}
	}
	return at
}

// isCompared reports whether the comparison is newer than the inventory and every job (I14).
func (f Facts) isCompared() bool {
	at := f.Comparison.Time
	return !at.IsZero() && !f.isBusy() && !at.Before(f.Inventory.Loaded) && !at.Before(f.lastChange())
}

// rollouts returns those that the cluster is known to need.
func (f Facts) rollouts() []web.Rollout {
	if !f.isCompared() {
		return nil
	}
	return f.Comparison.Rollouts
}

// unknown says why a cluster without blockers is not known to be Ready, or returns "".
func (f Facts) unknown() string {
	switch h := f.Health; {
	case h.Status == "":
		return "no daemon has probed a member of it"
	case h.Status != web.ClusterHealthy:
		i := slices.IndexFunc(h.Findings, func(f web.HealthIssue) bool { return f.Status == web.ClusterUnknown })
		if i < 0 {
			return cmp.Or(f.describeHeldFailures(), "it has not been probed since its last job")
		}
		if issue := h.Findings[i]; issue.Code == string(verdict.WrongCluster) { // no other line has the remedy
			return describeIssue(issue) + "; " + issue.Hint
		}
		return describeIssue(h.Findings[i])
	case !f.isCompared() || f.Comparison.Stale(f.Now) || len(f.Comparison.Rollouts) > 0:
		return "it is healthy, and has not been compared with the latest inventory yet"
	case len(f.Comparison.Unknown) > 0:
		return "it is healthy, but was not fully compared: " + f.Comparison.Unknown[0]
	case len(f.Backlog.ListUnknown()) > 0:
		return "it is healthy, but " + wording.FoldNames(f.Backlog.ListUnknown()) + " has not been probed yet"
	case len(f.listWork()) > 0:
		return "it is healthy, and not all nodes are installed yet"
	}
	return ""
}

// describeHeldFailures is for the failing nodes that are no blockers, because somebody is working on them.
func (f Facts) describeHeldFailures() string {
	var names []string
	for _, n := range f.Nodes {
		if n.Health.Held && n.Health.Status.Failing() {
			names = append(names, n.Node)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return wording.FoldNames(names) + ": not healthy, and on hold"
}

func describeIssue(f web.HealthIssue) string { return cmp.Or(prefixed(f.Node, f.Text), f.Code) }

func prefixed(prefix, text string) string {
	if prefix == "" || text == "" {
		return prefix + text
	}
	return prefix + ": " + text
}
