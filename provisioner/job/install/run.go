package install

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Request describes a run.
type Request struct {
	Cluster string
	// Selected are the nodes that the run may work on.
	Selected []inventory.Node
	// Reinstall has the nodes, as cluster/name, that may be installed although a configured Talos
	// runs there (I2).
	Reinstall map[string]bool
	// Orders has those of them that an open job has yet to wipe.
	Orders map[string]*Order
	// AcceptDataLoss allows reinstalling control planes even if the cluster may lose its data
	// (I13), and bootstrapping a cluster that has had an etcd (I22).
	AcceptDataLoss bool
	// OutsideWindow allows reinstalling working nodes while no maintenance window is open.
	OutsideWindow bool
	// NoDrain reinstalls working nodes without the Kubernetes API: they are not drained, and the job goes on if it cannot be reached.
	NoDrain bool
	// EvictBarePods lets a drain evict pods without a controller.
	EvictBarePods bool
	// AcceptDegradedStorage accepts what replicated storage lacks now. A run still waits for whatever else is missing.
	AcceptDegradedStorage bool
	// DrainTimeout limits the drain of one node. Zero means that of the cluster's guards.
	DrainTimeout time.Duration
	// WipeVolumes are the names of the user's volumes that may be lost (I16).
	WipeVolumes []string
	// WipeDataDisks is the method with which all data disks of the nodes in Reinstall are wiped. Empty keeps them. It has no
	// effect with Automatic or Continued.
	WipeDataDisks talos.WipeMethod
	// AllAtOnce power cycles the machines that may be in use without trying one of them first.
	AllAtOnce bool
	// Until is how far the run takes the nodes. If it is empty, nodes with a machine config are
	// taken to ready, and the others to maintenance.
	Until api.Goal
	// Automatic means that no person asked for the run. Then nodes that are in doubt are left for a
	// person.
	Automatic bool
	// InstallPoweredOn lets an automatic run treat machines that may be in use as a person's run does.
	InstallPoweredOn bool
	// Daemon means that a daemon carries out the run. It continues the run by itself after an
	// interruption.
	Daemon bool
	// Continued means that nobody has seen the plan, because a daemon continues the unfinished run. What was
	// approved for that run limits it.
	Continued bool
	// MaxFailures stops the run early. After this many nodes have failed, no other node is powered
	// on.
	MaxFailures lifecycle.Share
	// Bootstrap asks for the bootstrap steps of a running cluster, and goes without Selected. Steps names them. Empty means
	// those that are not done.
	Bootstrap bool
	Steps     []string
	// WithoutSecrets plans the nodes whose secrets are unavailable as far as that is possible. Such a plan must not be run.
	WithoutSecrets bool
	// Looking gets the progress of the plan. It may be nil.
	Looking *Looking

	// scope is set by the plan.
	scope wipeScope
}

// errBusy is returned if another run works on the cluster or on one of the nodes.
var errBusy = errors.New("another run is working on it")

// run is a run that has not ended.
type run struct {
	store.Run
	maxFailures   lifecycle.Share
	observer      *observation.Observer
	trial         trial
	away          away
	hooks         runHooks
	steps         runSteps
	cut           recentUnbooted
	outsideWindow bool // as in the request
	drainTimeout  time.Duration
	scope         wipeScope
	reinstalls    bool         // whether it wipes any node
	size          int          // how many nodes it works on
	failures      atomic.Int64 // how many of them failed since it began
	// waitedForPerson is when one of its control planes last waited to be switched on, or nil.
	waitedForPerson atomic.Pointer[time.Time]
}

// stopReason says why the run powers on no other node. It returns "" if the run may continue.
func (r *run) stopReason() string {
	failures := int(r.failures.Load())
	if !r.maxFailures.Reached(failures, r.size) {
		return ""
	}
	return fmt.Sprintf("%d of %d nodes failed in this run, and --max-failures is %s", failures, r.size, r.maxFailures)
}

