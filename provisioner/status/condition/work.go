package condition

import (
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/status/backlog"
	"github.com/talos-provision/provision/provisioner/status/diagnosis"
)

// This file has the work that is left for the nodes, and the blockers of the part that needs an operator.

// listWork leaves out what a running job may be doing.
func (f Facts) listWork() []api.NodeWork {
	facts := f.Backlog
	facts.Rollouts = f.rollouts()
	facts.RolloutPause = f.findRolloutPause()

	return slices.DeleteFunc(backlog.ListWork(facts), func(w api.NodeWork) bool { return f.isBusy() && w.By == api.ByOperator })
}

func (f Facts) findRolloutPause() string {
	switch u := f.Rollout; {
	case len(f.Suspensions) > 0:
		return backlog.ReasonSuspended
	case u.IsStopped():
		return backlog.ReasonOtherJob
	case u.Blocked != "" && backlog.IsBlocked(waitingRollout(u)):
		return backlog.ReasonRetry
	}

	return ""
}

// hasDaemonWork reports whether the daemon goes on without an operator.
func (f Facts) hasDaemonWork(isWanted func(kind string) bool) bool {
	return slices.ContainsFunc(f.listWork(), func(w api.NodeWork) bool {
		waitsForTime := w.Reason == backlog.ReasonWindow || w.Reason == backlog.ReasonRetry

		return isWanted(w.Kind) && (w.By == api.ByDaemon || waitsForTime)
	})
}

func isInstall(kind string) bool { return kind == backlog.KindInstall }

func isRollout(kind string) bool {
	return kind != backlog.KindInstall && kind != backlog.KindDeleteFile
}

// uninstalledNodes returns a blocker for the nodes with install: true that are no members, unless the daemon or an open job sees to them.
func uninstalledNodes(f Facts) (found []api.Blocker) {
	for _, work := range f.listWork() {
		needsOperator := work.By == api.ByOperator || work.Reason == backlog.ReasonHeld
		nodes := slices.DeleteFunc(slices.Clone(work.Nodes), f.isInOpenJob)

		if needsOperator && !isRollout(work.Kind) && len(nodes) > 0 {
			found = append(found, f.describeUninstalled(work, nodes))
		}
	}

	return found
}

func (f Facts) isInOpenJob(node string) bool {
	return slices.ContainsFunc(f.describeOpenJobs(func(j record.OpenJob) bool { return !j.IsRollout() }), func(b api.Blocker) bool {
		return slices.Contains(b.Nodes, node)
	})
}

func (f Facts) describeUninstalled(work api.NodeWork, nodes []string) api.Blocker {
	b := api.Blocker{Reason: work.Kind, Nodes: nodes, Step: advice.Install.Of(f.Cluster, nodes...).Run()}
	cause := "not installed"

	switch work.Reason {
	case backlog.ReasonRemoved:
		cause = "removed from the cluster, but still in the inventory with install: true"
		b.Cause = causes.FileLeft
		b.Step = f.deleteFiles(nodes)
		b.Instead = []advice.Step{diagnosis.ReleaseNodes(f.Cluster, nodes).Noting("").If("only if it is to be installed again")}
	case backlog.ReasonHeld:
		cause = "on hold, and not installed"
		b.Step = diagnosis.ReleaseNodes(f.Cluster, nodes)
	case backlog.ReasonIncomplete:
		cause = "not installed, because the inventory lacks a role, an address or an install disk"
		b.Step = advice.ClusterInit.Of(f.Cluster).Run()
	case backlog.ReasonNoCommit:
		cause = "not installed, and the daemon only installs a node once, after the commit that adds it"
	}

	b.Summary = wording.FoldNames(nodes) + ": " + cause
	if b.Step.Runs(advice.Install) {
		b = f.explainFailure(b)
	}

	return b
}

func (f Facts) deleteFiles(nodes []string) advice.Step {
	var files []string
	for _, n := range f.Backlog.Nodes {
		if slices.Contains(nodes, n.Name) {
			files = append(files, n.File)
		}
	}

	if f.Inventory.Commit == nil {
		return advice.RunPrograms(append([]string{"rm"}, files...))
	}

	return commitAndPush(append([]string{"git", "rm"}, files...), []string{"git", "commit", "-m", "Remove " + wording.FoldNames(nodes)})
}

// missingControlPlanes puts their installation before a rollout, which an etcd without them cannot spare a member for.
func missingControlPlanes(f Facts) []api.Blocker {
	if !f.Rollout.IsStopped() && len(f.rollouts()) == 0 {
		return nil
	}

	return slices.DeleteFunc(uninstalledNodes(f), func(b api.Blocker) bool { return !slices.ContainsFunc(b.Nodes, f.isMissingControlPlane) })
}

func (f Facts) isMissingControlPlane(node string) bool {
	return isUnwellControlPlane(f.findHealth(node))
}

func isUnwellControlPlane(h api.NodeHealth) bool {
	return h.Machine.ControlPlane && h.Status != lifecycle.Healthy
}

// leftOutNodes returns a blocker for each finding that keeps some nodes out of a rollout, once no other node is left to it.
func leftOutNodes(f Facts) (found []api.Blocker) {
	if f.Rollout.IsStopped() {
		return nil
	}

	for _, r := range f.rollouts() {
		if len(backlog.ListProceeding(r)) > 0 {
			continue
		}

		for _, o := range r.Findings {
			differs := slices.ContainsFunc(r.Nodes, func(n api.RolloutNode) bool { return slices.Contains(o.Nodes, n.Node) })
			isTold := slices.ContainsFunc(found, func(b api.Blocker) bool { return b.Reason == o.Code })

			if o.LeavesOut && differs && !isTold && !f.isSymptom(o.Code, o.Nodes...) {
				found = append(found, f.describeObstacle(r, o))
			}
		}
	}

	return found
}
