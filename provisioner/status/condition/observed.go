package condition

import (
	"cmp"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/status/diagnosis"
)

// This file has the blockers that the daemon observes: in its source, in the cluster and in the backup storage.

// revertible are the reasons for a rejection that lie in the files of a commit.
var revertible = []source.Reason{source.Invalid, source.Emptied, source.TooLarge, source.Unsafe}

// isRevertible is false if the daemon only lacks a key. A revert could then take secrets away that nodes have already.
func isRevertible(r api.Refusal) bool {
	lacksKey := slices.ContainsFunc(r.Findings, func(f inventory.Finding) bool { return f.Rule == inventory.RuleConfigSecret })
	return slices.Contains(revertible, source.Reason(r.Reason)) && !lacksKey
}

func rejectedInventory(f Facts) []api.Blocker {
	r := f.Inventory.Refused
	if r == nil || r.Reason == string(source.Unreachable) {
		return nil
	}
	cause, fix := r.Error, "fix the cause"
	if i := slices.IndexFunc(r.Findings, func(f inventory.Finding) bool { return f.Severity == inventory.Error }); i >= 0 {
		cause = prefixed(r.Findings[i].File, r.Findings[i].Message)
		fix = cmp.Or(r.Findings[i].Hint, "fix the file")
	}
	b := api.Blocker{Reason: r.Reason, Summary: "the latest inventory is not used", Detail: cause, Since: r.Time}
	b.Step = advice.Reload.Of(f.Cluster).Run().After(fix)
	if inUse := f.Inventory.Commit; inUse != nil && r.Generation != "" && isRevertible(*r) {
		from, to := inUse.Hash[:min(len(inUse.Hash), 12)], r.Generation[:min(len(r.Generation), 12)]
		b.Summary = "the commit " + to[:min(len(to), 8)] + " is not used"
		b.Step = revertCommits(from + ".." + to)
		b.Instead = []advice.Step{advice.ByHand(fix + "; push the correction").If("to keep the change")}
	}
	return []api.Blocker{b}
}

// unreachableSource does not come first, because every command still works with the commit in use.
func unreachableSource(f Facts) []api.Blocker {
	r := f.Inventory.Refused
	if r == nil || r.Reason != string(source.Unreachable) {
		return nil
	}

	step := advice.Reload.Of(f.Cluster).Run().After("check the git server, and the daemon's access to it")

	return []api.Blocker{{Reason: r.Reason, Summary: "the daemon cannot fetch the inventory", Detail: r.Error, Since: r.Time, Step: step}}
}

// unhealthy returns the findings of the verdict that no other cause explains, by their code and subject.
func unhealthy(f Facts) (found []api.Blocker) {
	indexes := map[[2]string]int{}

	for _, issue := range f.listUnexplained() {
		b := api.Blocker{Reason: issue.Code, Summary: describeIssue(issue), Since: f.findHealth(issue.Node).Since}
		b.Step = advice.Health.Of(f.Cluster).Run().After(cmp.Or(issue.Hint, "wait, or check the node"))

		if issue.Code == string(verdict.EtcdAlarm) && issue.Subject == "NOSPACE" {
			b.Step = advice.Defrag.Of(f.Cluster).Run()
		}

		if issue.Code == string(verdict.NotRunning) && issue.Subject == verdict.SubjectEtcd {
			b.Instead = diagnosis.OfferReinstall(f.machineFacts, issue.Node)
		}

		kind := [2]string{issue.Code, issue.Subject}
		i, isKnown := indexes[kind]
		if !isKnown {
			i = len(found)
			indexes[kind] = i
			found = append(found, b)
		}
		if issue.Node != "" && !slices.Contains(found[i].Nodes, issue.Node) {
			found[i].Nodes = append(found[i].Nodes, issue.Node)
		}
	}

	return found
}

// unhealthyBesideJobs puts the findings before the open jobs, unless one of those may be their cause.
func unhealthyBesideJobs(f Facts) []api.Blocker {
	isStopped := f.Rollout.IsStopped() || len(f.failedNodes()) > 0
	changesConfig := isStopped && kinds.Of(f.Rollout.Software).Configures
	changesMembers := slices.ContainsFunc(f.Record.Open, func(j record.OpenJob) bool { return !j.IsRollout() && !f.canWait(j) })
	isInTurn := slices.ContainsFunc(f.listUnexplained(), func(issue api.HealthIssue) bool { return isStopped && f.isInTurn(issue.Node) })

	switch {
	case changesConfig, isInTurn:
		return nil
	case changesMembers:
		return f.findCrashesBesideJobs()
	}

	return unhealthy(f)
}

