package dashboard

import (
	"cmp"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/status/condition"
	"github.com/talos-provision/provision/provisioner/status/probe"
)

// The groups of nodes by their health.
var (
	groupDown     = group{"down", "down", "✕"}
	groupDegraded = group{"degraded", "degraded", "▲"}
	groupHealthy  = group{"healthy", "healthy", "●"}
	groupUnknown  = group{"unknown", "of unknown health", "?"}

	// groupJobFailed must not look like an outage.
	groupJobFailed = group{"job-failed", "healthy with a failed job", "!"}
)

// healthGroups has the colour and the symbol of each health. Any other is groupNew.
var healthGroups = map[lifecycle.Health]group{
	lifecycle.Down: groupDown, lifecycle.Degraded: groupDegraded, lifecycle.Progressing: groupBusy, lifecycle.Healthy: groupHealthy, lifecycle.HealthUnknown: groupUnknown,
}

func healthOutcome(h lifecycle.Health) outcome {
	if h == lifecycle.NotMember {
		return outcome{groupNew, "Not a member"}
	}
	h = cmp.Or(h, lifecycle.HealthUnknown)
	return outcome{cmp.Or(healthGroups[h], groupNew), string(h)}
}

func syncOutcome(s api.SyncStatus) outcome {
	switch s {
	case api.Synced:
		return outcome{groupOver, "Synced"}
	case api.OutOfSync:
		return outcome{group{groupHeld.Key, groupHeld.Name, "≠"}, "Out of sync"}
	case api.SyncPending:
		return outcome{groupHeld, "Pending"}
	case api.SyncUnknown:
	}
	return outcome{groupUnknown, "Unknown"}
}

// group returns the node's part of a bar. Only a probe makes it green, and never its last job.
func (n nodeRow) group() group {
	switch job := groupOf(n.State()); {
	case n.Health.Status.Failing():
		return healthGroups[n.Health.Status]
	case job == groupFailed && n.Health.Status == lifecycle.Healthy:
		return groupJobFailed
	case job == groupBusy && n.Rollout != nil && n.Rollout.IsStopped(): // nothing is in progress, so its health counts
	case job != groupDone && job != groupNew:
		return job
	case n.Health.Status == lifecycle.NotMember, job == groupNew && !n.Health.Member:
		return groupNew
	}
	return healthOutcome(n.Health.Status).group
}

// JobDone reports whether the node's last job has reached its end. Such nodes look alike, whatever the job was.
func (n nodeRow) JobDone() bool { return groupOf(n.State()) == groupDone }

// Ailing reports whether the node's health has more to say than its last job.
func (n nodeRow) Ailing() bool {
	return n.Health.Status.Failing() || n.Health.Hint != "" && n.record().Error == ""
}

// powerLifetime is how long what a job has seen of the power counts as current.
const powerLifetime = 2 * time.Minute

// seeStatuses gives each node its health and its sync status, and what the probe has seen of its machine.
func (s *snapshot) seeStatuses(statuses []api.NodeStatus) {
	for _, status := range statuses {
		if n := s.node(status.Cluster, status.Node); n != nil {
			h := status.Health
			n.Health, n.Sync = h, status.Sync
			n.role.see(h.Role, h.Checked)
			n.talos.see(h.TalosVersion, h.Checked)
			n.kubernetes.see(h.KubernetesVersion, h.Checked)
		}
	}
	for i := range s.nodes {
		n := &s.nodes[i]
		if h := n.Health; s.time.Sub(n.Power.Time) > powerLifetime || h.Status != lifecycle.Progressing && h.Checked.After(n.Power.Time) {
			n.Power = sighting{}
		}
		n.Power.see(strings.ToLower(n.Health.Power), n.Health.PowerSeen)
	}
}

// healthNeed returns the need of a member whose health no blocker explains, or the zero need. A hold silences it.
func (n nodeRow) healthNeed(c api.Condition) need {
	h := n.Health
	kind := map[lifecycle.Health]needKind{lifecycle.Down: needDown, lifecycle.Degraded: needDegraded, lifecycle.HealthUnknown: needUnprobed}[h.Status]
	if kind == (needKind{}) || !h.Member || h.Hint == "" || n.Hold != nil || condition.ExplainsHealth(c) && !h.Restoring {
		return need{}
	}
	wanted := need{Kind: kind, Cause: cmp.Or(probe.Summary(h.Reason), h.Message), Detail: h.Detail, Remedy: h.Hint, Since: h.Since, Places: n.with(action{})}
	if h.Restoring { // the remedy is a command for one cluster
		wanted.alike = n.Cluster
	}
	return wanted
}
