package condition

import (
	"cmp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/cluster/backlog"
	"github.com/talos-provision/provision/internal/cluster/probe"
	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/internal/cluster/verdict"
	"github.com/talos-provision/provision/internal/jobs/rollout"
	"github.com/talos-provision/provision/internal/util/advice"
	"github.com/talos-provision/provision/internal/util/wording"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/web"
)

// This file has the blockers that jobs leave behind, and those that keep a rollout from starting.

func title(u web.UpgradeInfo) string {
	text := rollout.Fill(rollout.Of(u.Software).Title, " of {cluster}", "", " from {cluster}", "", "{to}", u.Target)
	return strings.TrimSpace(text)
}

func unfinishedRestore(f Facts) (found []web.Blocker) {
	for _, r := range f.Restores.Unfinished {
		if r.Cluster == f.Cluster && !r.Active {
			found = append(found, f.offerGivingUp(web.Blocker{
				Message: "the etcd restore " + r.ID + " is unfinished, and blocks rollouts and backups", Run: r.ID, Since: f.findJob(r.ID).Finished,
				Hint: "add --identity FILE, unless the key of sops decrypts the snapshot", Command: advice.Restore.Of(f.Cluster).String(),
			}))
		}
	}
	if len(found) > 0 {
		return found
	}
	return f.describeOpenJobs(func(j record.OpenJob) bool { return j.Kind == record.KindRestore })
}

func staleMembers(f Facts) (found []web.Blocker) {
	for _, m := range f.Restores.Stale {
		if m.Cluster == f.Cluster && !f.isBusy() {
			found = append(found, web.Blocker{
				Nodes: []string{m.Node}, Message: prefixed(m.Node, m.Text()), Since: m.Since, Hint: "keep it powered off until it is wiped",
				Command: advice.Install.Of(f.Cluster, m.Node).With("--reinstall", m.Node).String(),
			})
		}
	}
	return found
}

// failedNodes returns those of a rollout that is stopped, or whose failure has suspended the cluster.
func (f Facts) failedNodes() []web.UpgradeNode {
	suspends := slices.ContainsFunc(f.Suspensions, func(s web.Suspension) bool {
		return s.Cause == store.SuspendedByFailure && !s.Since.Before(f.Rollout.Started)
	})
	if f.Rollout.Active || !f.Rollout.IsStopped() && !suspends {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.Rollout.Nodes), func(n web.UpgradeNode) bool { return n.State != string(lifecycle.Failed) })
}

func failedRollout(f Facts) (found []web.Blocker) {
	for _, n := range f.failedNodes() {
		if i := slices.IndexFunc(found, func(b web.Blocker) bool { return b.Reason == n.Message }); i >= 0 {
			found[i].Nodes = append(found[i].Nodes, n.Node)
			continue
		}
		b := web.Blocker{
			Reason: n.Message, Nodes: []string{n.Node}, Run: f.Rollout.ID, Since: n.Since, Command: cmp.Or(f.recoveryCommand(n.Node), f.continueCommand()),
			Message: prefixed("the "+f.rolloutTitle()+" failed on "+n.Node, prefixed(n.Message, n.Error)),
			Hint:    joinHints(n.Hint, f.withdrawalHint(store.SuspendedByFailure)),
		}
		if commits := f.findBadCommits(n); commits != "" {
			b.Hint += "; to try the same config again, run `" + b.Command + "`"
			b.Command = revertCommand(commits)
		}
		if f.Rollout.IsStopped() {
			b = f.offerGivingUp(b)
		}
		found = append(found, b)
	}
	return found
}

// recoveryCommand returns the command that brings a node back which the last upgrade has lost, or "".
func (f Facts) recoveryCommand(node string) string {
	turn := first(f.Rollout.Nodes, func(n web.UpgradeNode) bool { return n.Node == node })
	status := first(f.Nodes, func(n web.NodeStatus) bool { return n.Node == node })
	if turn.Fallback == "" || !probe.MayNetBoot(status.Health) {
		return ""
	}
	return record.Fallback{Cluster: f.Cluster, Node: node, Version: turn.Fallback}.Command().String()
}

// findBadCommits returns the range of commits with a config that has made a node unhealthy, or "". To resume would only
// repeat that.
func (f Facts) findBadCommits(n web.UpgradeNode) string {
	started, u := f.Record.Started, f.Rollout
	if started == nil || started.Run != u.ID || !rollout.Of(u.Software).Configures || u.Withdrawn || f.Rotation != nil {
		return ""
	}
	blamesConfig := []upgrade.Verdict{upgrade.VerdictUndone, upgrade.VerdictNotReady, upgrade.VerdictManifests, upgrade.VerdictWorkloads}
	if !slices.Contains(blamesConfig, upgrade.Verdict(n.Message)) {
		return ""
	}
	return started.Commits
}

