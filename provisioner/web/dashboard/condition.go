package dashboard

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/cluster/backlog"
	"github.com/talos-provision/provision/internal/cluster/condition"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/web"
)

// readConditions computes the conditions for a Controller that has none of its own.
func readConditions(ctx context.Context, c controller, clusters []string, now time.Time) ([]web.Condition, error) {
	if c.conditions != nil {
		return c.conditions.Conditions(ctx, "")
	}
	return condition.Read(ctx, c, condition.Stored{}, clusters, now)
}

// clusterCondition is a condition whose commands lead to this daemon.
type clusterCondition struct {
	web.Condition
	// MayResume shows the button.
	MayResume bool
}

func (s *snapshot) condition(cluster string, c commands) clusterCondition {
	if i := slices.IndexFunc(s.conditions, func(c web.Condition) bool { return c.Cluster == cluster }); i >= 0 {
		return clusterCondition{Condition: c.complete(s.conditions[i])}
	}
	return clusterCondition{Condition: web.Condition{Cluster: cluster, Status: web.ConditionUnknown}}
}

var conditionGroups = map[web.ConditionStatus]group{
	web.ConditionReady: groupHealthy, web.ConditionProgressing: groupBusy, web.ConditionUnknown: groupUnknown,
	web.ConditionBlocked: groupFailed, web.ConditionUnhealthy: groupFailed,
}

// Outcome returns the status with its colour and symbol.
func (c clusterCondition) Outcome() outcome {
	return outcome{cmp.Or(conditionGroups[c.Status], groupHeld), string(c.Status)}
}

// DaemonWork returns a line for each change that the daemon is going to make.
func (c clusterCondition) DaemonWork() []string { return backlog.DescribeDaemonWork(c.Work) }

// blockerKinds has the need for each blocker. Those that it lacks have the rows of their nodes, or are in the table of clusters.
var blockerKinds = map[string]needKind{
	web.BlockerRestore: needStopped, web.BlockerRejected: needRefused, web.BlockerRemoval: needStopped, web.BlockerRolloutFailed: needStopped,
	web.BlockerRolloutStopped: needStopped, web.BlockerSuspended: needSuspended, web.BlockerRolloutBlocked: needBlocked,
	web.BlockerRotation: needPerson, web.BlockerInstallStopped: needStopped,
	web.BlockerCordoned: needWarning, web.BlockerBackup: needBackup, web.BlockerSettings: needWarning, web.BlockerUnmanaged: needWarning,
}

func (l *needList) addBlockers(now *snapshot, c commands) {
	for _, one := range now.conditions {
		for _, b := range c.complete(one).Blockers {
			kind, listed := blockerKinds[b.Code]
			if b.Reason == backlog.KindInstall && b.Code == web.BlockerOutOfSync { // no row of a node has it
				kind = needPerson
				listed = true
			}
			if !listed || b.Reason == string(upgrade.CodeHeld) { // a hold has its own row
				continue
			}
			n := need{Kind: kind, Cause: b.Message, Remedy: b.Hint, Since: b.Since, Places: []place{{Cluster: one.Cluster, Nodes: b.Nodes, Command: b.Command}}, alike: b.Hint}
			if b.Code == web.BlockerRejected {
				n.Link, n.More = "/inventory", "Show the errors"
			} else if b.Run != "" {
				n.Link, n.More = runURL(b.Run), "Its nodes"
			}
			l.add(n)
		}
	}
}

// findBlockingRuns returns the stopped or failed runs of some blockers.
func findBlockingRuns(now *snapshot, blockers []web.Blocker) []runRow {
	return slices.DeleteFunc(runRows(now), func(run runRow) bool {
		return run.ID == "" || !slices.ContainsFunc(blockers, func(b web.Blocker) bool { return b.Run == run.ID })
	})
}
