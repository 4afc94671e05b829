package dashboardtest

import (
	"context"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// Statuses implements dashboard.Controller.
func (c *Control) Statuses(context.Context, string) ([]api.NodeStatus, error) {
	return read(c, func(d *Data) []api.NodeStatus { return slices.Clone(d.Statuses) })
}

// ClusterHealths implements dashboard.Controller.
func (c *Control) ClusterHealths(context.Context, string) ([]api.ClusterHealth, error) {
	return read(c, func(d *Data) []api.ClusterHealth { return slices.Clone(d.Verdicts) })
}

// addVerdicts judges each cluster that has members by the health of its nodes.
func (d *Data) addVerdicts() {
	d.Verdicts = nil
	for _, s := range d.Statuses {
		if !s.Health.Member {
			continue
		}
		i := slices.IndexFunc(d.Verdicts, func(h api.ClusterHealth) bool { return h.Cluster == s.Cluster })
		if i < 0 {
			etcd := []api.EtcdSize{{Node: s.Node, Size: 310 << 20, InUse: 240 << 20, Quota: 2 << 30}}
			i, d.Verdicts = len(d.Verdicts), append(d.Verdicts, api.ClusterHealth{Cluster: s.Cluster, Status: api.ClusterHealthy, Checked: s.Health.Checked, Etcd: etcd})
		}
		if s.Health.Status.Failing() {
			d.Verdicts[i].Status = api.ClusterUnhealthy
		}
	}
}

// addStatuses finds the installed nodes healthy, and gives them their parts of the comparisons.
func (d *Data) addStatuses(now time.Time) {
	states, syncs, probed := map[string]lifecycle.State{}, map[string]api.NodeSync{}, now.Add(-12*time.Second)
	for _, n := range d.Nodes {
		states[n.Cluster+"/"+n.Name] = lifecycle.State(n.State)
	}
	for _, c := range d.Comparisons {
		for _, n := range c.Running {
			syncs[c.Cluster+"/"+n.Node] = api.NodeSync{Status: api.Synced, Checked: c.Time}
		}
		for _, r := range c.Rollouts {
			for _, n := range r.Nodes {
				syncs[c.Cluster+"/"+n.Node] = api.NodeSync{Status: api.OutOfSync, Message: n.Change, Checked: c.Time}
			}
		}
	}
	for _, n := range d.Fleet {
		s := api.NodeStatus{
			Cluster: n.Cluster, Node: n.Node, Sync: api.NodeSync{Status: api.SyncUnknown, Message: "it was not included in the last comparison"},
			Health: api.NodeHealth{Status: lifecycle.NotMember, Reason: "NotInstalled", Message: "not installed"},
		}
		switch state := states[n.Cluster+"/"+n.Node]; {
		case state == lifecycle.Ready:
			s.Health = api.NodeHealth{Status: lifecycle.Healthy, Checked: probed, Member: true, Power: "On", PowerSeen: probed}
		case state.Between(lifecycle.Armed, lifecycle.Maintenance):
			s.Health = api.NodeHealth{Status: lifecycle.Progressing, Reason: "Job", Message: "a job is in progress"}
		}
		if sync, compared := syncs[n.Cluster+"/"+n.Node]; compared {
			s.Sync = sync
		}
		d.Statuses = append(d.Statuses, s)
	}
	d.addVerdicts()
}
