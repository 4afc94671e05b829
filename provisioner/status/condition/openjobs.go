package condition

import (
	"encoding/json"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/diagnosis"
)

// This file has the blockers of the open jobs that no process works on (I29).

// findUrgent returns a finder for the open jobs of a kind that a plain `resume` would continue.
func findUrgent(kind string) func(Facts) []api.Blocker {
	return func(f Facts) []api.Blocker {
		return f.describeOpenJobs(func(j record.OpenJob) bool { return j.Kind == kind && !f.canWait(j) })
	}
}

// findWaiting returns a finder for the open jobs of a kind that the cluster runs without. They come after its health.
func findWaiting(kind string) func(Facts) []api.Blocker {
	return func(f Facts) []api.Blocker {
		return f.describeOpenJobs(func(j record.OpenJob) bool { return j.Kind == kind && f.canWait(j) })
	}
}

// canWait is also true for new nodes that have failed to install, because the cluster runs without them. It does not run well
// without a control plane that has got its config.
func (f Facts) canWait(j record.OpenJob) bool {
	addsNodes := j.Kind == record.KindInstall && len(j.Targets) == 0
	hasFailed := addsNodes && f.findJob(j.Run).Outcome == store.PastFailed

	nodes, _ := inventory.ParseHostlist(j.Nodes) // a rollout names none
	isMissed := slices.ContainsFunc(nodes, func(name string) bool { return f.findHealth(name).Member && f.isMissingControlPlane(name) })

	return j.Overtaken || hasFailed && !isMissed
}

// findContinuation returns the stopped rollout's own command if `resume` would take up another job instead, or "".
func (f Facts) findContinuation() string {
	isAhead := func(j record.OpenJob) bool { return !j.Overtaken && j.Run != f.Rollout.ID }
	own := first(f.Record.Open, func(j record.OpenJob) bool { return j.IsRollout() && j.Run == f.Rollout.ID })

	var request api.UpgradeRequest
	if !slices.ContainsFunc(f.Record.Open, isAhead) || f.IsWithdrawn || json.Unmarshal(own.Request, &request) != nil {
		return ""
	}

	if request.Continue {
		return own.Command
	}

	return own.Command + " --continue"
}

// pressingInstallations come before a stopped rollout, which cannot go on while a member is wiped or missing from etcd.
func pressingInstallations(f Facts) []api.Blocker {
	isMissed := func(name string) bool {
		h := f.findHealth(name)

		return f.isMissingControlPlane(name) || h.Member && h.Status.Failing() && !f.isExplained(name)
	}

	return slices.DeleteFunc(findUrgent(record.KindInstall)(f), func(b api.Blocker) bool { return !slices.ContainsFunc(b.Nodes, isMissed) })
}

// abandonedRemovals returns the members that a removal still holds, although its job was given up.
func abandonedRemovals(f Facts) (found []api.Blocker) {
	for _, hold := range f.Holds {
		if !hold.Removed || !f.findHealth(hold.Node).Member || f.isBusy() || f.isInOpenJob(hold.Node) {
			continue
		}

		command := advice.Remove.Of(f.Cluster, hold.Node)
		if hold.ToMaintenance {
			command = command.With("--to-maintenance")
		}

		release := diagnosis.ReleaseNodes(f.Cluster, []string{hold.Node}).Noting("")

		b := api.Blocker{Reason: record.KindRemoval, Nodes: []string{hold.Node}, Since: hold.Since, Summary: "the removal of " + hold.Node + " was given up"}
		b.Step = command.Run()
		b.Instead = []advice.Step{release.If("to keep it")}

		if f.findHealth(hold.Node).Status == lifecycle.Healthy {
			b.Step = release
			b.Instead = []advice.Step{command.Run().If("to remove it after all")}
		}

		found = append(found, b)
	}

	return found
}

// unbegunRollouts leaves out the one that has reached a node, whose records say more.
func unbegunRollouts(f Facts) []api.Blocker {
	return f.describeOpenJobs(func(j record.OpenJob) bool {
		hasBegun := j.Run == f.Rollout.ID && f.Rollout.IsStopped()
		return j.IsRollout() && !hasBegun
	})
}

func (f Facts) describeOpenJobs(selects func(record.OpenJob) bool) (found []api.Blocker) {
	for _, j := range f.Record.Open {
		if selects(j) {
			found = append(found, f.describeOpenJob(j))
		}
	}
	return found
}