// revertCommand pulls first, because the commits may be a colleague's.
func revertCommand(commits string) string {
	return "git pull --rebase && git revert --no-edit --no-merges " + commits + " && git push"
}

// withdrawalHint offers a commit as the other way out, if one would end the suspension of a cause.
func (f Facts) withdrawalHint(cause string) string {
	if !slices.ContainsFunc(f.Suspensions, func(s web.Suspension) bool { return s.Cause == cause && s.Kind != "" }) {
		return ""
	}
	if f.currentPass() != "" { // reverting the commit would delete secrets that nodes have already
		return ""
	}
	if cause == store.SuspendedByFailure {
		return "if the change itself is bad, revert or correct it in the inventory; once that is done, resume ends this rollout instead"
	}
	return "to end it instead, revert the change in the inventory"
}

// AdviseWithdrawn replaces the advice on a rollout whose change the inventory no longer asks for.
func AdviseWithdrawn(c *web.Condition, run string) {
	for i, b := range c.Blockers {
		isRollout := b.Code == web.BlockerRolloutFailed || b.Code == web.BlockerRolloutStopped
		if isRollout && b.Run == run && b.Command == rollout.ResumeCommand(c.Cluster) {
			c.Blockers[i].Hint = "the inventory no longer asks for that change, so resume ends the rollout"
		}
	}
}

func stoppedRollout(f Facts) []web.Blocker {
	if !f.Rollout.IsStopped() || len(f.failedNodes()) > 0 {
		return nil
	}
	b := web.Blocker{
		Message: prefixed("the "+f.rolloutTitle()+" is unfinished", f.Rollout.Stopped), Run: f.Rollout.ID, Since: f.findJob(f.Rollout.ID).Finished,
		Hint: f.withdrawalHint(store.SuspendedByStop), Command: f.continueCommand(),
	}
	if i := slices.IndexFunc(f.Suspensions, func(s web.Suspension) bool { return s.Cause == store.SuspendedByStop }); i >= 0 {
		b.Message, b.Since = "the "+f.rolloutTitle()+" was stopped by "+cmp.Or(f.Suspensions[i].By, "an operator"), f.Suspensions[i].Since
	}
	if f.CleanupError != "" {
		b.Message = "the daemon cannot end the " + f.rolloutTitle() + " by itself"
		b.Hint = f.CleanupError
		return []web.Blocker{b}
	}
	for _, n := range f.Rollout.Nodes {
		if n.Fallback != "" { // the probes only report such a node once it has had the time to boot
			fallback := record.Fallback{Cluster: f.Cluster, Node: n.Node, Version: n.Fallback}
			b.Hint = joinHints("the upgrade of "+n.Node+" is installed, and not confirmed: "+fallback.Remedy(true), b.Hint)
		}
	}
	return []web.Blocker{f.offerGivingUp(b)}
}

// suspensions leaves out those that the blocker of a rollout describes.
func suspensions(f Facts) (found []web.Blocker) {
	described := map[string]bool{store.SuspendedByFailure: len(f.failedNodes()) > 0, store.SuspendedByStop: len(stoppedRollout(f)) > 0}
	for _, s := range f.Suspensions {
		if s.Cluster = f.Cluster; !described[s.Cause] {
			found = append(found, f.describeSuspension(s))
		}
	}
	return found
}

// describeSuspension gives no command for one that keeps a recovered node from the upgrade that has lost it. Its blocker names those nodes.
func (f Facts) describeSuspension(s web.Suspension) web.Blocker {
	b := s.Blocker()
	if s.Restoring || s.Kind == "" || rollout.Of(s.Kind).Version != rollout.TalosVersion {
		return b
	}
	for _, n := range f.Rollout.Nodes {
		if n.Recovers && n.State == string(upgrade.Upgraded) {
			b.Nodes = append(b.Nodes, n.Node)
		}
	}
	if len(b.Nodes) > 0 {
		b.Hint = wording.FoldNames(b.Nodes) + " could not boot the new Talos, so revert or correct talosVersion or the schematic in the inventory; a running daemon then ends this, and otherwise `" +
			b.Command + "` does; to resume earlier lets a daemon install the same Talos again"
		b.Command = ""
	}
	return b
}

// acceptingFlags are the flags with which an operator accepts what a finding refuses.
var acceptingFlags = map[upgrade.Code]string{upgrade.CodeDowngrade: "--downgrade", upgrade.CodeSingleNode: "--single-node"}

