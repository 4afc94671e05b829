package dashboard

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/upgrade"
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
			l.addObstacles(now.comparison(cluster), u, c)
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

// addObstacles adds what keeps a cluster from its inventory, and what its requested rollout waits for.
func (l *needList) addObstacles(found web.Comparison, u web.UpgradeInfo, c commands) {
	told := map[string]bool{} // an unhealthy etcd is in the way of every kind of rollout
	add := func(p place, findings []web.Obstacle, texts ...string) {
		for _, text := range texts {
			if len(findings) == 0 && text != "" {
				l.add(need{Kind: needBlocked, Cause: "the rollout of " + p.Cluster, Detail: text, Places: []place{p}, alike: text})
			}
		}
		for _, f := range findings {
			if key := f.Code + f.Text; !told[key] && f.Code != string(upgrade.CodeHeld) { // a hold has its own row
				told[key] = true
				l.add(need{Kind: needBlocked, Cause: "the rollout of " + p.Cluster + ": " + f.Code, Detail: f.Text, Remedy: f.Hint, Places: []place{p}, alike: key})
			}
		}
	}
	for _, r := range found.Rollouts {
		add(place{Cluster: found.Cluster, Command: c.toPlan(found.Cluster, r)}, r.Findings, r.Obstacles...)
	}
	add(place{Cluster: u.Cluster, Command: c.toContinue(u, true)}, u.Obstacles, u.Blocked)
}
