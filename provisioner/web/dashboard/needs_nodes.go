package dashboard

import (
	"cmp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

// addNodes adds what each node needs.
func (l *needList) addNodes(now *snapshot) {
	for _, n := range now.nodes {
		c := now.findCondition(n.Cluster)
		needs := []need{n.healthNeed(c), n.holdNeed()}
		_, hasCause := condition.FindCause(c, n.Node)
		if !hasCause && !condition.IsOvercome(*n.record(), n.Health, c) { // otherwise the advice of its last job is outdated
			needs = append(needs, n.stateNeed(now))
		}
		for _, wanted := range needs {
			if wanted.Cause != "" {
				wanted.alike += n.gist(wanted.Remedy)
				l.add(wanted)
			}
		}
	}
}

// gist is the same for the remedies of two nodes that differ only in their names and numbers, such as addresses.
func (n nodeRow) gist(remedy string) string {
	words := slices.DeleteFunc(strings.Fields(remedy), func(word string) bool {
		word = strings.Trim(word, "`,;:.")
		return word == n.Node || word == n.Cluster || word == n.ID() || strings.ContainsAny(word, "0123456789")
	})
	return strings.Join(words, " ")
}

// with returns the one place of a node's need. No command can name a node that has left the inventory.
func (n nodeRow) with(a action) []place {
	if n.Inventory == nil && a.verb != advice.Release {
		a = action{}
	}
	return []place{{Cluster: n.Cluster, Nodes: []string{n.Node}, action: a}}
}

// holdNeed returns the need of a node that is on hold, or the zero need.
func (n nodeRow) holdNeed() need {
	if n.Hold == nil {
		return need{}
	}
	held := need{
		Kind: needOnHold, Cause: cmp.Or(advice.Quote(n.Hold.Reason), "no reason was given") + " (" + cmp.Or(n.Hold.By, "somebody") + ")",
		Remedy: "release it to allow work on it again", Places: n.with(action{verb: advice.Release}),
	}
	switch {
	case n.Hold.Removed && n.Inventory != nil: // a release would let the next run install it again
		held.Remedy, held.Places = "delete its file from the inventory, or set `install: false`", n.with(action{})
	case n.Hold.Removed && !n.Hold.ToMaintenance: // the deletion of its file has ended the hold of a finished removal
		held.Remedy, held.Places = "finish its removal with "+advice.Remove.Of(n.Cluster, n.Node).Inline(), n.with(action{})
	}
	return held
}

// stateNeed returns the need that follows from the state of a node, or the zero need.
func (n nodeRow) stateNeed(now *snapshot) need {
	r := n.record()
	state := lifecycle.State(r.State)
	switch {
	case n.Frozen:
		return need{
			Kind: needConflict, Cause: "nothing distinguishes these nodes from others", Link: "/collisions", More: "The shared values",
			Remedy: "give each one a `boardSerial`, `uuid`, `mac` or `bmc.address` that only it has", Places: n.with(action{}),
		}
	case n.HeldByHold(), state == lifecycle.Failed && n.Rollout != nil && n.Rollout.IsStopped(): // their rows name the node
		return need{}
	case state == lifecycle.Held && r.Cause == "" && r.Error == "": // its hold has ended, and the condition has what a rollout still needs
		return need{}
	case state.GivenUp():
		return n.failureNeed(now)
	case state == lifecycle.Installed && install.Ended(*r, api.UntilReady):
		return need{
			Kind: needPerson, Cause: "the cluster has no CNI", Places: n.with(n.retry(now)),
			Remedy: "install one, with the kubeconfig of `provision cluster kubeconfig`; the command then follows the nodes to Ready",
		}
	case n.leftByItsRun(now):
		return need{Kind: needHeld, Cause: "the job was stopped before these nodes were done", Remedy: "resume the job", Places: n.with(n.retry(now))}
	case install.AsksPerson(*r):
		return need{Kind: needPerson, Cause: "no BMC can power the machine on", Remedy: r.Message, Places: n.with(action{})}
	case n.Late():
		return need{Kind: needLate, Cause: n.Job().Text + ", which usually takes " + usually(r.Usual.Seconds), Remedy: "check the machine's console", Places: n.with(action{})}
	}
	return need{}
}

// failureNeed returns the need of a node that is Failed or Held. Like the summary of a run, it proposes
// another attempt after a failure, and a plan for a node that was left alone.
func (n nodeRow) failureNeed(now *snapshot) need {
	r := n.record()
	f, a := need{Kind: needFailed, Cause: cmp.Or(r.Cause, r.Message, "unknown cause"), Detail: r.Error, Remedy: r.Hint}, n.retry(now)
	if r.State == string(lifecycle.Held) {
		f.Kind = needHeld
	}
	switch cause := api.Cause(r.Cause); {
	case cause == api.CauseHeld:
		f.Cause, f.Detail, f.Remedy = "skipped for a hold that has been released", "", "retry them"
	case cause == "": // a rollout has given it up, and no installation
		a = action{verb: advice.Plan}
	case f.Kind == needHeld && cause != api.CauseTooManyFailures:
		a = action{verb: advice.Plan, until: a.until}
	}
	f.Places = n.with(a)
	return f
}

// retry returns the installation of the node with the limits of its last one (I16).
func (n nodeRow) retry(now *snapshot) action {
	r, run := n.record(), now.runOf(n)
	return action{verb: advice.Install, until: cmp.Or(r.Until, run.Until), maxFailures: cmp.Or(r.MaxFailures, run.MaxFailures)} // older records have none
}

// leftByItsRun reports whether the node's run has ended while the node was on its way.
func (n nodeRow) leftByItsRun(now *snapshot) bool {
	return !now.runOf(n).Finished.IsZero() && !install.Ended(*n.record(), api.Goal(n.record().Goal))
}

// runOf returns the run that worked on a node last, or the zero run if the daemon does not list it.
func (s *snapshot) runOf(n nodeRow) api.RunInfo {
	if i := slices.IndexFunc(s.runs, func(r api.RunInfo) bool { return r.ID == n.record().Run && r.Cluster == n.Cluster }); i >= 0 {
		return s.runs[i]
	}
	return api.RunInfo{}
}

// installs reports whether a run of the cluster is under way.
func (s *snapshot) installs(cluster string) bool {
	return slices.ContainsFunc(s.runs, func(r api.RunInfo) bool { return r.Cluster == cluster && r.Finished.IsZero() })
}

// addRuns adds the runs that ended for a reason of their own, such as an image that could not be fetched.
func (l *needList) addRuns(now *snapshot, c commands) {
	for _, r := range now.runs {
		if r.Error != "" && !r.Stopped && !now.installs(r.Cluster) {
			l.add(need{
				Kind: needStopped, Cause: "the job of " + r.Cluster + " ended early", Detail: r.Error, Link: runURL(r.ID), More: "The job",
				Places: []place{{Cluster: r.Cluster, Command: c.forNodes(action{verb: advice.Plan, until: r.Until}, r.Cluster, nil)}},
			})
		}
	}
}