// rolloutCommand returns the command that carries out a rollout, with the flags that its findings ask for.
func (f Facts) rolloutCommand(r web.Rollout) string {
	hasBegun := len(f.Rollout.Nodes) > 0 && f.Rollout.Finished.IsZero()
	if hasBegun && f.Rollout.Blocked != "" { // no second one may start beside it
		return f.continueCommand()
	}
	kind := rollout.Of(r.Kind)
	command := advice.Verb(kind.Command).Of(f.Cluster).WithValue("--node", r.Selection).With(strings.Fields(kind.FromInventory)...)
	for _, o := range r.Findings {
		if flag, accepts := acceptingFlags[upgrade.Code(o.Code)]; accepts {
			command = command.With(flag)
		}
	}
	return command.String()
}

// blockedRollouts returns each obstacle once, although an unhealthy etcd is in the way of every kind of rollout.
func blockedRollouts(f Facts) (found []web.Blocker) {
	if f.Rollout.IsStopped() || f.isBusy() {
		return nil
	}
	add := func(r web.Rollout) {
		// A flag only helps once the other obstacles are gone.
		flagLength := func(o web.Obstacle) int { return len(acceptingFlags[upgrade.Code(o.Code)]) }
		for _, o := range slices.SortedStableFunc(slices.Values(r.Findings), func(a, b web.Obstacle) int { return flagLength(a) - flagLength(b) }) {
			isTold := slices.ContainsFunc(found, func(told web.Blocker) bool { return told.Reason == o.Code })
			if !o.LeavesOut && o.Code != string(upgrade.CodeUnfinished) && !isTold {
				found = append(found, f.describeObstacle(r, o))
			}
		}
	}
	for _, r := range f.rollouts() {
		add(r)
	}
	if u := f.Rollout; u.Blocked != "" && len(found) == 0 && len(f.Suspensions) == 0 {
		add(waitingRollout(u))
	}
	return found
}

func (f Facts) describeObstacle(r web.Rollout, o web.Obstacle) web.Blocker {
	effect := " is blocked: "
	if o.LeavesOut {
		effect = " leaves out "
	}

	b := web.Blocker{Reason: o.Code, Nodes: o.Nodes, Message: "the " + rollout.Of(r.Kind).Noun + effect + o.Text, Hint: o.Hint, Command: f.rolloutCommand(r)}
	switch upgrade.Code(o.Code) {
	case upgrade.CodeHeld:
		b.Hint = "wait until the machine may be changed again"
		b.Command = advice.Release.Of(f.Cluster, o.Nodes...).String()
	case upgrade.CodeNeverReady:
		b.Command = advice.Install.Of(f.Cluster).String()
	case upgrade.CodeConfigInvalid:
		b.Command = "provision inventory validate"
	case upgrade.CodeConfigBreaking: // its hint has the command that accepts the change, which nobody should run unseen
		b.Command = advice.ConfigDiff.Of(f.Cluster).String()
	case upgrade.CodeConfigUndone:
		b.Command = rollout.ResumeCommand(f.Cluster)
	case upgrade.CodeConfigForbidden:
		if o.Hint == verdict.RotatedSecretsHint.For(advice.Subject{Cluster: f.Cluster}) {
			b.Command = advice.Rotate.Of(f.Cluster).With("--from-cluster").String()
		}
	case rollout.CodeImageNotFound:
		if started := f.Record.Started; started != nil && started.Automatic && started.Commits != "" {
			b.Command = revertCommand(started.Commits)
		}
	case upgrade.CodeDowngrade:
		b.Hint = "only an operator may downgrade these nodes; or commit the version that they run"
	default:
	}
	return b
}

// waitingRollout describes the rollout that the daemon has been asked for, and cannot start or continue.
func waitingRollout(u web.UpgradeInfo) web.Rollout {
	r := web.Rollout{Kind: u.Software, Findings: u.Obstacles}
	if len(r.Findings) == 0 {
		r.Findings = []web.Obstacle{{Text: u.Blocked, Hint: "the daemon retries by itself"}}
	}
	if u.Request != nil {
		r.Kind, _ = u.Request.Kind() // a request for two kinds is never stored
		r.Selection = u.Request.Nodes
	}
	return r
}

func manualRollouts(f Facts) (found []web.Blocker) {
	for _, r := range f.rollouts() {
		b := web.Blocker{Reason: r.Kind, Nodes: backlog.ListProceeding(r), Command: f.rolloutCommand(r)}
		if r.Automatic || len(b.Nodes) == 0 || f.Rollout.IsStopped() || f.Rollout.Waits != "" {
			continue
		}
		b.Message = wording.FoldNames(b.Nodes) + ": the " + title(web.UpgradeInfo{Software: r.Kind, Target: r.Target}) + " has not been started"
		found = append(found, b)
	}
	return found
}
