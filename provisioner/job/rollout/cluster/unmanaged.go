package cluster

import (
	"context"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/cluster/unmanaged"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// membersTimeout limits a request for the members of etcd or Kubernetes. Neither answers without a quorum.
const membersTimeout = 8 * time.Second

// Unmanaged returns the members of the cluster that have no file. It must be called after Compare.
func (u *Upgrade) Unmanaged(ctx context.Context) ([]api.UnmanagedMember, error) {
	members, err := u.FindUnmanaged(ctx)
	return unmanaged.Describe(members), err
}

// FindUnmanaged uses the machines that identify has observed.
func (u *Upgrade) FindUnmanaged(ctx context.Context) ([]unmanaged.Member, error) {
	observer, err := u.Live.Observer()
	if err != nil {
		return nil, err
	}
	s := unmanaged.Survey{Cluster: u.Request.Cluster, Files: u.Live.LoadedTree().Nodes, Known: observer.Known, Probe: observer.Probe}
	s.Accepts = func(ctx context.Context, n inventory.Node, host string) bool {
		return u.Live.Talos(n).Inspect(ctx, host).Reached
	}
	var planes []verdict.EtcdNode
	for _, n := range u.Live.Nodes() {
		m := u.Live.Machine(n)
		if m == nil {
			continue
		}
		s.Observed = append(s.Observed, m)
		if m.Running.Reached && m.Role == observation.ControlPlane && m.Stale() == nil {
			planes = append(planes, verdict.EtcdNode{Name: n.Name, Host: m.Address(), API: u.Live.Talos(n)})
		}
	}
	if len(planes) == 0 {
		return nil, nil
	}
	timeout := min(membersTimeout, u.Config.CallTimeout)
	s.Etcd, s.Objects = verdict.SurveyEtcd(ctx, planes, len(planes), timeout), u.listObjects(ctx, timeout)
	return unmanaged.Find(ctx, s), ctx.Err()
}

// listObjects returns nil if this host cannot list the Nodes. The plans report that.
func (u *Upgrade) listObjects(ctx context.Context, timeout time.Duration) []workloads.KubernetesNode {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	api, err := u.connect(ctx)
	if err != nil {
		return nil
	}
	objects, _ := api.Nodes(ctx)
	return objects
}
