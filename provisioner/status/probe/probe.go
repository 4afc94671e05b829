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

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// With the default interval of 30 s, these limits add up to less than a minute from an outage to its event.
const (
	talosTimeout = 4 * time.Second // twice, with retryPause in between
	retryPause   = time.Second
	listTimeout  = 8 * time.Second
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
	verdict.EtcdAPI
	verdict.CauseAPI
	workloads.Redactor
	Vitals(ctx context.Context, host string, identified func(identity.Facts) bool) talos.Vitals
	Kubeconfig(ctx context.Context, host string) ([]byte, error)
	Members(ctx context.Context, host string) ([]talos.ClusterMember, error)
}

// Sources reach the machines of one generation of the inventory.
type Sources struct {
	// Talos may run sops or a command, so its result is kept. It returns nil if the inventory names no credentials.
	Talos func(n inventory.Node, timeout time.Duration) (Talos, error)
	// BMC logs in to the BMC of a node.
	BMC func(context.Context, inventory.Node) (BMC, error)
	// Leases returns the addresses that our DHCP gave to each MAC, the latest first. It may be nil.
	Leases func() map[string][]netip.Addr
	// NeedsBackupKey means that backup.recipients is set.
	NeedsBackupKey bool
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
	began    time.Time // of the first Follow
}

// node is what the prober keeps of a node between sweeps, and what the current sweep has found.
type node struct {
	inventory.Node
	cluster   *cluster
	talos     Talos
	accessErr error

	host         string    // where it last answered
	controlPlane bool      // by its last answer, or else by the state
	answered     time.Time // when it last answered as a member
	silentSince  time.Time
	// behindBMC is what its BMC has last reported since it fell silent. It outlasts a hold, which keeps the probes off the BMC.
	behindBMC identity.Facts
	degraded  time.Time // since when it has been Degraded in each sweep
	health    api.NodeHealth
	// hardware is the last reading that knew its faults.
	hardware bmcreport.Reading
	// bmcKey says why the last check of its hardware has not trusted the key of its BMC, or is "".
	bmcKey string
	// ranWithMACs are those that its file had at its last answer. Its config fits them.
	ranWithMACs []string

	known   machines.Found
	record  store.Node
	working bool
	// interrupted means that no process continues that work.
	interrupted bool
	// presumed means that it is a silent control plane of an etcd that has lost its quorum, and so lists no members.
	presumed bool
	// discovered means that Talos' cluster discovery has listed it while Kubernetes listed no Nodes.
	discovered bool

	probed  time.Time
	vitals  talos.Vitals
	foreign string // why the Talos that answered is not this node's
}

