package install

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// order is a piece of work as it was asked for. It travels in the context, so that the world knows for
// whom a machine is changed. The world's lock protects it.
type order struct {
	kind      orderKind
	cluster   string
	inventory []inventory.Node
	began     time.Time
	// run is the cluster and the ID of its run. An order that continues a run has that of the earlier one.
	run string
	// automatic means that a daemon has begun it. unasked means that a daemon continues it from a backup.
	automatic, unasked bool
	// unseen means that a daemon continues it, so that nobody approves its plan.
	unseen              bool
	allAtOnce, dataLoss bool
	outside, noDrain    bool
	volumes             []string
	dataWipe            talos.WipeMethod
	// reinstalls are the machines that its request wants wiped.
	reinstalls []*machine

	// tried are the running machines that it has switched off to see whether they are empty, and whether
	// each was known as a control plane. loaded is the one that has loaded its kernel.
	tried  map[*machine]bool
	loaded *machine
	ended  time.Time
}

type orderKind string

const (
	aRun      orderKind = "run"
	anUpgrade orderKind = "upgrade"
	aRemoval  orderKind = "removal"
)

// permission is a person's word that one installation of a machine may be wiped.
type permission struct {
	order      *order
	generation int
	// begun means that the machine was switched off for it. Any run may then switch it on again.
	begun bool
}

// runTruth is what has happened in a run, over all orders that have worked on it.
type runTruth struct {
	// last is the latest of these orders. It is nil if the state has been replaced since.
	last *order
	// current is the latest of them, even if nobody has asked for it.
	current           *order
	allAtOnce, passed bool
	// chosen are the machines that a person has selected. named has the generation that was named first.
	chosen map[*machine]bool
	named  map[*machine]int
	// shown are the losses that its approved plans have named.
	shown map[*machine][]string
	// data are the data disks among them. They end with the state.
	data []*shownDisk
}

func (w *world) truthOf(o *order) *runTruth {
	if w.truths[o.run] == nil {
		w.truths[o.run] = &runTruth{chosen: map[*machine]bool{}, named: map[*machine]int{}, shown: map[*machine][]string{}}
	}
	return w.truths[o.run]
}

type orderKey struct{}

// orderOf returns the order of a call, or nil outside of the model.
func orderOf(ctx context.Context) *order {
	o, _ := ctx.Value(orderKey{}).(*order)
	return o
}

func (m *model) newRun(cluster string) *order {
	return &order{kind: aRun, cluster: cluster, inventory: m.nodes, began: time.Now(), tried: map[*machine]bool{}}
}

// carryOut does the work of an order beside that of other clusters.
func (m *model) carryOut(o *order, what string, work func(context.Context)) {
	ctx := context.WithValue(m.context(), orderKey{}, o)
	m.w.mu.Lock()
	m.w.note(entry{what: didOrder, run: fmt.Sprintf("%s of %s: %s, automatic %t, all at once %t, data loss %t, volumes %v, data disks %q", o.kind, o.cluster, what, o.automatic, o.allAtOnce, o.dataLoss, o.volumes, o.dataWipe)})
	m.w.mu.Unlock()
	m.busy[o.cluster].Store(true)
	m.work.Go(func() {
		defer m.busy[o.cluster].Store(false)
		work(ctx)
		m.w.mu.Lock()
		defer m.w.mu.Unlock()
		o.ended = time.Now()
	})
}

// name notes that a person names a node to be wiped.
func (m *model) name(o *order, n inventory.Node) {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	of := m.w.meant(n)
	of.frozen, of.named, of.edited = "", true, of.edited || m.inherited
	of.permissions = append(of.permissions, permission{order: o, generation: of.generation})
}