// describeOpenJob has the kind of the job as its reason.
func (f Facts) describeOpenJob(j record.OpenJob) api.Blocker {
	past := f.findJob(j.Run)
	name := kinds.NameJob(j.Kind, j.Run, j.Nodes)
	b := api.Blocker{Reason: j.Kind, Run: j.Run, Since: past.Finished, Summary: name + " is unfinished", Detail: past.Error, Step: f.resume()}
	b.Nodes, _ = inventory.ParseHostlist(j.Nodes) // a rollout names none
	order := advice.RunLine(j.Command)
	swapped := listSwapped(j)
	switch {
	case len(swapped) > 0 && len(swapped) == len(b.Nodes):
		b.Detail = "the hardware has changed since it was confirmed, so it has wiped nothing there"
		b.Step = advice.Install.Of(f.Cluster, swapped...).With("--reinstall", wording.FoldNames(swapped)).Run()
	case j.Request == nil && j.Kind == record.KindRemoval:
		b.Step = order.Noting("add the flags of the first attempt, such as --dead")
	case j.Kind == record.KindRestore:
		b.Step = order.Noting(identityHint)
	case j.Kind == record.KindWipe && f.Rollout.ID == j.Run && f.Rollout.Finished.IsZero():
		b.Step.Text = "resume only finishes its reboot; after that, run `" + j.Command + "`"
		return b
	case j.Overtaken:
		b.Step = order.Noting("another job or a suspension has come since, so resume does not continue it")
	default:
		b.Step.Text = "resume continues `" + j.Command + "`"
	}
	if f.haveComeBack(j) {
		return f.offerWipeAnyway(j, b)
	}
	if j.Kind == record.KindInstall && len(swapped) == 0 {
		b = f.explainFailure(b)
	}
	return f.offerGivingUp(b)
}

// haveComeBack reports whether all that is left of a job are nodes which were silent at its order, and run their installation again.
func (f Facts) haveComeBack(j record.OpenJob) bool {
	nodes, _ := inventory.ParseHostlist(j.Nodes) // a rollout names none

	var removal api.RemovalRequest

	isForDead := j.Kind == record.KindRemoval && json.Unmarshal(j.Request, &removal) == nil && removal.Dead
	isForWipe := j.Kind == record.KindInstall && len(j.Targets) > 0

	isStillDue := func(name string) bool {
		failure, h := f.findFailure(name), f.findHealth(name)
		runs := h.Status == lifecycle.Healthy || h.Status == lifecycle.Degraded

		if isForDead {
			return !runs
		}

		wasRefused := api.Cause(failure.Cause) == api.CauseConfigured
		mayRun := runs || !h.Checked.After(failure.Since)

		if f.isUnseen(j, name) {
			runsSinceOrder := runs && h.Checked.After(f.findJob(j.Run).Started)

			return !runsSinceOrder && (!wasRefused || !mayRun)
		}

		isUntouched := failure.Attempts == 0 && mayRun

		return !wasRefused || h.Status != lifecycle.Healthy && !isUntouched
	}

	return (isForDead || isForWipe) && len(nodes) > 0 && !slices.ContainsFunc(nodes, isStillDue)
}

// isUnseen reports whether an order has found no installation on a node, and has not wiped it. It refuses any that runs there now.
func (f Facts) isUnseen(j record.OpenJob, name string) bool {
	target := first(j.Targets, func(t record.Target) bool { return t.Node == name })
	isWrong := api.Cause(f.findFailure(name).Cause) == api.CauseInstalledDiffers

	return target.Unseen && !target.Emptied && !isWrong
}

// offerWipeAnyway makes a step that keeps the nodes the next one. Only a new order wipes them, so the job must end first (I15).
func (f Facts) offerWipeAnyway(j record.OpenJob, b api.Blocker) api.Blocker {
	wipe := advice.RunLine(j.Command).If("to wipe it anyway, once the job is given up")
	if j.Kind == record.KindRemoval {
		wipe = advice.Remove.Of(f.Cluster, b.Nodes...).Run().If("to wipe and remove it anyway")
	}

	b.Detail = ""
	b.Instead = []advice.Step{wipe}

	if slices.ContainsFunc(b.Nodes, func(name string) bool { return f.findHealth(name).Status != lifecycle.Healthy }) {
		b.Evidence = []string{wording.FoldNames(b.Nodes) + " has come back, and is not known to be healthy yet."}
		b.Step = f.awaitHealth()

		return f.offerGivingUp(b)
	}

	b.Evidence = []string{wording.FoldNames(b.Nodes) + " has come back, and is healthy."}
	b.Step = advice.Resume.Of(f.Cluster).With("--abandon", b.Run).Run()

	return b
}

func (f Facts) awaitHealth() advice.Step { return diagnosis.AwaitHealth(f.Cluster) }

// listSwapped returns the targets whose wipe needs a new order.
func listSwapped(j record.OpenJob) (names []string) {
	for _, target := range j.Targets {
		if target.BootsOldDisk && !target.Reinstalled {
			names = append(names, target.Node)
		}
	}

	return names
}

// offerGivingUp adds the last alternative of a job. For the pass of a rotation, unfinishedRotation has the offer.
func (f Facts) offerGivingUp(b api.Blocker) api.Blocker {
	if b.Run == f.Rollout.ID && f.currentPass() != "" {
		return b
	}
	b.Instead = append(b.Instead, advice.Resume.Of(f.Cluster).With("--abandon", b.Run).Run().If("to give it up"))
	return b
}

// findJob returns the zero value for a job that the history lacks.
func (f Facts) findJob(id string) api.Job {
	return first(f.Jobs, func(j api.Job) bool { return j.ID == id })
}
