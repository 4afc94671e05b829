package dashboard

import (
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/web"
)

// stopped reports whether only a person can continue a rollout.
func stopped(u web.UpgradeInfo) bool { return u.Stopped != "" && u.Waits == "" && u.Finished.IsZero() }

// addRollouts adds the rollouts that have stopped, and those that cannot begin or go on.
func (l *needList) addRollouts(now *snapshot, c commands) {
	for _, cluster := range now.clusters {
		var u web.UpgradeInfo
		if i := slices.IndexFunc(now.upgrades, func(u web.UpgradeInfo) bool { return u.Cluster == cluster }); i >= 0 {
			u = now.upgrades[i]
		}
		switch {
		case u.Active: // the comparison is from before it
		case stopped(u): // nothing else begins until it has ended
			l.addStopped(u, c)
		default:
			if explained := l.addObstacles(now.comparison(cluster), u.Blocked, c); u.Blocked != "" && !explained {
				l.add(blockedNeed(u.Blocked, place{Cluster: cluster, Command: c.toContinue(u, true)}))
			}
		}
	}
}

// addStopped adds a row for each cause that has stopped a rollout.
func (l *needList) addStopped(u web.UpgradeInfo, c commands) {
	name := "the " + rowOfUpgrade(u).Kind + " of " + u.Cluster
	whole := need{Kind: needStopped, Cause: name, Detail: u.Stopped, Link: runURL(u.ID), More: "Its nodes", Places: []place{{Cluster: u.Cluster, Command: c.toContinue(u, false)}}}
	failed := slices.DeleteFunc(slices.Clone(u.Nodes), func(n web.UpgradeNode) bool { return n.State != string(lifecycle.Failed) })
	for _, n := range failed {
		one := whole
		one.Cause, one.Detail, one.Remedy = strings.TrimSuffix(name+": "+n.Message, ": "), n.Error, n.Hint
		one.Places = []place{{Cluster: u.Cluster, Nodes: []string{n.Node}, Command: whole.Places[0].Command}}
		l.add(one)
	}
	if len(failed) == 0 {
		l.add(whole)
	}
}

// addObstacles adds what keeps a cluster from its inventory. It reports whether a problem is among that.
func (l *needList) addObstacles(found web.Comparison, problem string, c commands) (explained bool) {
	told := map[string]bool{} // an unhealthy etcd is in the way of every kind of rollout
	for _, r := range found.Rollouts {
		for _, text := range r.Obstacles {
			explained = explained || strings.Contains(problem, text)
			if !told[text] && !strings.Contains(text, "(held) -> ") { // a hold has its own row
				l.add(blockedNeed(text, place{Cluster: found.Cluster, Command: c.toPlan(found.Cluster, r)}))
			}
			told[text] = true
		}
	}
	return explained
}

// obstacle matches the text of an obstacle: its nodes, what is wrong, its code, and its remedy.
var obstacle = regexp.MustCompile(`(?s)^(.*?) \(([^()]+)\) -> (.*)$`)

// blockedNeed returns the need for an obstacle, or for any other problem of a rollout.
func blockedNeed(text string, p place) need {
	n := need{Kind: needBlocked, Cause: "the rollout of " + p.Cluster, Detail: text, Places: []place{p}, alike: text}
	if parts := obstacle.FindStringSubmatch(text); parts != nil {
		n.Cause, n.Detail, n.Remedy = n.Cause+": "+parts[2], parts[1], parts[3]
	}
	return n
}
