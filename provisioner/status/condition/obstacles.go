package condition

import (
	"cmp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/status/backlog"
	"github.com/talos-provision/provision/provisioner/status/diagnosis"
)

// This file has the blockers that keep a rollout from starting.

// acceptingFlags are the flags with which an operator accepts what a finding refuses.
var acceptingFlags = map[finding.Code]string{finding.CodeDowngrade: "--downgrade", finding.CodeSingleNode: "--single-node"}

func (f Facts) hasBegunRollout() bool { return len(f.Rollout.Nodes) > 0 && f.Rollout.Finished.IsZero() }

// startRollout returns the step that carries out a rollout, with the flags that its findings ask for.
func (f Facts) startRollout(r api.Rollout) advice.Step {
	if f.hasBegunRollout() && f.Rollout.Blocked != "" { // no second one may start beside it
		return f.continueRollout()
	}
	kind := kinds.Of(r.Kind)
	command := advice.Verb(kind.Command).Of(f.Cluster).WithValue("--node", r.Selection).With(strings.Fields(kind.FromInventory)...)
	if r.RotationPass != "" {
		command = f.Rotation.ContinueCommand(f.Cluster)
	}
	for _, o := range r.Findings {
		if flag, accepts := acceptingFlags[finding.Code(o.Code)]; accepts && !slices.Contains(command.Flags, flag) {
			command = command.With(flag)
		}
	}
	return command.Run()
}

// blockedRollouts returns each obstacle once, although an unhealthy etcd is in the way of every kind of rollout.
func blockedRollouts(f Facts) (found []api.Blocker) {
	if f.Rollout.IsStopped() || f.isBusy() {
		return nil
	}
	add := func(r api.Rollout) {
		if i := slices.IndexFunc(r.Findings, backlog.IsWrongVersion); i >= 0 { // to remove the other obstacles would not help
			r.Findings = r.Findings[i : i+1]
		}

		// A flag only helps once the other obstacles are gone.
		flagLength := func(o api.Obstacle) int { return len(acceptingFlags[finding.Code(o.Code)]) }
		for _, o := range slices.SortedStableFunc(slices.Values(r.Findings), func(a, b api.Obstacle) int { return flagLength(a) - flagLength(b) }) {
			isTold := slices.ContainsFunc(slices.Concat(found, missingImages(f)), func(told api.Blocker) bool { return told.Reason == o.Code })
			isExplained := isTold || f.isSymptom(o.Code, o.Nodes...) || f.awaitsTalosUpgrade(o) || f.awaitsInstallation(o)
			if !o.LeavesOut && o.Code != string(finding.CodeUnfinished) && !isExplained {
				found = append(found, f.describeObstacle(r, o))
			}
		}
	}
	for _, r := range f.rollouts() {
		add(r)
	}
	if u := f.Rollout; u.Blocked != "" && len(found) == 0 && len(f.Suspensions) == 0 && !f.isWaitOutdated() {
		add(waitingRollout(u))
	}
	return found
}

// isWaitOutdated reports whether a commit may have removed what the waiting rollout has run into. The daemon only drops
// that rollout after its own next comparison.
func (f Facts) isWaitOutdated() bool {
	if f.hasBegunRollout() || f.Comparison.Time.IsZero() {
		return false
	}

	if f.Comparison.Time.Before(f.Inventory.LastChange(f.Cluster)) {
		return true
	}

	started := f.Record.Started
	isOfInventory := started != nil && started.Automatic && started.LacksImage
	awaitsImage := slices.ContainsFunc(f.Rollout.Obstacles, func(o api.Obstacle) bool { return o.Code == kinds.CodeImageNotFound })

	return isOfInventory && awaitsImage && f.isCompared() && len(missingImages(f)) == 0
}

// awaitsInstallation reports whether an obstacle is left to unfinished installations, whose blockers know why they have ended.
func (f Facts) awaitsInstallation(o api.Obstacle) bool {
	lacksBlocker := func(node string) bool { return !f.isInOpenJob(node) && !f.isFailedInstallation(node) }

	return o.Code == string(finding.CodeNeverReady) && len(o.Nodes) > 0 && !slices.ContainsFunc(o.Nodes, lacksBlocker)
}

// awaitsTalosUpgrade reports whether an obstacle of a Kubernetes upgrade is left to a Talos upgrade that can start. One commit
// often raises both versions.
func (f Facts) awaitsTalosUpgrade(o api.Obstacle) bool {
	canStart := func(r api.Rollout) bool {
		return kinds.Of(r.Kind).Version == kinds.TalosVersion && len(backlog.ListProceeding(r)) > 0
	}

	return o.Code == string(finding.CodeTalosUnsupported) && len(o.Nodes) > 0 && slices.ContainsFunc(f.rollouts(), canStart)
}

