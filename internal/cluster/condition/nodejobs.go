package condition

import (
	"github.com/talos-provision/provision/internal/jobs/rollout"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// FindUnfinishedNodeJob returns the newest job if it is a removal or a wipe that its stored request can continue. After any
// other job, the machine may no longer be what the operator meant to wipe (I15).
func (f Facts) FindUnfinishedNodeJob() (job web.Job, found bool) {
	stored := f.Record.Job
	if stored == nil || stored.Command == "" || len(f.Jobs) == 0 {
		return job, false
	}
	job = f.Jobs[0]
	return job, job.ID == stored.Run && (job.Outcome == store.PastStopped || job.Outcome == store.PastFailed)
}

// describeNodeJob has the kind of the job as its reason.
func (f Facts) describeNodeJob(job web.Job) web.Blocker {
	b := web.Blocker{
		Reason: job.Kind, Nodes: []string{job.Target}, Run: job.ID, Since: job.Finished, Command: rollout.ResumeCommand(f.Cluster),
		Message: prefixed("the "+job.What()+" of "+job.Target+" is unfinished", job.Error),
	}
	if stored := f.Record.Job; stored != nil {
		b.Hint = "resume continues `" + stored.Command + "`; to give it up instead, run `" + rollout.GiveUpCommand(f.Cluster, job.Target) + "`"
	}
	return b
}

func unfinishedRemoval(f Facts) []web.Blocker {
	_, isStored := f.FindUnfinishedNodeJob()
	job, suspends := f.lastJob()
	if !isStored && !suspends || !rollout.Of(job.Kind).Removes || job.Target == "" {
		return nil
	}
	b := f.describeNodeJob(job)
	if !isStored { // an earlier release has begun it
		b.Hint, b.Command = "repeat the flags of the first attempt, such as --dead", f.command("remove "+job.Target)
	}
	return []web.Blocker{b}
}

func unfinishedWipe(f Facts) []web.Blocker {
	job, found := f.FindUnfinishedNodeJob()
	if !found || rollout.Of(job.Kind).Removes {
		return nil
	}
	b := f.describeNodeJob(job)
	if f.Rollout.ID == job.ID && f.Rollout.Finished.IsZero() {
		b.Hint = "resume only finishes its reboot; after that, run `" + f.Record.Job.Command + "`"
	}
	return []web.Blocker{b}
}
