package observation

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Admin asks configured nodes with the certificate of their cluster.
type Admin interface {
	Inspect(ctx context.Context, host string) talos.Running
	verdict.EtcdAPI
	Endpoints() []string
	Members(ctx context.Context, host string) ([]talos.ClusterMember, error)
	Disks(ctx context.Context, host string) ([]talos.Disk, error)
	Volumes(ctx context.Context, host string) ([]talos.Volume, error)
	HostData(ctx context.Context, host string) ([]string, error)
}

// Identify asks the BMC of a node for its machine.
type Identify func(context.Context, inventory.Node) (bmc.Identity, error)

// Observer observes machines for one piece of work, such as a plan or a run. It is safe for concurrent
// use.
type Observer struct {
	Fleet *Fleet
	// Known has the machines of the state. State has the records of their nodes, and may be nil.
	Known *machines.Known
	State *store.Store
	// Identify is nil if no BMC can be asked.
	Identify Identify
	Probe    func(ctx context.Context, host string) talos.Observation
	// Admin returns nil if there is no talosconfig for the cluster of a node.
	Admin func(inventory.Node) Admin
	// Retries is how often a configured Talos is asked again after a timeout.
	Retries int
	// Config returns false if a node has no machine config, or if it cannot be made.
	Config func(inventory.Node) (machineconfig.Config, bool)
	// Leases returns the addresses that our DHCP gave to each MAC, the latest first. It may be nil.
	Leases func() map[string][]netip.Addr
	// Nodes lists the Kubernetes Nodes of a node's cluster, as ListNodes does. It may be nil.
	Nodes func(ctx context.Context, n inventory.Node, controlPlane string) ([]Registration, error)

	registered sync.Map // a *registrationCache for each cluster

	mu      sync.Mutex
	leases  map[string][]netip.Addr
	leased  time.Time
	rosters map[string]*rosterCache // by cluster
}

// Target is a node to observe.
type Target struct {
	Node inventory.Node
	// BMC asks its BMC. If it is nil, the BMC is only asked if nothing else identifies the machine, and
	// not at all with NoBMC.
	BMC   Identify
	NoBMC bool
	// Trusts reports, by the node's record, whether the facts in the state may stand for those of a silent
	// BMC. It may be nil.
	Trusts func(store.Node) bool
	// Hosts are further addresses at which it may be.
	Hosts []string
	// Loss also asks for what is lost with its disks: its volumes and its part in etcd.
	Loss bool
	// Membership also asks the running members whether a silent machine is one of them.
	Membership bool
	// Answers is called as soon as a Talos answers at its ip, while the BMC may still be asked. It may be nil.
	Answers func()
	// Asked is called when its BMC and its addresses have been asked. It may be nil.
	Asked func()
}

// parallel is how many machines are asked at the same time. It stays well below the 1,024 neighbours
// that Linux keeps by default, because each node needs two of them.
const parallel = 256

// Observe returns the machine of each target. It draws conclusions after all BMCs have answered, because
// a serial on two boards identifies neither of them (I1). It fails only if ctx ends or the state cannot
// be read.
func (o *Observer) Observe(ctx context.Context, targets ...Target) ([]*Machine, error) {
	ctx, end := memo.Share(ctx)
	defer end()
	observed := make([]*Machine, len(targets))
	seen := make([][]sighting, len(targets))
	err := each(ctx, targets, func(i int, t Target) (err error) {
		if t.Asked != nil {
			defer t.Asked()
		}
		observed[i], seen[i], err = o.gather(ctx, t)
		return err
	})
	if err == nil {
		err = each(ctx, targets, func(i int, t Target) error {
			m := observed[i]
			o.conclude(m, seen[i])
			m.Membership = o.findMembership(ctx, m, t)
			m.Rejoined = o.hasRejoined(ctx, m)
			if t.Loss && m.System != Maintenance {
				o.readVolumes(ctx, m)
				return o.readEtcd(ctx, m)
			}
			return nil
		})
	}
	if err != nil {
		return nil, err
	}
	for _, m := range observed {
		m.At = time.Now()
	}
	return observed, nil
}

// One is Observe for one target.
func (o *Observer) One(ctx context.Context, t Target) (*Machine, error) {
	observed, err := o.Observe(ctx, t)
	if err != nil {
		return nil, err
	}
	return observed[0], nil
}

