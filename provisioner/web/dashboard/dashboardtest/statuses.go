package dashboardtest

import (
	"context"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/web"
)

// Statuses implements dashboard.Controller.
func (c *Control) Statuses(context.Context, string) ([]web.NodeStatus, error) {
	return read(c, func(d *Data) []web.NodeStatus { return slices.Clone(d.Statuses) })
}

// ClusterHealths implements dashboard.Controller.
func (c *Control) ClusterHealths(context.Context, string) ([]web.ClusterHealth, error) {
	return read(c, func(d *Data) []web.ClusterHealth { return slices.Clone(d.Verdicts) })
}

// addVerdicts judges each cluster that has members by the health of its nodes.
func (d *Data) addVerdicts() {
	d.Verdicts = nil
	for _, s := range d.Statuses {
		if !s.Health.Member {
			continue
		}
		i := slices.IndexFunc(d.Verdicts, func(h web.ClusterHealth) bool { return h.Cluster == s.Cluster })
		if i < 0 {
			etcd := []web.EtcdSize{{Node: s.Node, Size: 310 << 20, InUse: 240 << 20, Quota: 2 << 30}}
			i, d.Verdicts = len(d.Verdicts), append(d.Verdicts, web.ClusterHealth{Cluster: s.Cluster, Status: web.ClusterHealthy, Checked: s.Health.Checked, Etcd: etcd})
		}
		if s.Health.Status.Failing() {
			d.Verdicts[i].Status = web.ClusterUnhealthy
		}
	}
}

// addStatuses finds the installed nodes healthy, and gives them their parts of the comparisons.
func (d *Data) addStatuses(now time.Time) {
	states, syncs, probed := map[string]lifecycle.State{}, map[string]web.NodeSync{}, now.Add(-12*time.Second)
	for _, n := range d.Nodes {
		states[n.Cluster+"/"+n.Name] = lifecycle.State(n.State)
	}
	for _, c := range d.Comparisons {
		for _, n := range c.Running {
			syncs[c.Cluster+"/"+n.Node] = web.NodeSync{Status: web.Synced, Checked: c.Time}
		}
		for _, r := range c.Rollouts {
			for _, n := range r.Nodes {
				syncs[c.Cluster+"/"+n.Node] = web.NodeSync{Status: web.OutOfSync, Message: n.Change, Checked: c.Time}
			}
		}
	}
	for _, n := range d.Fleet {
		s := web.NodeStatus{
			Cluster: n.Cluster, Node: n.Node, Sync: web.NodeSync{Status: web.SyncUnknown, Message: "it was not included in the last comparison"},
			Health: web.NodeHealth{Status: lifecycle.NotMember, Reason: "NotInstalled", Message: "not installed"},
		}
		switch state := states[n.Cluster+"/"+n.Node]; {
		case state == lifecycle.Ready:
			s.Health = web.NodeHealth{Status: lifecycle.Healthy, Checked: probed, Member: true, Power: "On", PowerSeen: probed}
		case state.Between(lifecycle.Armed, lifecycle.Maintenance):
			s.Health = web.NodeHealth{Status: lifecycle.Progressing, Reason: "Job", Message: "a job is in progress"}
		}
		if sync, compared := syncs[n.Cluster+"/"+n.Node]; compared {
			s.Sync = sync
		}
		d.Statuses = append(d.Statuses, s)
	}
	d.addVerdicts()
}