// Run carries out a plan. Afterwards, each node is in the state of its goal, Failed or Held. If ctx
// ends first, another Run with the same store can continue the run (I8). The boot services must be
// listening. If the state becomes unavailable, Run stops the work on all nodes and returns an
// error.
func (c *Controller) Run(ctx context.Context, plan Plan) (Summary, error) {
	if c.env.opts.Store == nil {
		return Summary{}, errors.New("run without a state store: after a crash, there would be no record of what was done")
	}
	if plan.request.Bootstrap && plan.steps.problem != nil {
		return Summary{}, plan.steps.problem
	}
	if err := c.gate.countEarlier(); err != nil {
		return Summary{}, err
	}
	// After a rename, only the cluster's CA may lead to its record. The run looks for its cordons there by name.
	if _, err := c.env.registry().Sync(plan.Cluster); err != nil {
		return Summary{}, err
	}
	ctx, release, err := c.claim(ctx, plan)
	if err != nil {
		return Summary{}, err
	}
	defer release()
	r, err := c.beginRun(plan)
	if err != nil {
		return Summary{}, err
	}
	defer c.endRun(r)
	nodes, err := c.addNodes(r, plan)
	if err != nil {
		return Summary{}, err
	}
	defer c.unregister(nodes...)
	if err := c.proofs.reviewOutlets(ctx, plan); err != nil {
		return Summary{}, err
	}
	if err := c.recordCluster(&plan); err != nil {
		return Summary{}, err
	}
	if err := c.approve(r, plan, nodes); err != nil {
		return Summary{}, err
	}
	if err := c.steps.closeSteps(r); err != nil {
		return Summary{}, err
	}
	summary, err := c.carryOut(ctx, r, plan, nodes)
	if err == nil {
		err = c.endCordons(ctx, r, plan)
	}
	if failed := errors.Join(r.steps.failure(), c.env.endHooks(ctx, r, "")); failed != nil {
		err = errors.Join(err, failed)
	}
	return summary, err
}

// errClaimLost ends the work on nodes that another controller may claim now.
var errClaimLost = errors.New("the claim on the nodes was lost: the state was unavailable for too long, or this process was paused; another controller may continue with them")

// claimTimeout limits the release of a claim.
const claimTimeout = 10 * time.Second

// claim takes the exclusive right to work on the nodes of a plan, because other controllers can
// share the state. The returned context ends if the claim is lost.
func (c *Controller) claim(ctx context.Context, plan Plan) (working context.Context, release func(), err error) {
	nodes := plan.included()
	ids := make([]string, 0, 2*len(nodes))
	for _, n := range nodes {
		ids = append(ids, n.node.ID())
		// Another controller may have an older inventory, in which the machine has another name (I11).
		if key := n.node.BMC.Key(); key != "" {
			ids = append(ids, "(bmc)/"+strings.TrimSpace(key))
		}
	}
	return c.env.claimKeys(ctx, plan.Cluster, plan.id, ids)
}

// claimKeys takes the exclusive right to some keys for a run.
func (env *environment) claimKeys(ctx context.Context, cluster, run string, keys []string) (working context.Context, release func(), err error) {
	claim, err := env.opts.Store.Claim(ctx, keys, "run "+run)
	switch {
	case errors.Is(err, store.ErrClaimed):
		return nil, nil, fmt.Errorf("run %s: %w: %w", cluster, errBusy, err)
	case err != nil:
		return nil, nil, err
	}
	working, cancel := context.WithCancelCause(ctx)
	go func() {
		select {
		case <-claim.Lost():
			cancel(errClaimLost)
		case <-working.Done():
		}
	}()
	return working, func() {
		cancel(nil)
		bounded, stop := context.WithTimeout(context.WithoutCancel(ctx), claimTimeout)
		defer stop()
		if err := claim.Release(bounded); err != nil {
			env.opts.Log.Warn("the claim on the nodes of a run could not be released; it will expire", "run", run, "error", err)
		}
	}, nil
}

// carryOut takes every node to its end. An error of the state store ends the work on all nodes.
func (c *Controller) carryOut(ctx context.Context, r *run, plan Plan, nodes []*node) (Summary, error) {
	work, working := errgroup.WithContext(ctx)
	var living sync.WaitGroup
	living.Add(len(nodes))
	for i, p := range plan.included() {
		work.Go(func() error {
			defer living.Done()
			return newPipeline(nodes[i], p, c.gate, c.proofs).drive(working)
		})
	}
	nodesEnded := make(chan struct{})
	work.Go(func() error { return c.steps.carryOutSteps(working, r, nodesEnded) })
	living.Wait()
	close(nodesEnded)
	if err := work.Wait(); err != nil {
		return Summary{}, err
	}
	summary := summarise(r.ID, plan, nodes)
	if ctx.Err() != nil {
		return summary, context.Cause(ctx)
	}
	left, err := c.abandoned(r, plan)
	if err != nil {
		return summary, err
	}
	if len(left) > 0 {
		c.env.opts.Log.Warn("the run stays unfinished: an earlier process left some of its nodes half done, and this request did not select them", "run", r.ID, "cluster", r.Cluster, "nodes", left)
		return summary, nil
	}
	return summary, c.env.opts.Store.FinishRun(r.Run, time.Now())
}