// findCrashesBesideJobs returns the static pods that fail on the nodes of no job. While etcd has its quorum, a job that changes
// the members is not their cause, and cannot end without them.
func (f Facts) findCrashesBesideJobs() []api.Blocker {
	if f.Health.Quorum != api.QuorumHeld || f.machineFacts.Restoring {
		return nil
	}

	f.Health.Findings = slices.DeleteFunc(slices.Clone(f.Health.Findings), func(issue api.HealthIssue) bool {
		return !verdict.IsAboutStaticPod(verdict.Code(issue.Code), issue.Subject) || f.isInOpenJob(issue.Node)
	})

	return unhealthy(f)
}

// isChangedSinceProbe is true for a node whose repair has just begun. The next probe will allow for that job.
func (f Facts) isChangedSinceProbe(node string) bool {
	return f.Rollout.Active && slices.ContainsFunc(f.Rollout.Nodes, func(n api.UpgradeNode) bool {
		idle := slices.Contains([]lifecycle.State{lifecycle.Pending, lifecycle.Held, lifecycle.Failed}, lifecycle.State(n.State))
		return n.Node == node && !idle && n.Since.After(f.Health.Checked)
	})
}

// cordons believes Kubernetes, and the record of a node only until the next probe. A running job ends its own cordons.
func cordons(f Facts) []api.Blocker {
	b := api.Blocker{Step: f.resume()}
	for _, issue := range f.Health.Findings {
		if issue.Code == string(verdict.Cordoned) && f.Health.Checked.After(f.lastChange()) {
			b.Nodes = append(b.Nodes, issue.Node)
		}
	}
	for _, n := range f.Rollout.Nodes {
		probed := f.Health.Status == api.ClusterHealthy && f.Health.Checked.After(n.Since) && f.Health.Checked.After(f.lastChange()) && !f.Rollout.IsStopped()
		if n.Cordoned && (!probed || slices.Contains(b.Nodes, n.Node)) {
			b.Nodes, b.Since, b.Run = append(b.Nodes, n.Node), n.Since, f.Rollout.ID
		}
	}
	if len(b.Nodes) == 0 || f.isBusy() || f.Rollout.Waits != "" && f.Rollout.Finished.IsZero() && f.Rollout.Blocked == "" && len(f.Suspensions) == 0 {
		return nil
	}
	slices.Sort(b.Nodes)
	b.Nodes = slices.Compact(b.Nodes)
	if b.Summary = wording.FoldNames(b.Nodes) + ": cordoned by provision"; !f.Rollout.IsStopped() {
		b.Step.Text = "a node is only uncordoned when it is healthy and not on hold"
	}
	if b.Run != "" && f.leftRevertedConfig() {
		b.Step = advice.ConfigApply.Of(f.Cluster).Run().Noting("it still runs the config that was reverted, and needs the current one")
	}
	return []api.Blocker{b}
}

// leftRevertedConfig reports whether a withdrawn rollout has left a node that has booted its config.
func (f Facts) leftRevertedConfig() bool {
	u := f.Rollout
	return u.Withdrawn && kinds.Of(u.Software).Configures && slices.ContainsFunc(u.Nodes, func(n api.UpgradeNode) bool {
		return n.Cordoned && (n.State == string(lifecycle.Verifying) || n.Message == string(rollout.VerdictNotReady))
	})
}

func failingBackup(f Facts) []api.Blocker {
	b := api.Blocker{Step: advice.BackupTake.Of(f.Cluster).Run()}
	if f.Backup.Command != "" {
		b.Step = advice.RunLine(f.Backup.Command)
	}
	b.Step.Text = f.Backup.Remedy

	switch s := f.Backup; {
	case s.Error != "":
		b.Summary = "the scheduled etcd snapshot is failing"
		b.Detail = s.Error
		b.Since = s.FailingSince
	case s.Overdue:
		b.Summary = "the latest etcd snapshot is more than two intervals old"
		b.Since = s.Newest
	default:
		return nil
	}
	return []api.Blocker{b}
}

func unmanagedMembers(f Facts) (found []api.Blocker) {
	for _, m := range f.Comparison.Unmanaged {
		b := api.Blocker{Reason: m.Role, Nodes: []string{m.Name}, Summary: m.Text(), Step: advice.RunLine(m.Command)}
		b.Instead = []advice.Step{advice.ByHand("restore its file").If("to keep it")}

		if m.PowerOn != "" {
			b.Instead = []advice.Step{b.Step.If("if it will not come back")}
			b.Step = advice.RunLine(m.PowerOn)
		}

		if m.Release != "" {
			b.Instead = append(b.Instead, b.Step.If("to remove it after that"))
			b.Step = advice.RunLine(m.Release).Noting("it is on hold: wait until the work on the machine is done")
		}

		if f.isCompared() {
			found = append(found, b)
		}
	}
	return found
}

func outdatedSettings(f Facts) []api.Blocker {
	drift := f.Inventory.Settings
	if drift == nil {
		return nil
	}

	step := advice.RunLine(drift.Command).Noting(drift.Remedy)
	if drift.Command == "" {
		step = advice.ByHand(drift.Remedy)
	}

	return []api.Blocker{{Summary: drift.Text(), Since: drift.Since, Step: step}}
}
