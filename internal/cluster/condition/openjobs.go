package condition

import (
	"strings"

	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/internal/jobs/rollout"
	"github.com/talos-provision/provision/internal/util/advice"
	"github.com/talos-provision/provision/internal/util/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// This file has the blockers of the open jobs that no process works on (I29).

// findUrgent returns a finder for the open jobs of a kind that `resume` continues next.
func findUrgent(kind string) func(Facts) []web.Blocker {
	return func(f Facts) []web.Blocker {
		return f.describeOpenJobs(func(j record.OpenJob) bool { return j.Kind == kind && !f.canWait(j) })
	}
}

// findWaiting is findUrgent for the others, which must not hide the next command for a cluster that is ill.
func findWaiting(kind string) func(Facts) []web.Blocker {
	return func(f Facts) []web.Blocker {
		return f.describeOpenJobs(func(j record.OpenJob) bool { return j.Kind == kind && f.canWait(j) })
	}
}

// canWait is also true for new nodes that have failed to install, because the cluster runs without them.
func (f Facts) canWait(j record.OpenJob) bool {
	addsNodes := j.Kind == record.KindInstall && len(j.Targets) == 0
	return j.Overtaken || addsNodes && f.findJob(j.Run).Outcome == store.PastFailed
}

// unbegunRollouts leaves out the one that has reached a node, whose records say more.
func unbegunRollouts(f Facts) []web.Blocker {
	return f.describeOpenJobs(func(j record.OpenJob) bool {
		hasBegun := j.Run == f.Rollout.ID && f.Rollout.IsStopped()
		return j.IsRollout() && !hasBegun
	})
}

func (f Facts) describeOpenJobs(selects func(record.OpenJob) bool) (found []web.Blocker) {
	for _, j := range f.Record.Open {
		if selects(j) {
			found = append(found, f.describeOpenJob(j))
		}
	}
	return found
}

// describeOpenJob has the kind of the job as its reason.
func (f Facts) describeOpenJob(j record.OpenJob) web.Blocker {
	past := f.findJob(j.Run)
	b := web.Blocker{Reason: j.Kind, Run: j.Run, Since: past.Finished, Command: rollout.ResumeCommand(f.Cluster)}
	b.Nodes, _ = inventory.ParseHostlist(j.Nodes) // a rollout names none
	b.Message = prefixed(rollout.NameJob(j.Kind, j.Run, j.Nodes)+" is unfinished", past.Error)
	swapped := listSwapped(j)
	switch {
	case len(swapped) > 0 && len(swapped) == len(b.Nodes):
		names := wording.FoldNames(swapped)
		b.Message = rollout.NameJob(j.Kind, j.Run, j.Nodes) + " is unfinished: the hardware has changed since it was confirmed, so it has wiped nothing there"
		b.Command = advice.Install.Of(f.Cluster, swapped...).With("--reinstall", names).String()
	case j.Request == nil && j.Kind == record.KindRemoval:
		b.Hint = "run `" + j.Command + "` with the flags of the first attempt, such as --dead"
		b.Command = j.Command
	case j.Kind == record.KindRestore:
		b.Hint = "add --identity FILE, unless the key of sops decrypts the snapshot"
		b.Command = j.Command
	case j.Kind == record.KindWipe && f.Rollout.ID == j.Run && f.Rollout.Finished.IsZero():
		b.Hint = "resume only finishes its reboot; after that, run `" + j.Command + "`"
		return b
	case j.Overtaken:
		b.Hint = "another job or a suspension has come since, so only `" + j.Command + "` continues it"
		b.Command = j.Command
	case past.Failed+past.Held > 0:
		b.Hint = "first fix what " + advice.Status.Of(f.Cluster).Inline() + " shows for these nodes; resume continues `" + j.Command + "`"
	default:
		b.Hint = "resume continues `" + j.Command + "`"
	}
	return f.offerGivingUp(b)
}

// listSwapped returns the targets whose wipe needs a new order.
func listSwapped(j record.OpenJob) (names []string) {
	for _, target := range j.Targets {
		if target.BootsOldDisk && !target.Reinstalled {
			names = append(names, target.Node)
		}
	}

	return names
}

// offerGivingUp ends the hint of a job's blocker. For the pass of a rotation, unfinishedRotation has the offer.
func (f Facts) offerGivingUp(b web.Blocker) web.Blocker {
	if b.Run == f.Rollout.ID && f.currentPass() != "" {
		return b
	}
	b.Hint = joinHints(b.Hint, "to give it up, run `"+rollout.GiveUpCommand(f.Cluster, b.Run)+"`")
	return b
}

func joinHints(first, second string) string {
	return strings.Trim(first+"; "+second, "; ")
}

// findJob returns the zero value for a job that the history lacks.
func (f Facts) findJob(id string) web.Job {
	return first(f.Jobs, func(j web.Job) bool { return j.ID == id })
}