// abandoned returns the nodes that an earlier process of the run may have power cycled, and that
// this process did not work on. The run stays unfinished because of them, so that a later process
// can continue (I8). Nodes that are no longer in the inventory do not count.
func (c *Controller) abandoned(r *run, plan Plan) ([]string, error) {
	records, err := c.env.opts.Store.Nodes(r.Cluster)
	if err != nil {
		return nil, err
	}
	known, err := machines.Load(c.env.opts.Store)
	if err != nil {
		return nil, err
	}
	ours, open := map[string]bool{}, map[string]*store.Node{}
	for _, id := range r.Nodes {
		ours[id] = true
	}
	for _, record := range records {
		if record.Run == r.ID && ours[recordID(record)] && touched(record) {
			open[recordID(record)] = &record
		}
	}
	for _, p := range plan.Nodes { // also one that is skipped because it turned out to be installed
		delete(open, p.node.ID())
	}
	var left []string
	for _, n := range c.env.current().of(r.Cluster) {
		if open[n.ID()] == nil || !n.Install || c.env.ofOtherSite(n) {
			continue
		}
		// The name may be that of a machine from another cluster by now, which no process of this run would work on.
		if m := known.Find(n, identity.Facts{}); m.New || m.Cluster == n.Cluster || m.ID == open[n.ID()].Machine {
			left = append(left, n.Name)
		}
	}
	return left, nil
}

// recordID returns the id of the node of a record.
func recordID(r store.Node) string { return r.Cluster + "/" + r.Name }

// beginRun stores the run of a plan. A cluster can have one run at a time.
func (c *Controller) beginRun(plan Plan) (*run, error) {
	c.beginning.Lock()
	defer c.beginning.Unlock()
	c.mu.Lock()
	other := c.running[plan.Cluster]
	r := &run{maxFailures: plan.request.MaxFailures, outsideWindow: plan.request.OutsideWindow, drainTimeout: plan.request.DrainTimeout, away: away{door: make(chan struct{}, 1)}}
	r.scope = plan.request.scope
	r.steps.plannedSteps, r.steps.etcd = plan.steps, make(chan struct{})
	if other == nil {
		c.running[plan.Cluster] = r
	}
	c.mu.Unlock()
	if other != nil {
		return nil, fmt.Errorf("run %s: %w: run %s has not finished", plan.Cluster, errBusy, other.ID)
	}
	stored, _, err := c.env.opts.Store.BeginRun(plan.storedRun())
	r.Run = stored
	if err != nil {
		c.endRun(r)
		return nil, err
	}
	return r, nil
}

func (c *Controller) endRun(r *run) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for cluster, running := range c.running {
		if running == r {
			delete(c.running, cluster)
		}
	}
}

// storedRun returns the run of the plan as it is stored. It contains everything that a daemon needs
// to continue the run.
func (p Plan) storedRun() store.Run {
	r := store.Run{
		ID: p.id, Cluster: p.Cluster, Site: p.site, Started: time.Now(),
		Daemon: p.request.Daemon, Until: string(p.request.Until), MaxFailures: p.request.MaxFailures.String(),
		Automatic: p.request.Automatic, AllAtOnce: p.request.AllAtOnce, AcceptDataLoss: p.request.AcceptDataLoss, WipeVolumes: p.request.WipeVolumes,
	}
	for _, n := range p.included() {
		r.Nodes = append(r.Nodes, n.node.ID())
	}
	return r
}

// unregister ends the work on some nodes, and lets the fleet follow the inventory for them again.
func (c *Controller) unregister(nodes ...*node) {
	c.env.active.unregister(nodes)
	c.env.refreshFleet()
}
