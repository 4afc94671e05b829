package dashboard

import (
	"cmp"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/status/backlog"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

// clusterCondition is a condition whose commands lead to this daemon.
type clusterCondition struct {
	api.Condition
	Sections []section
	// MayResume shows the button.
	MayResume bool
}

// section is a blocker with the commands of its entries.
type section struct {
	condition.Section
	Entries []entry
}

type entry struct {
	condition.Entry
	Command string
}

// Key returns the id of the element that folds the raw error away.
func (s section) Key() string { return elementID("e", s.Title) }

func arrangeSections(one api.Condition, c commands) (sections []section) {
	for _, arranged := range condition.Arrange(one) {
		s := section{Section: arranged}
		for _, e := range arranged.Entries {
			s.Entries = append(s.Entries, entry{e, c.formatStep(e.Step, one.Commit != "")})
		}

		sections = append(sections, s)
	}

	return sections
}

func (s *snapshot) findCondition(cluster string) api.Condition {
	if i := slices.IndexFunc(s.conditions, func(c api.Condition) bool { return c.Cluster == cluster }); i >= 0 {
		return s.conditions[i]
	}

	return api.Condition{Cluster: cluster, Status: api.ConditionUnknown}
}

func (s *snapshot) condition(cluster string, c commands) clusterCondition {
	one := s.findCondition(cluster)

	return clusterCondition{Condition: one, Sections: arrangeSections(one, c)}
}

var conditionGroups = map[api.ConditionStatus]group{
	api.ConditionReady: groupHealthy, api.ConditionProgressing: groupBusy, api.ConditionUnknown: groupUnknown,
	api.ConditionBlocked: groupFailed, api.ConditionUnhealthy: groupFailed,
}

// Outcome returns the status with its colour and symbol.
func (c clusterCondition) Outcome() outcome {
	return outcome{cmp.Or(conditionGroups[c.Status], groupHeld), string(c.Status)}
}

// DaemonWork returns a line for each change that the daemon is going to make.
func (c clusterCondition) DaemonWork() []string { return backlog.DescribeDaemonWork(c.Work) }

// blockerKinds has the need for each blocker. Those that it lacks have the rows of their nodes, or are in the table of clusters.
var blockerKinds = map[string]needKind{
	api.BlockerRestore: needStopped, api.BlockerRejected: needRefused, api.BlockerRemoval: needStopped, api.BlockerRolloutFailed: needStopped,
	api.BlockerRolloutStopped: needStopped, api.BlockerSuspended: needSuspended, api.BlockerRolloutBlocked: needBlocked,
	api.BlockerUnhealthy: needDown, api.BlockerStaleEtcd: needDown, api.BlockerRotation: needPerson, api.BlockerInstallStopped: needStopped,
	api.BlockerCordoned: needWarning, api.BlockerBackup: needBackup, api.BlockerSettings: needWarning, api.BlockerUnmanaged: needWarning,
	api.BlockerWarning: needWarning,
}

// causeKinds has the causes whose need is not that of their blocker.
var causeKinds = map[causes.Cause]needKind{
	causes.HealthRule: needDegraded, causes.NoQuorum: needDegraded, causes.TalosUnreachable: needDegraded,
	causes.NoNetwork: needUnprobed, causes.NotInstalled: needPerson, causes.SourceUnreachable: needWarning,
	causes.OtherAddress: needWarning,
}

func (l *needList) addBlockers(now *snapshot, c commands) {
	for _, one := range now.conditions {
		for i, s := range condition.Arrange(one) {
			kind := cmp.Or(causeKinds[s.Cause], blockerKinds[s.Code])
			hasOwnRow := s.Reason == string(finding.CodeHeld) || s.Cause == causes.InstallFailed // that of the hold, or of the failed nodes
			if kind == (needKind{}) || hasOwnRow {
				continue
			}
			where := place{Cluster: one.Cluster, Nodes: s.Nodes, Command: c.formatStep(s.Step, one.Commit != ""), IsLater: i > 0}
			n := need{Kind: kind, Cause: s.Title, Facts: s.Facts, Steps: advice.BreakLines(s.Step.Text), Since: s.Since, Places: []place{where}, alike: s.Step.Text}
			n.comesFirst = i == 0 && len(one.Blockers) > 1
			switch {
			case s.Code == api.BlockerRejected:
				n.Link, n.More = "/inventory", "Show the errors"
			case s.Run != "":
				n.Link, n.More = runURL(s.Run), "Its nodes"
			case len(s.Instead) > 0 || s.Raw != "":
				n.Link, n.More = clusterURL(one.Cluster), "Details and alternatives"
			}
			l.add(n)
		}
	}
}

// findBlockingRuns returns the stopped or failed runs of some blockers.
func findBlockingRuns(now *snapshot, blockers []api.Blocker) []runRow {
	return slices.DeleteFunc(runRows(now), func(run runRow) bool {
		return run.ID == "" || !slices.ContainsFunc(blockers, func(b api.Blocker) bool { return b.Run == run.ID })
	})
}
