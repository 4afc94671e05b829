package statuscmd

import (
	"io"
	"slices"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// findUnexplainedFailures returns the newest job of each cluster if it has failed, and neither a node nor the condition shows
// that. A rollout that cannot pull its image is such a job. The history begins with the newest.
func findUnexplainedFailures(history []store.Past, conditions []api.Condition) (failed []store.Past) {
	settled := map[string]bool{}
	for _, c := range conditions {
		settled[c.Cluster] = c.Status != api.ConditionUnknown && c.Status != api.ConditionOutOfSync
	}
	for _, job := range history {
		hasNodeRows := job.Failed+job.Held > 0
		if !settled[job.Cluster] && job.Outcome == store.PastFailed && !hasNodeRows && job.Error != "" {
			failed = append(failed, job)
		}
		settled[job.Cluster] = true
	}
	return failed
}

// findFailedJobs also returns those of a cluster that is Ready, if no daemon is there to report them.
func (f fleetStatus) findFailedJobs() []store.Past {
	isSilent := func(c api.Condition) bool { return f.source == ownDaemon && c.Status == api.ConditionReady }

	return findUnexplainedFailures(f.history, slices.DeleteFunc(slices.Clone(f.conditions), isSilent))
}

func printFailedJobs(w io.Writer, failed []store.Past) {
	for _, job := range failed {
		reason := strings.TrimPrefix(job.Error, "cluster "+job.Cluster+": ")
		session.Say(w, "The last job of %s, the %s %s, has failed:\n  %s\n\n", job.Cluster, job.What(), job.ID, reason)
	}
}
