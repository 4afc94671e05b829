// Package sweep observes a running cluster once: where each member is, what its Talos reports, etcd, the Nodes and the pods
// that the cluster needs. The probes, `cluster health`, the plans and a rollout's gates all use it (I23). It changes nothing,
// and keeps each error as a fact (I14).
package sweep

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Cluster has the members to observe, and what the last sweep has found. Its methods must not be called concurrently.
type Cluster struct {
	Name    string
	Members []*Member
	// Timeout limits one call.
	Timeout time.Duration
	// Turns has room for as many members as may be asked at a time. Clusters on one network share it.
	Turns chan struct{}
	// Leases has the addresses that our DHCP gave to each MAC, the latest first.
	Leases map[string][]netip.Addr
	// ListNodes is for a job, which has its own client. Without it, the sweep gets a kubeconfig from a member, or else from
	// one of Outsiders, which are the control planes that it is not to observe.
	ListNodes func(context.Context) ([]workloads.KubernetesNode, error)
	Outsiders []Issuer

	// Nodes are valid if Listed is set. Otherwise NodesErr says why they are missing. Strangers are those of no member.
	Nodes, Strangers []workloads.KubernetesNode
	Listed           bool
	NodesErr         error
	// API is the sweep's own client, or nil, and Endpoint the URL in the last kubeconfig.
	API      *kubernetes.Cluster
	Endpoint string
	// EndpointErr says why the Nodes were not listed there. If they are Listed all the same, API leads to a control plane itself.
	EndpointErr error
	// Discovered is Talos' own list of the members. It is only read while one of them is sought.
	Discovered []talos.ClusterMember
	Etcd       verdict.Etcd
	Network    verdict.Network
	// StorageFaults says what the storage operators report as degraded, or is "".
	StorageFaults string

	kubeconfig []byte // that of API; it is a secret (I9)
	issuer     string // the address from which API has its kubeconfig
	failures   int    // lists that have failed in a row
}

// Options let a caller that sweeps repeatedly spare some members, and insist on others. The zero value asks each one once.
type Options struct {
	// IsDue selects the members to ask. The others keep their last answer.
	IsDue func(*Member) bool
	// IsMissed selects those of the silent members that get a second try after Pause. One lost packet is no outage, and the
	// cluster's lists may have revealed a member or its address.
	IsMissed func(*Member) bool
	Pause    time.Duration
	// OnAnswer gets each member as soon as its own Talos has answered, from several goroutines.
	OnAnswer func(context.Context, *Member, verdict.Node)
}

// Sweep asks the members, and then etcd and Kubernetes.
func (c *Cluster) Sweep(ctx context.Context, o Options) {
	c.askMembers(ctx, func(m *Member) bool { return o.IsDue == nil || o.IsDue(m) }, o)
	c.askControlPlane(ctx)

	isMissed := func(m *Member) bool { return o.IsMissed != nil && m.Talos != nil && !m.Answers() && o.IsMissed(m) }
	if !slices.ContainsFunc(c.Members, isMissed) || clock.Sleep(ctx, o.Pause) != nil {
		return
	}

	serving := len(c.listServing())
	c.askMembers(ctx, isMissed, o)

	if len(c.listServing()) > serving {
		c.askControlPlane(ctx)
	} else {
		c.matchNodes()
	}
}

func (c *Cluster) askMembers(ctx context.Context, isDue func(*Member) bool, o Options) {
	var asking sync.WaitGroup

	lists := sync.OnceValue(c.indexLists)

	for _, m := range c.Members {
		if m.Talos == nil {
			m.Running, m.Foreign = talos.Running{}, ""
		} else if isDue(m) {
			c.Turns <- struct{}{}

			asking.Go(func() {
				defer func() { <-c.Turns }()

				m.locate(ctx, c.listAddresses(m, lists))

				if o.OnAnswer != nil && m.Answers() {
					o.OnAnswer(ctx, m, m.describe())
				}
			})
		}
	}

	asking.Wait()
}

// askControlPlane sends its requests at the same time, because none of them is answered without a quorum.
func (c *Cluster) askControlPlane(ctx context.Context) {
	var asking sync.WaitGroup

	asking.Go(func() { c.ReadEtcd(ctx) })
	asking.Go(func() { c.readDiscovery(ctx) })
	c.ReadNodes(ctx)

	asking.Wait()
	c.bypassEndpoint(ctx)
}

// listServing returns the control planes that answer for the cluster.
func (c *Cluster) listServing() []*Member {
	return slices.DeleteFunc(slices.Clone(c.Members), func(m *Member) bool { return !m.Serves() })
}

// ReadEtcd asks each control plane about etcd, unless the sweep has found that it cannot answer for the cluster.
func (c *Cluster) ReadEtcd(ctx context.Context) {
	var planes []verdict.EtcdNode

	absent := map[string]verdict.EtcdStatus{}

	for _, m := range c.Members {
		switch {
		case !m.ControlPlane || m.Talos == nil || m.IsStale:
		case m.Answers(), m.Asked.IsZero() && m.Host != "":
			planes = append(planes, verdict.EtcdNode{Name: m.Name, Host: m.Host, API: m.Talos})
		case m.Running.Err != nil:
			absent[m.Name] = verdict.EtcdStatus{Err: m.Running.Err}
		}
	}

	c.Etcd = verdict.SurveyEtcd(ctx, planes, max(len(planes), 1), c.Timeout)

	for name, status := range absent {
		c.Etcd.Status[name] = status
	}
}

// HasLeader reports whether the etcd of a member knows one.
func (c *Cluster) HasLeader(m *Member) bool {
	status := c.Etcd.Status[m.Name]

	return m.Answers() && status.Err == nil && status.Leader != 0
}

// Observation returns what package verdict judges, with the members in their order.
func (c *Cluster) Observation() verdict.Observation {
	o := verdict.Observation{
		Cluster: c.Name, Time: time.Now(), Nodes: make([]verdict.Node, 0, len(c.Members)),
		Listed: c.Listed, Etcd: c.Etcd, Network: c.Network, StorageFaults: c.StorageFaults,
		Endpoint: c.Endpoint, EndpointErr: c.EndpointErr,
	}

	for _, m := range c.Members {
		o.Nodes = append(o.Nodes, m.describe())
	}

	return o
}
