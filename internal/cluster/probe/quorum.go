package probe

import (
	"slices"

	"github.com/talos-provision/provision/internal/cluster/clusters"
	"github.com/talos-provision/provision/internal/cluster/restore"
	"github.com/talos-provision/provision/internal/util/advice"
	"github.com/talos-provision/provision/internal/util/wording"
)

// hintNoQuorum names the restore last, because it loses what was written after the snapshot.
var hintNoQuorum = "etcd has no quorum: bring a majority of the control planes back; if their data is lost, see " + wording.ManualURL("backups.md#restore-etcd")

// RestoreHint is the hint of a failing control plane while the restore of its cluster is interrupted.
func RestoreHint(cluster string) string {
	return "an etcd restore is unfinished: continue it with " + advice.Restore.Of(cluster).Inline()
}

// adviseOnEtcd replaces the hints of failing control planes if the fault is the cluster's. The remedy for one node would
// then not work, or do harm: a control plane that a restore takes for lost must stay off.
func (p *Prober) adviseOnEtcd(c *cluster) {
	planes := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return !n.controlPlane || !n.health.Member })
	failing := slices.DeleteFunc(slices.Clone(planes), func(n *node) bool { return !n.health.Status.Failing() })
	if len(failing) == 0 || slices.ContainsFunc(planes, func(n *node) bool { return n.working }) {
		return
	}
	registry := clusters.Registry{State: p.Store}
	for _, n := range p.nodes {
		registry.Nodes = append(registry.Nodes, n.Node)
	}
	unfinished, _ := restore.Load(registry, c.name) // an unreadable record must not hide the outage
	led := slices.ContainsFunc(planes, (*node).hasLeader)
	for _, n := range failing {
		switch reason := n.health.Reason; {
		case unfinished.Run != "":
			n.health.Hint, n.health.Restoring = RestoreHint(c.name), true
		case !led && len(failing) == len(planes) && (reason == reasonEtcd || reason == reasonMaintenance):
			n.health.Hint = hintNoQuorum
		}
	}
}

func (n *node) hasLeader() bool { return n.answers() && n.vitals.Member.Leader != 0 }

// reportEtcd lets the state know of the etcd of a cluster that no job has worked on (I22).
func (p *Prober) reportEtcd() error {
	for _, c := range p.clusters {
		if p.SawEtcd == nil || c.sawEtcd || !slices.ContainsFunc(c.nodes, (*node).hasLeader) {
			continue
		}
		if err := p.SawEtcd(c.name); err != nil {
			return err
		}
		c.sawEtcd = true
	}
	return nil
}
