// Package condition computes the one condition of a cluster that every command, page and log line shows (I24).
package condition

import (
	"cmp"
	"reflect"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/backlog"
	"github.com/talos-provision/provision/provisioner/status/diagnosis"
)

// Facts are the records and the latest observations of one cluster. What is not known is zero.
type Facts struct {
	Cluster     string
	Now         time.Time
	Inventory   api.InventoryInfo
	Jobs        []api.Job // the newest first
	Rollout     api.UpgradeInfo
	Suspensions []api.Suspension
	Restores    api.PendingRestores
	Comparison  api.Comparison
	Health      api.ClusterHealth
	// Nodes may be missing for a healthy cluster without holds and open jobs.
	Nodes []api.NodeStatus
	// Failures are the records of the nodes that their last job has given up. They are read with Nodes.
	Failures []store.Node
	Holds    []store.Hold
	Backup   api.BackupStatus
	// NeedsBackupKey means that backup.recipients is set.
	NeedsBackupKey bool
	// Rotation is nil unless a rollout has begun a rotation of secrets that is not finished.
	Rotation *record.Rotation
	// Record has only those of its open jobs that no process works on.
	Record record.Cluster
	// Backlog has the nodes with install: true that are not known as members.
	Backlog backlog.Cluster
	// CleanupError says why the daemon cannot end the stopped rollout, which the inventory no longer asks for.
	CleanupError string
	// Recovered is when a node has last become healthy, which outdates the findings of a comparison.
	Recovered time.Time
	// IsWithdrawn means that the inventory no longer asks for Rollout, and that no daemon ends it.
	IsWithdrawn bool
	// IsOfCommand means that no daemon runs, and Unprobed that the command has only read the state.
	IsOfCommand, Unprobed bool

	machineFacts diagnosis.Facts
	// machines are the causes that lie in the machines and in etcd.
	machines []diagnosis.Diagnosis
}

// blockerKinds has every kind of blocker, in the order in which one depends on another. A finder may give a blocker another cause.
var blockerKinds = []struct {
	code   string
	cause  causes.Cause
	status api.ConditionStatus
	find   func(Facts) []api.Blocker
}{
	{api.BlockerRejected, causes.InventoryRejected, api.ConditionBlocked, rejectedInventory}, // it refuses the commands of the others
	{api.BlockerRestore, causes.RestoreUnfinished, api.ConditionBlocked, unfinishedRestore},
	{api.BlockerUnhealthy, "", api.ConditionUnhealthy, findMachines(causes.Cause.IsUrgent)},
	{api.BlockerUnhealthy, causes.HealthRule, api.ConditionUnhealthy, unhealthyBesideJobs},
	{api.BlockerWarning, causes.EndpointDead, api.ConditionDegraded, findDeadEndpoint}, // no job goes on without it
	{api.BlockerRolloutBlocked, causes.NoInstaller, api.ConditionBlocked, missingImages},
	{api.BlockerOnHold, "", api.ConditionBlocked, findMachines(isHoldOfJob)},
	{api.BlockerUnhealthy, causes.InstallFailed, api.ConditionUnhealthy, failedInstallations},
	{api.BlockerRemoval, causes.JobUnfinished, api.ConditionSuspended, findUrgent(record.KindRemoval)},
	{api.BlockerRolloutStopped, causes.JobUnfinished, api.ConditionSuspended, findUrgent(record.KindWipe)},
	{api.BlockerInstallStopped, causes.JobUnfinished, api.ConditionSuspended, pressingInstallations},
	{api.BlockerOutOfSync, causes.NotInstalled, api.ConditionBlocked, missingControlPlanes},
	{api.BlockerRolloutFailed, causes.RolloutFailed, api.ConditionSuspended, failedRollout},
	{api.BlockerRolloutStopped, causes.JobUnfinished, api.ConditionSuspended, stoppedRollout},
	{api.BlockerInstallStopped, causes.JobUnfinished, api.ConditionSuspended, findUrgent(record.KindInstall)},
	{api.BlockerRolloutStopped, causes.JobUnfinished, api.ConditionSuspended, unbegunRollouts},
	{api.BlockerSuspended, causes.Suspended, api.ConditionSuspended, suspensions},
	{api.BlockerUnhealthy, causes.HealthRule, api.ConditionUnhealthy, unhealthy},
	{api.BlockerRejected, causes.SourceUnreachable, api.ConditionBlocked, unreachableSource},
	{api.BlockerRotation, causes.RotationUnfinished, api.ConditionDegraded, unfinishedRotation},
	{api.BlockerRolloutBlocked, causes.RolloutBlocked, api.ConditionBlocked, blockedRollouts},
	{api.BlockerRemoval, causes.JobUnfinished, api.ConditionDegraded, findWaiting(record.KindRemoval)},
	{api.BlockerRemoval, causes.JobUnfinished, api.ConditionDegraded, abandonedRemovals},
	{api.BlockerRolloutStopped, causes.JobUnfinished, api.ConditionDegraded, findWaiting(record.KindWipe)},
	{api.BlockerInstallStopped, causes.JobUnfinished, api.ConditionDegraded, findWaiting(record.KindInstall)},
	{api.BlockerOnHold, "", api.ConditionDegraded, repairs},
	{api.BlockerCordoned, causes.Cordoned, api.ConditionDegraded, cordons},
	{api.BlockerBackup, causes.BackupFailing, api.ConditionDegraded, failingBackup},
	{api.BlockerSettings, causes.SettingsOutdated, api.ConditionDegraded, outdatedSettings},
	{api.BlockerOutOfSync, causes.OtherAddress, api.ConditionOutOfSync, findMovedNodes},
	{api.BlockerOutOfSync, causes.RolloutPending, api.ConditionOutOfSync, manualRollouts},
	{api.BlockerOutOfSync, causes.RolloutBlocked, api.ConditionOutOfSync, leftOutNodes},
	{api.BlockerUnmanaged, causes.Unmanaged, api.ConditionOutOfSync, unmanagedMembers}, // it may have the machine or the name of a new node
	{api.BlockerOutOfSync, causes.NotInstalled, api.ConditionOutOfSync, uninstalledNodes},
	{api.BlockerWarning, "", api.ConditionDegraded, findWarnings}, // they keep no other work from being done, which may be their cure
	{api.BlockerUnhealthy, causes.NeverSeen, api.ConditionUnknown, unseenCluster},
}

