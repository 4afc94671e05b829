package condition

import (
	"cmp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/cluster/probe"
	"github.com/talos-provision/provision/internal/cluster/verdict"
	"github.com/talos-provision/provision/internal/jobs/rollout"
	"github.com/talos-provision/provision/internal/util/advice"
	"github.com/talos-provision/provision/internal/util/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/web"
)

// This file has the blockers that the daemon observes: in its source, in the cluster and in the backup storage.

// revertible are the reasons for a rejection that lie in the files of a commit.
var revertible = []source.Reason{source.Invalid, source.Emptied, source.TooLarge, source.Unsafe}

// isRevertible is false if the daemon only lacks a key. A revert could then take secrets away that nodes have already.
func isRevertible(r web.Refusal) bool {
	lacksKey := slices.ContainsFunc(r.Findings, func(f inventory.Finding) bool { return f.Rule == inventory.RuleConfigSecret })
	return slices.Contains(revertible, source.Reason(r.Reason)) && !lacksKey
}

func rejectedInventory(f Facts) []web.Blocker {
	r := f.Inventory.Refused
	if r == nil {
		return nil
	}
	cause, fix := r.Error, "fix the cause"
	if i := slices.IndexFunc(r.Findings, func(f inventory.Finding) bool { return f.Severity == inventory.Error }); i >= 0 {
		cause = prefixed(r.Findings[i].File, r.Findings[i].Message)
		fix = cmp.Or(r.Findings[i].Hint, "fix the file")
	}
	b := web.Blocker{Reason: r.Reason, Message: "the latest inventory is not used: " + cause, Since: r.Time, Hint: fix, Command: "provision reload"}
	if inUse := f.Inventory.Commit; inUse != nil && r.Generation != "" && isRevertible(*r) {
		from, to := inUse.Hash[:min(len(inUse.Hash), 12)], r.Generation[:min(len(r.Generation), 12)]
		b.Message = "the commit " + to[:min(len(to), 8)] + " is not used: " + cause
		b.Hint = fix + "; or revert all commits since the one in use"
		b.Command = revertCommand(from + ".." + to)
	}
	return []web.Blocker{b}
}

func needsPowerOn(h web.NodeHealth) bool {
	isOff := h.Status == lifecycle.Down && strings.EqualFold(h.Power, "off")
	return isOff && probe.MayPowerOn(h) && !h.Restoring && !h.Held
}

// findPoweredOff returns all nodes that need a power-on, so that one command brings a whole rack back.
func (f Facts) findPoweredOff() (names []string) {
	for _, n := range f.Nodes {
		if needsPowerOn(n.Health) && !f.isChangedSinceProbe(n.Node) {
			names = append(names, n.Node)
		}
	}
	return names
}

// unhealthy returns the findings of the verdict by their code and their command.
func unhealthy(f Facts) (found []web.Blocker) {
	for _, issue := range f.Health.Findings {
		if issue.Status != web.ClusterUnhealthy || f.isChangedSinceProbe(issue.Node) {
			continue
		}
		b := web.Blocker{Reason: issue.Code, Message: describeIssue(issue), Hint: issue.Hint, Command: advice.Health.Of(f.Cluster).String()}
		var h web.NodeHealth
		if i := slices.IndexFunc(f.Nodes, func(n web.NodeStatus) bool { return n.Node == issue.Node }); i >= 0 {
			h = f.Nodes[i].Health
		}
		switch b.Since = h.Since; {
		case h.Held: // somebody is working on it, and the cluster's own findings say whether that hurts
			continue
		case needsPowerOn(h):
			b.Command = advice.PowerOn.Of(f.Cluster, f.findPoweredOff()...).String()
		case f.recoveryCommand(issue.Node) != "":
			b.Command = f.recoveryCommand(issue.Node)
		case issue.Code == string(verdict.EtcdAlarm) && issue.Subject == "NOSPACE":
			b.Command = advice.Defrag.Of(f.Cluster).String()
		}
		i := slices.IndexFunc(found, func(o web.Blocker) bool { return o.Reason == b.Reason && o.Command == b.Command })
		if i < 0 {
			i, found = len(found), append(found, b)
		}
		if issue.Node != "" && !slices.Contains(found[i].Nodes, issue.Node) {
			found[i].Nodes = append(found[i].Nodes, issue.Node)
		}
	}
	return found
}

