// Package probe finds out how the members of clusters are now. It only reads from machines, and writes to the state only
// when the health of a member has changed.
package probe

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/sweep"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// With the default interval of 30 s, these limits add up to less than a minute from an outage to its event.
const (
	talosTimeout = 4 * time.Second // twice, with retryPause in between
	retryPause   = time.Second
	powerWait    = 6 * time.Second
)

const (
	// parallel is how many nodes are probed at a time. It stays well below the 1,024 neighbours that Linux keeps.
	parallel = 256
	// seldom is the number of intervals between two attempts at what will most likely fail again: a node that is no
	// member, and credentials that were unavailable.
	seldom = 10
)

// Talos is the Talos API of a cluster's nodes. talos.Admin implements it.
type Talos interface {
	sweep.Talos
	sweep.Directory
	Vitals(ctx context.Context, host string, identified func(identity.Facts) bool) talos.Running
}

// Sources reach the machines of one generation of the inventory.
type Sources struct {
	// Talos may run sops or a command, so its result is kept. It returns nil if the inventory names no credentials.
	Talos func(n inventory.Node, timeout time.Duration) (Talos, error)
	// Kubelet returns the version of the kubelet that the Talos at an address runs, or "". Only a preview needs it.
	Kubelet func(ctx context.Context, n inventory.Node, host string) string
	// BMC logs in to the BMC of a node.
	BMC func(context.Context, inventory.Node) (BMC, error)
	// Leases returns the addresses that our DHCP gave to each MAC, the latest first. It may be nil.
	Leases func() map[string][]netip.Addr
	// NeedsBackupKey means that backup.recipients is set.
	NeedsBackupKey bool
	// Rejections gets the results of the logins of BMC, and of those of plans and jobs. Password is what BMC logs in with.
	Rejections *bmc.Rejections
	Password   func(context.Context, inventory.BMC) (string, error)
	// DescribeFiles adds what the files of a node say about it. It renders the machine config, so its result is kept. It may be nil.
	DescribeFiles func(inventory.Node, api.MovedNode) api.MovedNode
}

// Work says whether a job is changing a node.
type Work int

// The values of Work.
const (
	Idle Work = iota
	// Interrupted means that the job has just lost its process. A reboot that it has ordered takes its time.
	Interrupted
	Active
)

// Prober probes the nodes of a site. Its methods must not be called concurrently.
type Prober struct {
	Store *store.Store
	Site  string
	// Elsewhere reports whether a node belongs to another site. It may be nil.
	Elsewhere func(inventory.Node) bool
	// Working returns the nodes that jobs are changing by their IDs, given the records of all nodes.
	Working func([]store.Node) (map[string]Work, error)
	// Publish gets the health of each node by its ID, and that of each cluster with members. Tell then stores the events,
	// so that whoever reads one finds the health that it reports. Without Tell, a sweep writes nothing.
	Publish func(map[string]api.NodeHealth, []api.ClusterHealth)
	Tell    func(store.Event) error
	// Preview gets a node's ID and its health as far as its own Talos tells, as soon as that has answered. It is called from
	// several goroutines, and may be nil.
	Preview func(id string, h api.NodeHealth)
	// SawEtcd gets the name of a cluster whose etcd has a leader, once after each Follow. It may be nil.
	SawEtcd func(cluster string) error
	// LostNode gets the name of a cluster of which a Node was deleted since the last sweep. It may be nil.
	LostNode func(cluster string)

	sources  func() Sources
	from     Sources
	opened   time.Time // when from was made
	nodes    []*node
	clusters map[string]*cluster
	bmcs     *bmcCache
	turns    chan struct{}
	began    time.Time // of the first Follow
}

// node is what the prober keeps of a node between sweeps, and what the current sweep has found.
type node struct {
	sweep.Member
	cluster   *cluster
	accessErr error

	answered    time.Time // when it last answered as a member
	silentSince time.Time
	// behindBMC is what its BMC has last reported since it fell silent. It outlasts a hold, which keeps the probes off the BMC.
	behindBMC identity.Facts
	degraded  time.Time // since when it has been Degraded in each sweep
	health    api.NodeHealth
	// hardware is the last reading that knew its faults.
	hardware bmcreport.Reading
	// bmcKey says why the last check of its hardware has not trusted the key of its BMC, or is "".
	bmcKey string
	// bmcLogin says which login the BMC of a running node has rejected, or is "".
	bmcLogin string
	// isRejected means that its BMC has rejected the password that was read at passwordRead.
	isRejected   bool
	passwordRead time.Time
	// ranWithMACs are those that its file had at its last answer. Its config fits them.
	ranWithMACs []string
	// moved is what was found at movedAt, the last time that it was at a new address or had new files.
	moved   api.MovedNode
	movedAt time.Time

	// interrupted means that no process continues the job that is changing it.
	interrupted bool
	// mayCycle means that its rollout may be cycling its power, so that one reading of Off proves no outage.
	mayCycle bool
	// presumed means that it is a silent control plane of an etcd that has lost its quorum, and so lists no members.
	presumed bool
	// discovered means that Talos' cluster discovery has listed it while Kubernetes listed no Nodes.
	discovered bool
}

