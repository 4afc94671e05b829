package dashboardtest

import (
	"time"

	"github.com/talos-provision/provision/provisioner/api"
)

// addComparisons compares the first cluster, and those whose runs have ended. The third one cannot take its new Kubernetes.
func (d *Data) addComparisons(now time.Time) {
	for _, r := range d.Runs {
		if r.Finished.IsZero() && r.Cluster != clusterName(0) {
			continue
		}
		c, rollout := api.Comparison{Cluster: r.Cluster, Time: now.Add(-6 * time.Minute)}, api.Rollout{
			Kind: "kubernetes", Target: "v1.35.2", Obstacles: []string{"node-002: its etcd member does not respond (etcd-unreachable) -> check `talosctl etcd status` on each control plane"},
			Findings: []api.Obstacle{{Code: "etcd-unreachable", Nodes: []string{"node-002"}, Text: "node-002: its etcd member does not respond", Hint: "check `talosctl etcd status` on each control plane"}},
		}
		version := "v1.35.2"
		if r.Cluster == clusterName(2) {
			version = "v1.34.6"
		}
		for _, n := range d.Nodes {
			if n.Cluster == r.Cluster && n.State == "Ready" {
				c.Running = append(c.Running, api.RunningNode{Node: n.Name, Role: n.Role, TalosVersion: n.TalosVersion, KubernetesVersion: version})
				rollout.Nodes = append(rollout.Nodes, api.RolloutNode{Node: n.Name, Change: "Kubernetes " + version + " -> v1.35.2"})
			}
		}
		if c.Nodes = len(c.Running); version != rollout.Target {
			c.Rollouts = []api.Rollout{rollout}
		}
		d.Comparisons = append(d.Comparisons, c)
	}
}
