package dashboardtest

import (
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// victim is the index of k8s-prod/node-05.
const victim = 4

// Healthy returns twelve nodes that were installed days ago, and are healthy and in sync.
func Healthy(now time.Time) Data {
	d, size, installed := Fleet(Size{}, now), Size{Clusters: 2, Nodes: 12}, now.AddDate(0, 0, -9)
	d.Inventory.Clusters, d.Inventory.Nodes = size.Clusters, size.Nodes
	for i := range size.Nodes {
		d.add(i, size, installed, situations[0])
	}
	for i := range size.Clusters {
		c := api.Comparison{Cluster: clusterName(i), Time: now.Add(-6 * time.Minute)}
		for _, n := range d.Nodes {
			if n.Cluster == c.Cluster {
				c.Running = append(c.Running, api.RunningNode{Node: n.Name, Role: n.Role, TalosVersion: n.TalosVersion, KubernetesVersion: "v1.35.2"})
			}
		}
		c.Nodes = len(c.Running)
		d.Comparisons = append(d.Comparisons, c)
		d.History = append(d.History, store.Past{
			ID: "r1-" + c.Cluster, Cluster: c.Cluster, Target: "ready", By: "bob (sudo)", Started: installed.Add(-time.Hour), Finished: installed, Nodes: c.Nodes, Outcome: store.PastDone,
		})
	}
	d.addStatuses(now)
	d.addBackups(now)
	return d
}

// DeadNode is Healthy after a worker has lost its power.
func DeadNode(now time.Time) Data {
	d := Healthy(now)
	h := &d.Statuses[victim].Health
	h.Status, h.Reason, h.Message, h.Power, h.Since = lifecycle.Down, "PoweredOff", "powered off", "Off", now.Add(-3*time.Minute)
	h.Hint = "power it on, or silence it with `provision hold NODE --reason TEXT`"
	d.addVerdicts()
	return d
}

// FailedRollout is Healthy after an upgrade of Talos has stopped at a worker that Talos rolled back.
func FailedRollout(now time.Time) Data {
	const from, to = "v1.13.9", "v1.14.1"
	d := Healthy(now)
	c, left := &d.Comparisons[0], api.Rollout{Kind: "talos", Target: to}
	u := api.UpgradeInfo{ID: "upgrade-1", Cluster: c.Cluster, Target: to, Started: now.Add(-50 * time.Minute), By: "alice (sudo)", Stopped: "a node failed to upgrade"}
	u.Request, u.Progress = &api.UpgradeRequest{Cluster: c.Cluster}, api.RolloutProgress{Nodes: c.Nodes, Done: victim, Failed: 1}
	for i := range c.Running {
		n := &d.Nodes[i]
		d.Fleet[i].TalosVersion = to
		if i >= victim {
			left.Nodes = append(left.Nodes, api.RolloutNode{Node: n.Name, Change: "Talos " + from + " -> " + to})
		}
		switch {
		case i < victim:
			n.State, n.Message, n.TalosVersion, c.Running[i].TalosVersion = "Upgraded", "runs "+to, to, to
		case i == victim:
			n.State, n.Message, n.Error = "Failed", "rolled back", "it runs "+from+" after its reboot"
			n.Hint = "check its console for the failed boot, then continue the upgrade"
		default:
			u.Progress.Waiting = append(u.Progress.Waiting, api.UpgradeNode{Node: n.Name, Role: n.Role, State: "Pending", From: from, Target: to})
			continue
		}
		n.Run, n.Goal, n.Since = u.ID, "", u.Started.Add(time.Duration(i+1)*8*time.Minute)
		u.Nodes = append(u.Nodes, api.UpgradeNode{Node: n.Name, Role: n.Role, State: n.State, From: from, Target: to, Since: n.Since, Message: n.Message, Error: n.Error, Hint: n.Hint})
	}
	c.Rollouts, d.Upgrades = []api.Rollout{left}, []api.UpgradeInfo{u}
	d.History = append([]store.Past{{
		ID: u.ID, Cluster: u.Cluster, Upgrade: true, Target: to, By: u.By, Started: u.Started, Finished: d.Nodes[victim].Since,
		Nodes: c.Nodes, Failed: 1, Outcome: store.PastFailed, Error: u.Stopped,
		Commit: store.PastCommit{Hash: "b81d03e5c4a6f7980a1b2c3d4e5f60718293a4b5", Author: "Alice Novak <alice@example.com>", Subject: "Upgrade Talos to " + to},
	}}, d.History...)
	d.refreshStatuses(now)
	return d
}

// RunningRollout is Healthy during a config change that reboots the nodes, of which it has finished one.
func RunningRollout(now time.Time) Data {
	d := Healthy(now)
	c, left := &d.Comparisons[0], api.Rollout{Kind: "config"}
	u := api.UpgradeInfo{ID: "upgrade-1", Cluster: c.Cluster, Software: "config", Started: now.Add(-6 * time.Minute), By: "autoConfigure", Active: true}
	u.Progress = api.RolloutProgress{Nodes: c.Nodes, Done: 1, MinutesLeft: 24}
	begun := []struct{ state, message string }{{"Upgraded", "machine config applied"}, {"Cordoned", "2 pods are left: default/web-7c9d8b5f4-x2x4q, monitoring/prometheus-0"}}
	for turn := range c.Nodes {
		n := &d.Nodes[c.Nodes-1-turn] // the workers go first
		left.Nodes = append(left.Nodes, api.RolloutNode{Node: n.Name, Change: "machine.kernel.modules", Reboots: 1})
		told := api.UpgradeNode{Node: n.Name, Role: n.Role, State: "Pending", From: n.TalosVersion}
		if turn >= len(begun) {
			u.Progress.Waiting = append(u.Progress.Waiting, told)
			continue
		}
		n.Run, n.Goal, n.State, n.Message, n.Since = u.ID, "", begun[turn].state, begun[turn].message, now.Add(time.Duration(turn-2)*time.Minute)
		told.State, told.Message, told.Since, told.Target = n.State, n.Message, n.Since, n.TalosVersion
		u.Nodes = append(u.Nodes, told)
	}
	c.Rollouts, d.Upgrades = []api.Rollout{left}, []api.UpgradeInfo{u}
	d.History = append([]store.Past{{
		ID: u.ID, Cluster: u.Cluster, Upgrade: true, Kind: u.Software, By: u.By, Started: u.Started, Nodes: c.Nodes, Outcome: store.PastRunning,
		Commit: store.PastCommit{Hash: "4c1f9a07d2e6b5380a1b2c3d4e5f60718293a4b5", Author: "Alice Novak <alice@example.com>", Subject: "Load the DRBD kernel module on all nodes of k8s-prod"},
	}}, d.History...)
	d.refreshStatuses(now)
	return d
}

// refreshStatuses follows a change of the nodes, and keeps their health.
func (d *Data) refreshStatuses(now time.Time) {
	probed := d.Statuses
	d.Statuses = nil
	d.addStatuses(now)
	for i := range probed {
		d.Statuses[i].Health = probed[i].Health
	}
}