// Follow sets the nodes of the inventory, of which those of the site are probed. sources is called again when credentials are to be read anew.
func (p *Prober) Follow(nodes []inventory.Node, sources func() Sources) {
	if p.bmcs == nil {
		p.bmcs = newBMCCache()
		p.turns = make(chan struct{}, parallel)
		p.began = time.Now()
	}

	before, clusters := make(map[string]*node, len(p.nodes)), map[string]*cluster{}
	for _, n := range p.nodes {
		before[n.ID()] = n
	}
	p.nodes = make([]*node, 0, len(nodes))
	elsewhere := map[string]bool{}
	for _, listed := range nodes {
		if p.Elsewhere != nil && p.Elsewhere(listed) {
			elsewhere[listed.Cluster] = true
			continue
		}
		c := clusters[listed.Cluster]
		if c == nil {
			c = cmp.Or(p.clusters[listed.Cluster], &cluster{Name: listed.Cluster, Timeout: talosTimeout, Turns: p.turns})
			clusters[c.Name], c.nodes, c.Members, c.API, c.sawEtcd = c, nil, nil, nil, false
		}
		n := cmp.Or(before[listed.ID()], &node{})
		n.Node, n.cluster, n.Asked = listed, c, time.Time{}
		p.nodes, c.nodes, c.Members = append(p.nodes, n), append(c.nodes, n), append(c.Members, &n.Member)
	}
	for name, c := range clusters {
		c.partial = elsewhere[name]
	}
	p.clusters, p.sources, p.opened = clusters, sources, time.Time{}
}

// Sweep probes the nodes once, publishes their health, and announces what has changed. interval is the usual time
// between two sweeps.
func (p *Prober) Sweep(ctx context.Context, interval time.Duration) error {
	return p.sweep(ctx, interval, powerIntervals*interval)
}

// SweepOnRequest is Sweep for an operator who waits for the result, and may just have switched a machine on.
func (p *Prober) SweepOnRequest(ctx context.Context, interval time.Duration) error {
	return p.sweep(ctx, interval, 0)
}

func (p *Prober) sweep(ctx context.Context, interval, maxPowerAge time.Duration) error {
	began := time.Now()
	p.openCredentials(seldom * interval)
	if err := errors.Join(p.loadLedgers(), p.readState(time.Time{})); err != nil {
		return err
	}
	var leases map[string][]netip.Addr
	if p.from.Leases != nil {
		leases = p.from.Leases()
	}
	var lists sync.WaitGroup
	for _, c := range p.clusters {
		c.Leases = leases
		lists.Go(func() { c.observe(ctx, interval, p.preview) })
	}
	lists.Wait()
	if err := p.readState(began); err != nil { // a job may have begun or ended meanwhile
		return err
	}
	for _, c := range p.clusters {
		c.presumeMembers()
		lists.Go(func() { c.readWorkloads(ctx, seldom*interval, maxPowerAge == 0) })
	}
	p.askBMCs(ctx, maxPowerAge)
	lists.Wait()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	nodes := p.judge()
	p.Publish(nodes, p.clusterHealths())
	for _, c := range p.clusters {
		if c.hasShrunk && p.LostNode != nil {
			p.LostNode(c.Name)
		}
	}
	if p.Tell == nil {
		return nil
	}
	return errors.Join(p.announce(interval), p.reportEtcd())
}

// openCredentials reads the credentials once, and again after retry if some did not work.
func (p *Prober) openCredentials(retry time.Duration) {
	failed := func(n *node) bool { return n.accessErr != nil || n.health.Reason == reasonCredentials }
	if !p.opened.IsZero() && (time.Since(p.opened) < retry || !slices.ContainsFunc(p.nodes, failed)) {
		return
	}
	p.from = p.sources()
	failures := map[[3]string]error{} // so that a missing key costs one run of sops, and not one for each node
	for _, n := range p.nodes {
		key := [3]string{n.Cluster, n.Talosconfig, n.SecretsBundle}
		var client Talos
		if n.accessErr = failures[key]; n.accessErr == nil {
			client, n.accessErr = p.from.Talos(n.Node, talosTimeout)
			failures[key] = n.accessErr
		}
		n.Talos, n.Directory = client, client
		n.Read = func(ctx context.Context, host string) talos.Running {
			isEnough := func(shown identity.Facts) bool { return !n.isOtherAddress(host) && n.IsIdentifiedBy(shown) }

			return client.Vitals(ctx, host, isEnough)
		}
	}
	p.opened = time.Now()
}

// readState reads what the state knows of each node. With the time at which the sweep began, a node counts as worked on
// if it was so at any time since.
func (p *Prober) readState(began time.Time) error {
	known, err := machines.Load(p.Store)
	if err != nil {
		return err
	}
	records, err := p.Store.Status("")
	if err != nil {
		return err
	}
	working, err := p.Working(records)
	if err != nil {
		return err
	}
	byID := make(map[string]*store.Node, len(records))
	for i, r := range records {
		byID[r.Cluster+"/"+r.Name] = &records[i]
	}
	for _, n := range p.nodes {
		n.Known, n.Record = known.Find(n.Node, identity.Facts{}), *cmp.Or(byID[n.ID()], &store.Node{})
		meanwhile := !began.IsZero() && (n.InJob || n.Record.Since.After(began) && lifecycle.State(n.Record.State).Standing() == lifecycle.Done)
		n.InJob = working[n.ID()] != Idle || meanwhile
		n.IsStale = n.Known.Stale != nil
		n.interrupted = working[n.ID()] == Interrupted
		if n.Host == "" {
			n.ControlPlane = cmp.Or(n.Known.Role, n.Record.Role, n.MachineType()) == "controlplane"
		}
	}
	p.dropTakenCandidates()
	return nil
}

// dropTakenCandidates keeps a new board from counting as a member because it may be the machine of another node.
func (p *Prober) dropTakenCandidates() {
	if !slices.ContainsFunc(p.nodes, func(n *node) bool { return len(n.Known.Maybe) > 0 }) {
		return
	}

	isTaken := make(map[string]bool, len(p.nodes))
	for _, n := range p.nodes {
		isTaken[n.Known.ID] = true
	}

	for _, n := range p.nodes {
		n.Known.Maybe = slices.DeleteFunc(n.Known.Maybe, func(m store.Machine) bool { return isTaken[m.ID] })
	}
}
