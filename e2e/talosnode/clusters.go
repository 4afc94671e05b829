package talosnode

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
)

// Clusters joins the nodes of one process. Nodes whose configs have the same cluster ID form a
// cluster, as real nodes do over the network. The zero Clusters is ready for use. It is safe for
// concurrent use.
type Clusters struct {
	mu   sync.Mutex
	byID map[string]*cluster
}

// ClusterReport is the true state of one cluster.
type ClusterReport struct {
	// ID and Name are the cluster's in the machine configs.
	ID, Name string
	// Bootstraps counts the bootstraps of etcd. On real nodes, more than one means data loss.
	Bootstraps int
	// Recoveries counts the bootstraps from a snapshot instead, and Splits the old members that were running at the time.
	Recoveries, Splits int
	// Data is what StoreData has stored, unless a bootstrap or a recovery has replaced it.
	Data string
	// Defragmented are the host names of the members that were defragmented, in that order.
	Defragmented []string
	// Members are the host names of the etcd members, sorted.
	Members []string
	// Nodes are the configured nodes, sorted by name.
	Nodes []NodeReport
	// VIPHolder is the name of the node that has the VIP, or "". VIPOutages counts how often a holder
	// has lost it without resigning, which leaves the address dead until a lease ends, or has replaced its API server.
	VIPHolder  string
	VIPOutages int
}

// NodeReport is one node of a ClusterReport, as "kubectl get nodes" would show it.
type NodeReport struct {
	Name, Address, Version string
	ControlPlane           bool
	// NodeIP is the address of its Node object.
	NodeIP string
	// Up means that the node runs, Registered that its Kubernetes node exists, and Ready that it is
	// up and ready.
	Up, Registered, Ready bool
	// InKubernetes means that it is also ready according to the Kubernetes API, if there is one.
	InKubernetes bool
	// Runs are the parts of Kubernetes that run on it, as its Node and its mirror pods show them.
	Runs Components
	// StaticPods run in this boot. The mirror pods may be older.
	StaticPods [3]StaticPod
	// Objects are nil until the node has read its config.
	Objects *Objects
}

// StaticPodsReady reports whether the node runs all static pods that it should.
func (n NodeReport) StaticPodsReady() bool { return !n.ControlPlane || podsReady(n.StaticPods) }

// Report describes every cluster that ever had a node, sorted by name and ID.
func (c *Clusters) Report() []ClusterReport {
	c.mu.Lock()
	all := make([]*cluster, 0, len(c.byID))
	for _, one := range c.byID {
		all = append(all, one)
	}
	c.mu.Unlock()
	reports := make([]ClusterReport, 0, len(all))
	for _, one := range all {
		reports = append(reports, one.report())
	}
	slices.SortFunc(reports, func(a, b ClusterReport) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return reports
}

// named returns the clusters with this name.
func (c *Clusters) named(name string) (all []*cluster) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, one := range c.byID {
		if one.name == name {
			all = append(all, one)
		}
	}
	return all
}

// of returns the cluster with this ID. The first node creates it.
func (c *Clusters) of(id, name string) *cluster {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byID == nil {
		c.byID = map[string]*cluster{}
	}
	if c.byID[id] == nil {
		c.byID[id] = &cluster{id: id, name: name, peers: map[string]*peer{}, changed: make(chan struct{})}
	}
	return c.byID[id]
}

// peer is one node of a cluster. It stays in the cluster when the node goes down.
type peer struct {
	key, hostname, address, version string
	controlPlane                    bool
	up                              bool
	// cutOff means that the node runs without a network, so that it is not up for the others.
	cutOff  bool
	config  config.Provider // the active one
	objects *Objects
	network Network
	// addresses are all that it has but the VIP, the main one first. Of these, etcd advertises etcdAddress,
	// and the kubelet registers nodeIP.
	addresses           []netip.Addr
	etcdAddress, nodeIP string
	// These are the subnets and the quota of etcd in the config that it has booted.
	etcdAdvertises, etcdListens []string
	etcdQuota                   int64
	etcdSize                    etcdSize
	csrApprover                 bool // see Config
	// undiscovered means that cluster discovery does not list the node. One that is off stays there
	// for half an hour, which is longer than any test.
	undiscovered bool
	// etcd is the ID of the node's etcd member, or 0 without one. etcdRuns means that the member
	// runs, connecting that it has not reached another one yet, and serves that it takes part.
	etcd                         uint64
	etcdRuns, connecting, serves bool
	// lostMember is its former member, whose data was wiped. It counts for the quorum until it is replaced.
	lostMember uint64
	// etcdMinor is the minor version of the etcd of this boot, and etcdStorage that of its data, or 0.
	etcdMinor, etcdStorage int
	// peerAddress is where the other members expect it.
	peerAddress       string
	fault             MemberFault
	registered, ready bool
	// object is the Node object in a real Kubernetes API. It is nil without one.
	object *NodeObject
	// runs is what the kubelet has last told Kubernetes, and outlasts a boot. pods run in this boot.
	runs Components
	pods [3]StaticPod
	// stopping means that a sequence has begun to take the node down.
	stopping bool
	vipLease time.Duration
	// changed has a value if the view has changed since its node took the last one. seen is the latest view.
	changed chan struct{}
	seen    peerView
}