// statusOfCause has the causes whose status is not that of their kind.
var statusOfCause = map[causes.Cause]api.ConditionStatus{
	causes.StaleEtcd: api.ConditionBlocked,
	causes.NoNetwork: api.ConditionUnknown, // the nodes may be fine
}

// Of returns the condition of a cluster.
func Of(f Facts) api.Condition {
	f.machineFacts = f.describeMachines()
	f.machines = diagnosis.Diagnose(f.machineFacts)

	c := api.Condition{Cluster: f.Cluster, Work: f.listWork(), Unprobed: f.Unprobed}
	if f.Inventory.Commit != nil {
		c.Commit = f.Inventory.Commit.Hash
	}
	c.Running, c.Since = f.running()
	for _, k := range blockerKinds {
		for _, b := range k.find(f) {
			b.Code = cmp.Or(b.Code, k.code)
			b.Cause = cmp.Or(b.Cause, k.cause)
			b = writeTexts(b)

			if len(c.Blockers) == 0 {
				c.Status = cmp.Or(statusOfCause[b.Cause], k.status)
				c.Since = b.Since
				c.Next = b.Command
			}
			if !slices.ContainsFunc(c.Blockers, func(earlier api.Blocker) bool { return reflect.DeepEqual(earlier, b) }) {
				c.Blockers = append(c.Blockers, b)
			}
		}
	}
	if len(c.Blockers) > 0 {
		return c
	}
	switch c.Message = f.unknown(); {
	case c.Running != "":
		c.Status, c.Message = api.ConditionProgressing, ""
	case c.Message != "":
		c.Status = api.ConditionUnknown
	default:
		c.Status = api.ConditionReady
	}
	return c
}

// writeTexts fills the fields for programs that know no steps.
func writeTexts(b api.Blocker) api.Blocker {
	b.Message = prefixed(b.Summary, b.Detail)
	b.Command = b.Step.String()
	b.Hint = advice.JoinHints(b.Step.Text, joinSentences(b.Instead))

	return b
}

func joinSentences(steps []advice.Step) (text string) {
	for _, step := range steps {
		text = advice.JoinHints(text, step.Sentence())
	}

	return text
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
func (f Facts) activeJob() api.Job {
	if i := slices.IndexFunc(f.Jobs, func(j api.Job) bool { return j.Active }); i >= 0 {
		return f.Jobs[i]
	}
	if u := f.Rollout; len(u.Nodes) > 0 && u.Finished.IsZero() && u.Stopped == "" && u.Waits == "" {
		return api.Job{Past: store.Past{ID: u.ID, Upgrade: true, Kind: u.Software, Started: u.Started}}
	}
	return api.Job{}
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

// isCompared reports whether the comparison is newer than the inventory, every job and every recovery (I14).
func (f Facts) isCompared() bool {
	at := f.Comparison.Time
	isOfInventory := !at.Before(f.Inventory.LastChange(f.Cluster))
	return !at.IsZero() && !f.isBusy() && isOfInventory && !at.Before(f.lastChange()) && !at.Before(f.Recovered)
}

// rollouts returns those that the cluster is known to need.
func (f Facts) rollouts() []api.Rollout {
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
	case h.Status != api.ClusterHealthy:
		i := slices.IndexFunc(h.Findings, func(f api.HealthIssue) bool { return f.Status == api.ClusterUnknown })
		if i < 0 {
			return "it has not been probed since its last job"
		}
		if issue := h.Findings[i]; issue.Code == string(verdict.WrongCluster) { // no other line has the remedy
			return describeIssue(issue) + "; " + issue.Hint
		}
		return describeIssue(h.Findings[i])
	case !f.isCompared() || f.Comparison.Stale(f.Now) || len(f.Comparison.Rollouts) > 0:
		return "it is healthy, and has not been compared with the latest inventory yet"
	case len(h.Moved) > 0:
		return "it is healthy, but " + h.Moved[0].Node + " was at another address than its ip before the last change"
	case len(f.Comparison.Unknown) > 0:
		return "it is healthy, but was not fully compared: " + f.Comparison.Unknown[0]
	case len(f.Backlog.ListUnknown()) > 0:
		return "it is healthy, but " + wording.FoldNames(f.Backlog.ListUnknown()) + " has not been probed yet"
	case len(f.listWork()) > 0:
		return "it is healthy, and not all nodes are installed yet"
	}
	return ""
}

func describeIssue(f api.HealthIssue) string { return cmp.Or(prefixed(f.Node, f.Text), f.Code) }

func prefixed(prefix, text string) string {
	if prefix == "" || text == "" {
		return prefix + text
	}
	return prefix + ": " + text
}
