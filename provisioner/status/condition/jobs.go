package condition

import (
	"cmp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// This file has the blockers that jobs leave behind.

func title(u api.UpgradeInfo) string {
	text := kinds.Fill(kinds.Of(u.Software).Title, " of {cluster}", "", " from {cluster}", "", "{to}", u.Target)
	return strings.TrimSpace(text)
}

const identityHint = "add --identity FILE if the snapshot is encrypted to a key of your own"

func unfinishedRestore(f Facts) (found []api.Blocker) {
	for _, r := range f.Restores.Unfinished {
		if r.Cluster == f.Cluster && !r.Active {
			found = append(found, f.offerGivingUp(api.Blocker{
				Summary: "the etcd restore " + r.ID + " is unfinished, and blocks rollouts and backups", Run: r.ID, Since: f.findJob(r.ID).Finished,
				Step: advice.Restore.Of(f.Cluster).Run().Noting(identityHint),
			}))
		}
	}
	if len(found) > 0 {
		return found
	}
	return f.describeOpenJobs(func(j record.OpenJob) bool { return j.Kind == record.KindRestore })
}

// failedNodes returns those of a rollout that is stopped, or whose failure has suspended the cluster.
func (f Facts) failedNodes() []api.UpgradeNode {
	suspends := slices.ContainsFunc(f.Suspensions, func(s api.Suspension) bool {
		return s.Cause == store.SuspendedByFailure && !s.Since.Before(f.Rollout.Started)
	})
	if f.Rollout.Active || !f.Rollout.IsStopped() && !suspends {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.Rollout.Nodes), func(n api.UpgradeNode) bool { return n.State != string(lifecycle.Failed) })
}

func failedRollout(f Facts) (found []api.Blocker) {
	for _, n := range f.failedNodes() {
		if i := slices.IndexFunc(found, func(b api.Blocker) bool { return b.Reason == n.Message }); i >= 0 {
			found[i].Nodes = append(found[i].Nodes, n.Node)
			continue
		}
		b := f.describeFailure(n)
		if f.Rollout.IsStopped() {
			b = f.endNeedlessRecovery(f.offerGivingUp(b))
		}
		found = append(found, b)
	}
	return found
}

// absences are the verdicts that only say that a node or its cluster was not there in time.
var absences = []rollout.Verdict{
	rollout.VerdictGone, rollout.VerdictNotReady, rollout.VerdictMaintenance, rollout.VerdictOtherMachine, rollout.VerdictCordon,
	rollout.VerdictUncordon, rollout.VerdictStranded,
}

// describeFailure only keeps the stored hint while the facts of today say nothing else.
func (f Facts) describeFailure(n api.UpgradeNode) api.Blocker {
	b := api.Blocker{
		Reason: n.Message, Nodes: []string{n.Node}, Run: f.Rollout.ID, Since: n.Since, Step: f.continueRollout(),
		Summary: prefixed("the "+f.rolloutTitle()+" failed on "+n.Node, n.Message), Detail: n.Error,
	}

	health := f.findHealth(n.Node)
	isBack := health.Status == lifecycle.Healthy && health.Checked.After(n.Since) && slices.Contains(absences, rollout.Verdict(n.Message))

	switch commits := f.findBadCommits(n); {
	case f.IsWithdrawn:
		b.Step.Text = withdrawnHint
	case f.isExplained(n.Node):
		b.Evidence = []string{"It can go on when " + n.Node + " works again."}
	case isBack:
		b.Evidence = []string{n.Node + " is healthy again."}
	case f.isRolloutAbandoned():
		b.Evidence = []string{"The rollout was abandoned, so resume only ends the suspension."}
	case commits != "":
		b.Instead = []advice.Step{b.Step.If("to try the same config again")}
		b.Step = revertCommits(commits).Noting(n.Hint)
	default:
		b.Step.Text = n.Hint
		b.Instead = f.offerWithdrawal(store.SuspendedByFailure)
	}

	return b
}

func (f Facts) isRolloutAbandoned() bool {
	isByAbandon := func(s api.Suspension) bool { return s.Cause == store.SuspendedByAbandon }

	return !f.Rollout.Finished.IsZero() && slices.ContainsFunc(f.Suspensions, isByAbandon)
}

const withdrawnHint = "the inventory no longer asks for that change, so resume ends the rollout"

// findBadCommits returns the range of commits with a config that has made a node unhealthy, or "". To resume would only
// repeat that.
func (f Facts) findBadCommits(n api.UpgradeNode) string {
	started, u := f.Record.Started, f.Rollout
	if started == nil || started.Run != u.ID || !kinds.Of(u.Software).Configures || u.Withdrawn || f.Rotation != nil {
		return ""
	}
	blamesConfig := []rollout.Verdict{rollout.VerdictUndone, rollout.VerdictNotReady, rollout.VerdictManifests, rollout.VerdictWorkloads}
	if !slices.Contains(blamesConfig, rollout.Verdict(n.Message)) {
		return ""
	}
	return started.Commits
}

// revertCommits pulls first, because the commits may be a colleague's.
func revertCommits(commits string) advice.Step {
	return commitAndPush([]string{"git", "revert", "--no-edit", "--no-merges", commits})
}

func commitAndPush(programs ...[]string) advice.Step {
	return advice.RunPrograms(slices.Concat([][]string{{"git", "pull", "--rebase"}}, programs, [][]string{{"git", "push"}})...)
}