// describeObstacle only offers the command of the rollout at once if a flag of it accepts the obstacle.
func (f Facts) describeObstacle(r api.Rollout, o api.Obstacle) api.Blocker {
	b := api.Blocker{Reason: o.Code, Nodes: o.Nodes, Summary: "the " + kinds.Of(r.Kind).Noun + " is blocked", Detail: o.Text}
	if o.LeavesOut {
		b.Summary = "the " + kinds.Of(r.Kind).Noun + " leaves out " + o.Text
		b.Detail = ""
	}

	b.Step = f.startRollout(r).After(cmp.Or(o.Hint, "remove that obstacle"))

	switch finding.Code(o.Code) {
	case finding.CodeHeld:
		b.Cause = causes.HoldBlocksJob
		b.Step = diagnosis.ReleaseNodes(f.Cluster, o.Nodes)
	case finding.CodeNeverReady:
		b.Step = advice.Install.Of(f.Cluster).Run()
	case finding.CodeConfigInvalid:
		b.Step = advice.Validate.Of(f.Cluster).Run().As(advice.StepInspect).Noting(o.Hint)
	case finding.CodeConfigBreaking: // its hint has the command that accepts the change, which nobody should run unseen
		b.Step = advice.ConfigDiff.Of(f.Cluster).Run().As(advice.StepInspect).Noting(o.Hint)
	case finding.CodeConfigUndone:
		b.Step = f.resume().Noting(o.Hint)
	case finding.CodeConfigForbidden:
		if o.Hint == verdict.RotatedSecretsHint.For(advice.Subject{Cluster: f.Cluster}) {
			b.Step = advice.Rotate.Of(f.Cluster).With("--from-cluster").Run().Noting(o.Hint)
		}
	case kinds.CodeImageNotFound:
		return f.describeMissingImage(b, r.Kind, r.Target)
	case finding.CodeDowngrade:
		b.Step = f.startRollout(r).Noting("only an operator may downgrade these nodes")
		b.Instead = []advice.Step{advice.ByHand("commit the version that they run").If("to keep it")}
	case finding.CodeTalosTooNew, finding.CodeKubernetesDowngrade:
		b.Step = advice.ByHand(o.Hint)
	case finding.CodeStorageDegraded:
		b.Step = f.startRollout(r).After("wait until the storage has recovered, or repair it")
		b.Instead = []advice.Step{f.startRollout(r).Via("--" + string(approval.DegradedStorage)).If("to accept that a node may take the last copy down")}
	case finding.CodeSingleNode:
		b.Step = f.startRollout(r).Noting(o.Hint)
	default:
	}
	return b
}

// lacksImage reports whether the last attempt at a rollout has found that the registry lacks an image of it.
func (f Facts) lacksImage(r api.Rollout) bool {
	started := f.Record.Started

	return started != nil && started.LacksImage && r.Target != "" && f.findJob(started.Run).Target == r.Target
}

// retriesPull reports whether the daemon asks again for an image that was missing, and has not got it yet.
func (f Facts) retriesPull() bool {
	started := f.Record.Started
	hasBegun := slices.ContainsFunc(f.Rollout.Nodes, func(n api.UpgradeNode) bool { return n.State != string(lifecycle.Pending) })

	return f.Rollout.Active && !hasBegun && started != nil && started.LacksImage && started.Automatic
}

// missingImages come before the jobs, because installations need that image too.
func missingImages(f Facts) (found []api.Blocker) {
	if u := f.Rollout; f.retriesPull() {
		r := api.Rollout{Kind: u.Software, Target: u.Target}
		b := api.Blocker{Reason: kinds.CodeImageNotFound, Step: f.startRollout(r)}

		return []api.Blocker{f.describeMissingImage(b, r.Kind, r.Target)}
	}

	for _, r := range f.rollouts() {
		if f.lacksImage(r) {
			past := f.findJob(f.Record.Started.Run)
			b := api.Blocker{Reason: kinds.CodeImageNotFound, Detail: past.Error, Step: f.startRollout(r)}
			found = append(found, f.describeMissingImage(b, r.Kind, r.Target))
		}
	}

	return found
}

// describeMissingImage offers no retry first, because the registry has answered.
func (f Facts) describeMissingImage(b api.Blocker, kind, target string) api.Blocker {
	b.Cause = causes.NoInstaller
	b.Summary = "an image of the " + title(api.UpgradeInfo{Software: kind, Target: target}) + " does not exist"
	if kinds.Of(kind).Version == kinds.TalosVersion && target != "" {
		b.Summary = "Talos " + target + " has no installer"
	}

	b.Evidence = []string{`The registry has answered "not found". Images are pulled before a node is changed.`}
	b.Instead = []advice.Step{b.Step.As(advice.StepRun).Noting("").If("if the image has been published since")}
	b.Step = advice.ByHand("revert or correct the version or the schematic in the inventory")

	if started := f.Record.Started; started != nil && started.Automatic && started.Commits != "" {
		b.Step = revertCommits(started.Commits)
	}

	return b
}

// waitingRollout describes the rollout that the daemon has been asked for, and cannot start or continue.
func waitingRollout(u api.UpgradeInfo) api.Rollout {
	r := api.Rollout{Kind: u.Software, Target: u.Target, Findings: u.Obstacles}
	if len(r.Findings) == 0 {
		r.Findings = []api.Obstacle{{Text: u.Blocked, Hint: "remove that obstacle; the daemon retries by itself"}}
	}
	if u.Request != nil {
		r.Kind, _ = u.Request.Kind() // a request for two kinds is never stored
		r.Selection = u.Request.Nodes
	}
	return r
}

func manualRollouts(f Facts) (found []api.Blocker) {
	for _, r := range f.rollouts() {
		b := api.Blocker{Reason: r.Kind, Nodes: backlog.ListProceeding(r), Step: f.startRollout(r)}
		if r.Automatic || len(b.Nodes) == 0 || f.Rollout.IsStopped() || f.Rollout.Waits != "" || f.lacksImage(r) {
			continue
		}
		b.Summary = wording.FoldNames(b.Nodes) + ": the " + title(api.UpgradeInfo{Software: r.Kind, Target: r.Target}) + " has not been started"
		if r.Untested {
			b.Evidence = []string{"That version is untested with this version of provision, so no daemon starts the first upgrade to it."}
		}
		found = append(found, b)
	}
	return found
}