// startRun carries out a request.
func (m *model) startRun(o *order, r Request) {
	c := m.c
	for _, n := range r.Selected {
		if r.Reinstall[n.ID()] {
			o.reinstalls = append(o.reinstalls, m.w.meant(n))
		}
	}
	m.carryOut(o, fmt.Sprintf("%d nodes, until %q, reinstall %v", len(r.Selected), r.Until, r.Reinstall), func(ctx context.Context) {
		askable := m.w.askable(o, r.Selected)
		plan, err := c.Plan(ctx, r)
		var summary Summary
		if err == nil {
			met := m.w.met(o, askable)
			m.w.beginRun(o, r, plan.RunID())
			m.w.noteShown(o, plan)
			if summary, err = c.Run(ctx, plan); err == nil {
				m.w.noteFound(r.Selected, o.began)
				m.w.endRun(o, r, summary, met)
			}
		}
		if errors.Is(err, context.DeadlineExceeded) {
			m.t.Errorf("I7: a run of %s does not end", o.cluster)
		}
		if errors.Is(err, errNoAPI) {
			return // it has told of a cordon that stays, and judgeCordons looks at that
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, errBusy) && !errors.Is(err, context.Canceled) && !errors.Is(err, errKilled) {
			if _, epoch := m.w.controller(); epoch == 0 {
				m.t.Errorf("a run of %s: %v", o.cluster, err)
			}
		}
	})
}

func (w *world) beginRun(o *order, r Request, id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.runs[o.cluster], o.run = id, o.cluster+" "+id
	truth := w.truthOf(o)
	truth.current = o
	if o.unasked {
		return
	}
	truth.last, truth.allAtOnce = o, truth.allAtOnce || o.allAtOnce
	for _, n := range r.Selected {
		if !o.automatic {
			truth.chosen[w.behind(placeOf(n))] = true
		}
		if _, named := truth.named[w.meant(n)]; r.Reinstall[n.ID()] && !named {
			truth.named[w.meant(n)] = w.meant(n).generation
		}
	}
}

// endRun judges what a run reports, and ends the permissions for its nodes.
func (w *world) endRun(o *order, r Request, summary Summary, met map[*machine]int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.noteMet(met)
	for _, n := range r.Selected {
		m := w.meant(n)
		if r.Reinstall[n.ID()] && slices.Contains(names(summary.Done), n.ID()) {
			w.judgeDone(m, o)
			w.judgeDataDone(m, o)
		}
		m.permissions = slices.DeleteFunc(m.permissions, func(p permission) bool {
			return p.order == o || n.Install && !p.order.ended.IsZero() && !p.order.ended.After(o.began)
		})
	}
}

// askable returns the nodes whose installations answer where an order will ask.
func (w *world) askable(o *order, nodes []inventory.Node) []inventory.Node {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(nodes), func(n inventory.Node) bool {
		m := w.meant(n)
		atIP := w.answers(m) && m.address == n.IP
		return m.system == nil || m.bmc != m.ownBMC || !atIP && !w.proves(m, o, n)
	})
}

// met returns the generations of the machines that could be asked both before and after a plan, and whose
// BMCs have answered or would have.
func (w *world) met(o *order, askable []inventory.Node) map[*machine]int {
	askable = w.askable(o, askable)
	w.mu.Lock()
	defer w.mu.Unlock()
	met := map[*machine]int{}
	for _, n := range askable {
		if m := w.meant(n); m.faults == 0 || o.kind == aRun && !m.identified.Before(o.began) {
			met[m] = m.generation
		}
	}
	return met
}

// noteMet notes that work which writes the state has met some installations. The caller has the lock.
func (w *world) noteMet(met map[*machine]int) {
	for m, generation := range met {
		if m.generation == generation && !m.found {
			m.found = true
			w.note(entry{what: didEdit, m: m, run: "met by work that writes the state"})
		}
	}
}