// each calls do for all items, several at a time.
func each[T any](ctx context.Context, items []T, do func(int, T) error) error {
	var group errgroup.Group
	group.SetLimit(parallel)
	for i, item := range items {
		group.Go(func() error { return do(i, item) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// gather asks all sources about one node.
func (o *Observer) gather(ctx context.Context, t Target) (m *Machine, seen []sighting, err error) {
	n := t.Node
	m = &Machine{Node: n, BMCErr: ErrNotAsked}
	if n.BMC.Address == "" {
		m.BMCErr, t.BMC, t.NoBMC = ErrNoBMC, nil, true
	}
	// The BMC and the node are asked at the same time. Otherwise the timeouts of a silent one would add up.
	atIP, probed := make(chan []sighting, 1), make(chan struct{})
	away := o.staysAway(ctx, t)
	t.NoBMC = t.NoBMC || away
	if away || n.IP == "" {
		close(atIP)
		close(probed)
	} else {
		go func() { atIP <- o.askAtIP(ctx, t, probed) }()
	}
	stopLooking := o.lookAhead(ctx, t, probed)
	defer stopLooking()
	seen, needsBMC := o.askBMCBeside(ctx, m, t, probed, atIP)
	m.Facts = o.factsOf(m, seen)
	m.Known = o.Known.Find(n, m.Facts)
	if m.Record, err = m.Known.Record(o.State); err != nil {
		return nil, nil, err
	}
	if needsBMC && m.BMCErr != nil && !m.Known.New && t.Trusts != nil && t.Trusts(m.Record) {
		m.Facts = m.Known.Facts
		o.Fleet.Learn(n.ID(), m.Facts)
	}
	if !away {
		seen = o.search(ctx, m, t, seen)
	}
	if needsBMC && t.BMC == nil && o.Identify == nil {
		o.learnIfShown(m, seen)
	}
	return m, seen, nil
}

// askBMCBeside returns the answer at the ip. It spares a BMC that the target does not ask for, unless nothing else identifies
// the machine, or is likely to.
func (o *Observer) askBMCBeside(
	ctx context.Context, m *Machine, t Target, probed <-chan struct{}, atIP <-chan []sighting,
) (seen []sighting, needsBMC bool) {
	if t.BMC != nil {
		o.askBMC(ctx, m, t.BMC)

		return <-atIP, true
	}

	mayAsk := !t.NoBMC && o.Identify != nil
	if mayAsk && hesitates(ctx, probed) && !o.identifiedWithoutBMC(t.Node, nil) {
		o.askBMC(ctx, m, o.Identify)

		mayAsk = false
	}

	seen = <-atIP

	if needsBMC = !o.identifiedWithoutBMC(t.Node, seen); needsBMC && mayAsk {
		o.askBMC(ctx, m, o.Identify)
	}

	return seen, needsBMC
}

// factsOf returns the newest report of a machine's BMC. Without a BMC, it returns what its Talos shows, so
// that the state knows the machine by more than its file says (I11).
func (o *Observer) factsOf(m *Machine, seen []sighting) identity.Facts {
	if m.BMCErr == nil {
		return m.BMC.Facts
	}
	facts := o.Fleet.Reported(m.Node.ID())
	if m.Manual() && facts.Empty() && len(seen) > 0 && o.Fleet.IsNode(m.Node, seen[0].facts()) {
		return seen[0].facts()
	}
	return facts
}

// askAtIP closes probed as soon as it knows whether a Talos is there.
func (o *Observer) askAtIP(ctx context.Context, t Target, probed chan<- struct{}) []sighting {
	probe := o.probe(ctx, t.Node, t.Node.IP)
	close(probed)

	seen := o.identifyAt(ctx, t.Node, t.Node.IP, probe)
	if t.Answers != nil && (probe.State == talos.Maintenance || probe.State == talos.Configured) {
		t.Answers()
	}

	return []sighting{seen}
}

func (o *Observer) askBMC(ctx context.Context, m *Machine, identify Identify) {
	if m.BMC, m.BMCErr = identify(ctx, m.Node); m.BMCErr == nil {
		o.Fleet.Learn(m.Node.ID(), m.BMC.Facts)
	}
}

// identifiedWithoutBMC reports whether the machine of a node can be told from all others. The facts in
// the state count once the Talos at the node's address has confirmed them.
func (o *Observer) identifiedWithoutBMC(n inventory.Node, seen []sighting) bool {
	shown := n.Facts()
	shown.BoardSerial = "" // Talos does not report it, so only the BMC can tie it to what answers
	if !o.Fleet.Reported(n.ID()).Empty() || o.Fleet.IsNode(n, shown) {
		return true
	}
	stored := o.Known.Find(n, identity.Facts{})
	if stored.New || len(seen) == 0 || !seen[0].shows(stored.Facts) {
		return false
	}
	o.Fleet.Learn(n.ID(), stored.Facts)
	return true
}