func (f Facts) resume() advice.Step { return advice.Resume.Of(f.Cluster).Run() }

// offerWithdrawal offers a commit as the other way out, if one would end the suspension of a cause.
func (f Facts) offerWithdrawal(cause string) []advice.Step {
	if !slices.ContainsFunc(f.Suspensions, func(s api.Suspension) bool { return s.Cause == cause && s.Kind != "" }) {
		return nil
	}
	if f.currentPass() != "" { // reverting the commit would delete secrets that nodes have already
		return nil
	}
	if cause == store.SuspendedByFailure {
		return []advice.Step{advice.ByHand("revert or correct it in the inventory; resume then ends this rollout").If("if the change itself is bad")}
	}
	return []advice.Step{advice.ByHand("revert the change in the inventory").If("to end it instead")}
}

func stoppedRollout(f Facts) []api.Blocker {
	if !f.Rollout.IsStopped() || len(f.failedNodes()) > 0 {
		return nil
	}
	b := api.Blocker{
		Summary: "the " + f.rolloutTitle() + " is unfinished", Detail: f.Rollout.Stopped, Run: f.Rollout.ID, Since: f.findJob(f.Rollout.ID).Finished,
		Step: f.continueRollout(), Instead: f.offerWithdrawal(store.SuspendedByStop),
	}
	if i := slices.IndexFunc(f.Suspensions, func(s api.Suspension) bool { return s.Cause == store.SuspendedByStop }); i >= 0 {
		b.Summary = "the " + f.rolloutTitle() + " was stopped by " + cmp.Or(f.Suspensions[i].By, "an operator")
		b.Detail = ""
		b.Since = f.Suspensions[i].Since
	}
	if f.CleanupError != "" {
		b.Summary = "the daemon cannot end the " + f.rolloutTitle() + " by itself"
		b.Detail = ""
		b.Step.Text = f.CleanupError
		b.Instead = nil
		return []api.Blocker{b}
	}
	for _, n := range f.Rollout.Nodes {
		// The probes only report such a node once it has had the time to boot.
		isInDoubt := n.Fallback != "" && !f.isExplained(n.Node) && f.findHealth(n.Node).Status != lifecycle.Healthy

		switch {
		case n.Recovers && n.State != string(lifecycle.Upgraded):
			b.Summary = "the recovery of " + n.Node + " is unfinished"
			b.Evidence = append(b.Evidence, "Until it has ended, its disk may still boot the Talos that has failed.")
		case isInDoubt:
			fallback := record.Fallback{Cluster: f.Cluster, Node: n.Node, Version: n.Fallback}
			b.Evidence = append(b.Evidence, "The upgrade of "+n.Node+" is installed, and not confirmed.")
			b.Instead = append(b.Instead, fallback.Command().Run().If("if "+n.Node+" cannot boot its new Talos"))
		}
	}
	if f.IsWithdrawn {
		b.Step.Text = withdrawnHint
		b.Instead = nil
	}
	return []api.Blocker{f.endNeedlessRecovery(f.offerGivingUp(b))}
}

// endNeedlessRecovery is for a node that has booted its upgrade after all. The recovery would refuse it.
func (f Facts) endNeedlessRecovery(b api.Blocker) api.Blocker {
	for _, n := range f.Rollout.Nodes {
		runs := f.findHealth(n.Node).TalosVersion
		isBack := runs != "" && runs != n.Target && f.findHealth(n.Node).Checked.After(n.Since)

		if n.Recovers && n.State != string(lifecycle.Upgraded) && isBack {
			b.Detail = ""
			b.Evidence = []string{n.Node + " has booted Talos " + runs + " after all, and needs no recovery."}
			b.Step = advice.Resume.Of(f.Cluster).With("--abandon", b.Run).Run()
			b.Instead = nil
		}
	}

	return b
}

// suspensions leaves out those that the blocker of a rollout describes.
func suspensions(f Facts) (found []api.Blocker) {
	described := map[string]bool{store.SuspendedByFailure: len(f.failedNodes()) > 0, store.SuspendedByStop: len(stoppedRollout(f)) > 0}
	for _, s := range f.Suspensions {
		if s.Cluster = f.Cluster; !described[s.Cause] {
			found = append(found, f.describeSuspension(s))
		}
	}
	return found
}

// describeSuspension gives no command for one that keeps a recovered node from the upgrade that has lost it. Its blocker names those nodes.
func (f Facts) describeSuspension(s api.Suspension) api.Blocker {
	b := s.Blocker()
	if s.Restoring || s.Kind == "" || kinds.Of(s.Kind).Version != kinds.TalosVersion {
		return b
	}
	for _, n := range f.Rollout.Nodes {
		if n.Recovers && n.State == string(lifecycle.Upgraded) {
			b.Nodes = append(b.Nodes, n.Node)
		}
	}
	if len(b.Nodes) > 0 {
		b.Evidence = []string{wording.FoldNames(b.Nodes) + " could not boot the new Talos. To resume lets a daemon install it again."}
		b.Instead = []advice.Step{f.resume().If("after that, unless a daemon runs")}
		b.Step = advice.ByHand("revert or correct talosVersion or the schematic in the inventory")
	} else if s.Cause == store.SuspendedByFailure {
		b.Instead = f.offerWithdrawal(s.Cause)
	}
	return b
}