// Follow sets the nodes of the inventory, of which those of the site are probed. sources is called again when credentials are to be read anew.
func (p *Prober) Follow(nodes []inventory.Node, sources func() Sources) {
	if p.bmcs == nil {
		p.bmcs = newBMCCache()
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
			c = cmp.Or(p.clusters[listed.Cluster], &cluster{name: listed.Cluster})
			clusters[c.name], c.nodes, c.api, c.sawEtcd = c, nil, nil, false
		}
		n := cmp.Or(before[listed.ID()], &node{})
		n.Node, n.cluster, n.probed = listed, c, time.Time{}
		p.nodes, c.nodes = append(p.nodes, n), append(c.nodes, n)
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
	p.ask(ctx, func(n *node) bool { return n.member() || time.Since(n.probed) >= seldom*interval })
	var lists sync.WaitGroup
	for _, c := range p.clusters {
		lists.Go(func() {
			c.listNodes(ctx)
			c.discoverMembers(ctx)
		})
	}
	lists.Wait()
	// One lost packet is no outage. Also, the Node list may have revealed a member or its address.
	again := func(n *node) bool {
		return n.member() && !n.answers() && !n.working && n.health.Status != lifecycle.Down
	}
	if slices.ContainsFunc(p.nodes, func(n *node) bool { return n.talos != nil && again(n) }) && clock.Sleep(ctx, min(retryPause, interval)) == nil {
		p.ask(ctx, again)
	}
	if err := p.readState(began); err != nil { // a job may have begun or ended meanwhile
		return err
	}
	for _, c := range p.clusters {
		c.presumeMembers()
		seen := c.buildObservation()
		lists.Go(func() { c.surveyNetwork(ctx, seen) })
		lists.Go(func() { c.surveyEtcd(ctx) })
		lists.Go(func() { c.readPodErrors(ctx) })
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
			p.LostNode(c.name)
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
		if n.talos, n.accessErr = nil, failures[key]; n.accessErr == nil {
			n.talos, n.accessErr = p.from.Talos(n.Node, talosTimeout)
			failures[key] = n.accessErr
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
		n.known, n.record = known.Find(n.Node, identity.Facts{}), *cmp.Or(byID[n.ID()], &store.Node{})
		meanwhile := !began.IsZero() && (n.working || n.record.Since.After(began) && lifecycle.State(n.record.State).Standing() == lifecycle.Done)
		n.working = working[n.ID()] != Idle || meanwhile
		n.interrupted = working[n.ID()] == Interrupted
		if n.host == "" {
			n.controlPlane = cmp.Or(n.known.Role, n.record.Role, n.MachineType()) == "controlplane"
		}
	}
	p.dropTakenCandidates()
	return nil
}

// dropTakenCandidates keeps a new board from counting as a member because it may be the machine of another node.
func (p *Prober) dropTakenCandidates() {
	if !slices.ContainsFunc(p.nodes, func(n *node) bool { return len(n.known.Maybe) > 0 }) {
		return
	}

	isTaken := make(map[string]bool, len(p.nodes))
	for _, n := range p.nodes {
		isTaken[n.known.ID] = true
	}

	for _, n := range p.nodes {
		n.known.Maybe = slices.DeleteFunc(n.known.Maybe, func(m store.Machine) bool { return isTaken[m.ID] })
	}
}

// ask probes the nodes that have credentials and are due.
func (p *Prober) ask(ctx context.Context, due func(*node) bool) {
	var leases map[string][]netip.Addr
	if p.from.Leases != nil {
		leases = p.from.Leases()
	}
	var group errgroup.Group
	group.SetLimit(parallel)
	for _, n := range p.nodes {
		if n.talos == nil {
			n.vitals, n.foreign = talos.Vitals{}, ""
		} else if due(n) {
			group.Go(func() error { n.ask(ctx, n.addresses(leases)); return nil })
		}
	}
	_ = group.Wait() // a failure is a result
}

// addresses returns where the node may be, the likeliest address first.
func (n *node) addresses(leases map[string][]netip.Addr) (hosts []string) {
	all := []string{n.IP, n.host, n.known.Address, n.record.Address}
	if n.IP == "" {
		for _, mac := range slices.Concat([]string{n.record.BootMAC}, n.MACs, n.known.Facts.MACs) {
			if ips := leases[identity.NormalizeMAC(mac)]; len(ips) > 0 {
				all = append(all, ips[0].String())
			}
		}
		all = append(all, cmp.Or(n.object(), &kubernetes.Node{}).Addresses...)
	}
	for _, host := range all {
		if host != "" && host != n.VIP && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// ask tries all addresses at once, so that their timeouts do not add up. If the node is at none, the result is that of
// the first.
func (n *node) ask(ctx context.Context, hosts []string) {
	ctx, found := context.WithCancel(ctx)
	defer found()
	seen, foreign := make([]talos.Vitals, max(len(hosts), 1)), make([]string, max(len(hosts), 1))
	own := make([]bool, len(hosts))
	var tries sync.WaitGroup
	for i, host := range hosts {
		tries.Go(func() {
			seen[i] = n.talos.Vitals(ctx, host, n.identifiedBy)
			if foreign[i] = n.whyForeign(seen[i]); seen[i].Reached && foreign[i] == "" && seen[i].Err == nil {
				own[i] = true
				found()
			}
		})
	}
	tries.Wait()
	at := max(slices.Index(own, true), 0)
	n.vitals, n.foreign, n.probed = seen[at], foreign[at], time.Now()
	if n.answers() {
		n.host, n.controlPlane, n.silentSince = n.vitals.Host, n.vitals.ControlPlane() || n.vitals.Role == "" && n.controlPlane, time.Time{}
	} else if n.silentSince.IsZero() {
		n.silentSince = n.probed
	}
}

// answers reports whether the node's own Talos has answered the last probe.
func (n *node) answers() bool { return n.vitals.Reached && n.foreign == "" }

func (n *node) compare(shown identity.Facts) (identity.Key, bool, string) {
	return identity.Compare([]identity.Facts{n.Facts(), n.known.Facts, n.record.TalosFacts}, shown)
}

func (n *node) identifiedBy(shown identity.Facts) bool {
	key, agrees, _ := n.compare(shown)
	return agrees && key.OfOneNode()
}

// whyForeign says why a Talos of the cluster is not the node's, or returns "". Another address than its ip may have
// been given away, so there the machine or its name must match (I14).
func (n *node) whyForeign(v talos.Vitals) string {
	if !v.Reached {
		return ""
	}
	named := v.Kubernetes.Name == n.Name
	fileKey, fileAgrees, _ := identity.Compare([]identity.Facts{n.Facts()}, v.Facts)
	fitsFile := named && v.Host == n.IP && (fileKey == "" || fileAgrees)
	switch key, agrees, why := n.compare(v.Facts); {
	case agrees && key.OfOneNode():
		return ""
	case fitsFile: // after a swap of its mainboard, only the state has the old values
		return ""
	case !agrees && key != "" && (key != identity.KeySerial || !named): // the inventory may have the board's serial, which Talos does not report
		return why
	case v.Host != n.IP && !named:
		return "it could not be verified as " + n.Name
	}
	return ""
}