// continueRuns continues the unfinished runs of a daemon, as its next process does.
func (m *model) continueRuns() {
	m.mu.Lock()
	state := m.state
	m.mu.Unlock()
	runs, errRuns := state.Runs()
	known, errKnown := machines.Load(state)
	if errors.Join(errRuns, errKnown) != nil {
		return // it was killed
	}
	for _, r := range runs {
		if !r.Daemon || !r.Finished.IsZero() || r.Stopped || m.busy[r.Cluster].Load() {
			continue
		}
		request := Request{
			Cluster: r.Cluster, Until: api.Goal(r.Until), Daemon: true, Automatic: r.Automatic, AllAtOnce: r.AllAtOnce,
			AcceptDataLoss: r.AcceptDataLoss, WipeVolumes: r.WipeVolumes, Reinstall: map[string]bool{}, Continued: true,
		}
		begun, _ := m.c.BegunReinstalls(r) // it fails only after a kill
		named := known.Named(m.nodes, r.Cluster, r.Nodes)
		for _, id := range r.Nodes {
			if n, found := named[id]; found {
				request.Selected, request.Reinstall[n.ID()] = append(request.Selected, n), begun[id]
			}
		}
		o := m.newRun(r.Cluster)
		o.unseen = true
		m.w.mu.Lock()
		if last := m.w.truthOf(&order{run: r.Cluster + " " + r.ID}).last; last != nil {
			o.automatic, o.volumes = last.automatic, last.volumes
			o.outside, o.noDrain = last.outside, last.noDrain
		} else {
			o.unasked = true
		}
		m.w.mu.Unlock()
		m.startRun(o, request)
	}
}

// ClusterJob is an upgrade or a removal. The package that carries them out imports this one, so only an
// external test can call it.
type ClusterJob struct {
	Cluster string
	// Remove is the node to remove. It is empty for an upgrade.
	Remove               string
	Dead, AcceptDataLoss bool
	WipeVolumes          string
	// Abandon ends an unfinished upgrade instead of continuing it.
	NetBoot, Rescue, Abandon bool

	Nodes             []inventory.Node
	State             *store.Store
	Clients           live.Clients
	Controller        *Controller
	MinRebootInterval time.Duration
	// Planned is called between the plan and its execution.
	Planned func()
}

// startJob carries out an upgrade or a removal.
func (m *model) startJob(o *order, job ClusterJob) {
	what := fmt.Sprintf("remove %q, dead %t, network boot %t, rescue %t", job.Remove, job.Dead, job.NetBoot, job.Rescue)
	m.mu.Lock()
	job.Cluster, job.Nodes, job.State, job.Controller, job.MinRebootInterval = o.cluster, m.nodes, m.state, m.c, m.budgets.MinRebootInterval
	m.mu.Unlock()
	if job.State == nil {
		return // it was killed
	}
	job.AcceptDataLoss, job.WipeVolumes = o.dataLoss, strings.Join(o.volumes, ",")
	_, epoch := m.w.controller()
	nodes, id := m.request(o.cluster).Selected, fmt.Sprint(o.kind, m.number())
	m.carryOut(o, what, func(ctx context.Context) {
		m.w.beginRun(o, Request{}, id)
		askable := m.w.askable(o, nodes)
		var met map[*machine]int
		job.Planned = func() { met = m.w.met(o, askable) }
		job.Clients = m.clients(o.cluster, epoch)
		err := m.doJob(ctx, job)
		m.w.mu.Lock()
		defer m.w.mu.Unlock()
		m.w.note(entry{what: didOrder, run: fmt.Sprintf("%s of %s ends: %v", o.kind, o.cluster, err)})
		if ctx.Err() == nil && m.w.epoch == epoch {
			m.w.noteMet(met)
		}
	})
}

// clients returns the world as the clients of an upgrade or a removal.
func (l *lab) clients(cluster string, epoch int) live.Clients {
	dial := l.w.dialer(epoch)
	return live.Clients{
		Dial: func(ctx context.Context, n inventory.Node) (power.Client, error) { return dial(ctx, n) },
		Talos: func(n inventory.Node, confirm func(identity.Facts) error) live.Talos {
			return worldAdmin{w: l.w, node: n, epoch: epoch, confirm: confirm}
		},
		Observer: func() *observation.Observer {
			return &observation.Observer{
				Probe: l.w.Probe,
				Admin: func(n inventory.Node) observation.Admin { return worldAdmin{w: l.w, node: n, epoch: epoch} },
				Config: func(n inventory.Node) (machineconfig.Config, bool) {
					config, has, _ := l.w.Render(n) // the model has made it
					return config, has
				},
			}
		},
		Kubernetes: kubernetes{w: l.w, cluster: cluster, epoch: epoch},
	}
}