// isChangedSinceProbe is true for a node whose repair has just begun. The next probe will allow for that job.
func (f Facts) isChangedSinceProbe(node string) bool {
	return f.Rollout.Active && slices.ContainsFunc(f.Rollout.Nodes, func(n web.UpgradeNode) bool {
		idle := slices.Contains([]upgrade.State{upgrade.Pending, upgrade.Held, upgrade.Failed}, upgrade.State(n.State))
		return n.Node == node && !idle && n.Since.After(f.Health.Checked)
	})
}

// cordons believes Kubernetes, and the record of a node only until the next probe. A running job ends its own cordons.
func cordons(f Facts) []web.Blocker {
	b := web.Blocker{Command: rollout.ResumeCommand(f.Cluster)}
	for _, issue := range f.Health.Findings {
		if issue.Code == string(verdict.Cordoned) && f.Health.Checked.After(f.lastChange()) {
			b.Nodes = append(b.Nodes, issue.Node)
		}
	}
	for _, n := range f.Rollout.Nodes {
		probed := f.Health.Status == web.ClusterHealthy && f.Health.Checked.After(n.Since) && f.Health.Checked.After(f.lastChange()) && !f.Rollout.IsStopped()
		if n.Cordoned && (!probed || slices.Contains(b.Nodes, n.Node)) {
			b.Nodes, b.Since, b.Run = append(b.Nodes, n.Node), n.Since, f.Rollout.ID
		}
	}
	if len(b.Nodes) == 0 || f.isBusy() || f.Rollout.Waits != "" && f.Rollout.Finished.IsZero() && f.Rollout.Blocked == "" && len(f.Suspensions) == 0 {
		return nil
	}
	slices.Sort(b.Nodes)
	b.Nodes = slices.Compact(b.Nodes)
	if b.Message = wording.FoldNames(b.Nodes) + ": cordoned by provision"; !f.Rollout.IsStopped() {
		b.Hint = "a node is only uncordoned when it is healthy and not on hold"
	}
	if b.Run != "" && f.leftRevertedConfig() {
		b.Hint = "it still runs the config that was reverted, and needs the current one"
		b.Command = advice.ConfigApply.Of(f.Cluster).String()
	}
	return []web.Blocker{b}
}

// leftRevertedConfig reports whether a withdrawn rollout has left a node that has booted its config.
func (f Facts) leftRevertedConfig() bool {
	u := f.Rollout
	return u.Withdrawn && rollout.Of(u.Software).Configures && slices.ContainsFunc(u.Nodes, func(n web.UpgradeNode) bool {
		return n.Cordoned && (n.State == string(upgrade.Verifying) || n.Message == string(upgrade.VerdictNotReady))
	})
}

func failingBackup(f Facts) []web.Blocker {
	b := web.Blocker{Hint: f.Backup.Remedy, Command: cmp.Or(f.Backup.Command, advice.BackupTake.Of(f.Cluster).String())}
	switch s := f.Backup; {
	case s.Error != "":
		b.Message, b.Since = "the scheduled etcd snapshot is failing: "+s.Error, s.FailingSince
	case s.Overdue:
		b.Message, b.Since = "the latest etcd snapshot is more than two intervals old", s.Newest
	default:
		return nil
	}
	return []web.Blocker{b}
}

func unmanagedMembers(f Facts) (found []web.Blocker) {
	for _, m := range f.Comparison.Unmanaged {
		b := web.Blocker{Reason: m.Role, Nodes: []string{m.Name}, Message: m.Text(), Hint: "restore its file, or remove it", Command: m.Command}
		if m.PowerOn != "" {
			b.Hint = "if it will not come back, run `" + m.Command + "`"
			b.Command = m.PowerOn
		}

		if f.isCompared() {
			found = append(found, b)
		}
	}
	return found
}

func outdatedSettings(f Facts) []web.Blocker {
	drift := f.Inventory.Settings
	if drift == nil {
		return nil
	}
	return []web.Blocker{{Message: drift.Text(), Since: drift.Since, Hint: drift.Remedy, Command: drift.Command}}
}