// peerView is what a node's resources show of the cluster. A change only wakes the nodes whose view it alters.
type peerView struct {
	holdsVIP, registered, listed, ready, cordoned bool
	pods                                          [3]StaticPod
	etcd                                          uint64
	etcdRuns, connecting, serves, notReady        bool
	etcdAddress, peerAddress                      string
}

func (p *peer) view(vipHolder *peer) peerView {
	return peerView{
		holdsVIP: p == vipHolder, registered: p.registered, listed: p.registered && !p.unlisted(), ready: p.kubernetesReady(),
		cordoned: p.object != nil && p.object.Unschedulable, pods: p.pods,
		etcd: p.etcd, etcdRuns: p.etcdRuns, connecting: p.connecting, serves: p.serves, notReady: p.fault.NotReady, etcdAddress: p.etcdAddress, peerAddress: p.peerAddress,
	}
}

// cluster is the state that the nodes of one cluster share.
type cluster struct {
	id, name string

	mu         sync.Mutex
	peers      map[string]*peer
	sorted     []*peer // the same, by host name
	bootstraps int
	leader     uint64
	term       uint64
	index      uint64
	alarms     []alarm
	removed    []uint64 // former members
	// These are as in ClusterReport.
	recoveries, splits int
	data               string
	defragmented       []string
	// etcdDowngrade is the minor version to which a downgrade is enabled, or 0.
	etcdDowngrade int
	// forming marks the change that shows a node to this process for the first time. If it is a
	// member already, it has no part in an outage.
	forming    bool
	outages    int
	ballots    []*ballot
	vipOutages int
	cni        bool          // see SetCNI
	changed    chan struct{} // closed at the next change
}

// change modifies the state under the lock and notifies everybody who waits.
func (c *cluster) change(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
	slices.SortFunc(c.sorted, func(a, b *peer) int { return cmp.Or(cmp.Compare(a.hostname, b.hostname), cmp.Compare(a.key, b.key)) })
	c.connect()
	c.elect()
	c.enforceQuotas()
	c.migrateEtcd()
	c.electVIP()
	c.index++
	close(c.changed)
	c.changed = make(chan struct{})
	holder := c.vipHolder()
	for _, p := range c.sorted {
		if view := p.view(holder); view != p.seen {
			p.seen = view
			select {
			case p.changed <- struct{}{}:
			default:
			}
		}
	}
}

// watch returns a channel that is closed at the next change.
func (c *cluster) watch() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

// read calls look while it holds the lock.
func (c *cluster) read(look func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	look()
}

func (c *cluster) report() ClusterReport {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := ClusterReport{ID: c.id, Name: c.name, Bootstraps: c.bootstraps, Recoveries: c.recoveries, Splits: c.splits, Data: c.data, VIPOutages: c.vipOutages}
	r.Defragmented = slices.Clone(c.defragmented)
	if holder := c.vipHolder(); holder != nil {
		r.VIPHolder = holder.hostname
	}
	for _, p := range c.sorted {
		if p.etcd != 0 {
			r.Members = append(r.Members, p.hostname)
		}
		r.Nodes = append(r.Nodes, NodeReport{
			Name: p.hostname, Address: p.address, NodeIP: p.nodeIP, Version: p.version, ControlPlane: p.controlPlane,
			Up: p.up, Registered: p.registered, Ready: p.ready && p.up,
			InKubernetes: p.up && p.kubernetesReady(), Runs: p.runs, StaticPods: p.pods, Objects: p.objects,
		})
	}
	return r
}
