package install

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// This file has the windows, checks and drains of a history, and judges by them how working nodes are taken away (I17).

const (
	countGuarded = "a working node that passes the guards"
	countDrained = "a drained node that is taken away"
	// lateness is how old the program's last look at a guard may be: passed checks count for a minute, and BMCs are slow.
	lateness = 2 * time.Minute
)

// guardTruth is the state of a cluster's guards. The world's lock protects it.
type guardTruth struct {
	// closed, sick and stuck are since when the window is closed, the check fails, and a budget forbids evictions, or zero.
	closed, sick, stuck time.Time
	maxUnavailable      int
	// cordons are by the name of the Node object.
	cordons map[string]*cordon
	// taken are the machines that runs have taken away while they worked.
	taken map[*machine]taking
}

type cordon struct {
	by      *order
	at      time.Time
	drained bool
}

type taking struct {
	by         *order
	generation int
	counts     bool // for maxUnavailable
}

// GuardSettings returns what the configuration says about a cluster now.
type GuardSettings func(cluster string) (job ClusterJob, windows maintenance.Windows, maxUnavailable int)

func (m *model) newGuards() *guardTruth {
	return &guardTruth{maxUnavailable: 1 + m.guardRNG.IntN(3)/2, cordons: map[string]*cordon{}, taken: map[*machine]taking{}}
}

// guardsWith connects the product's guards to the world.
func (m *model) guardsWith(product func(GuardSettings) guard.ReinstallSource) func(*store.Store, int) guard.ReinstallSource {
	closed, err := onlyInJune()
	if err != nil {
		m.t.Fatal(err)
	}
	return func(state *store.Store, epoch int) guard.ReinstallSource {
		nodes := m.nodes
		return product(func(name string) (ClusterJob, maintenance.Windows, int) {
			set := m.clients(name, epoch)
			set.Custom = worldCheck{w: m.w, cluster: name}
			m.w.mu.Lock()
			defer m.w.mu.Unlock()
			g := m.w.clusters[name].guards
			return ClusterJob{Nodes: nodes, State: state, Clients: set}, map[bool]maintenance.Windows{false: closed}[g.closed.IsZero()], g.maxUnavailable
		})
	}
}

// changeGuards may close or open a window, break or mend a check, and add or lift a budget.
func (m *model) changeGuards() {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(m.w.clusters)) {
		g := m.w.clusters[name].guards
		for i, since := range []*time.Time{&g.closed, &g.sick, &g.stuck} {
			switch draw := m.guardRNG.IntN(12); {
			case since.IsZero() && draw == 0:
				*since = time.Now()
			case !since.IsZero() && draw < 3:
				*since = time.Time{}
			default:
				continue
			}
			m.w.note(entry{what: didEdit, run: fmt.Sprintf("%s has %s: %t", name, []string{"a closed window", "a failing check", "a strict budget"}[i], !since.IsZero())})
		}
	}
}

func (w *world) calmGuards() {
	for _, c := range w.clusters {
		c.guards.closed, c.guards.sick, c.guards.stuck = time.Time{}, time.Time{}, time.Time{}
	}
}

// withFlags sometimes adds the flags that lift a guard.
func (m *model) withFlags(o *order, r Request) Request {
	o.outside, o.noDrain = m.guardRNG.IntN(4) == 0, m.guardRNG.IntN(5) == 0
	r.OutsideWindow, r.NoDrain = o.outside, o.noDrain
	return r
}

// reinstallWorking is the life of a controller that is asked to reinstall all workers of a cluster, while the guards change.
// Other requests seldom name several nodes that work.
func (m *model) reinstallWorking() {
	if !m.inherited || m.guardRNG.IntN(2) == 0 {
		return
	}
	m.mu.Lock()
	m.killAt, m.backupAt = m.guardRNG.IntN(2)*m.guardRNG.IntN(60), 0
	m.mu.Unlock()
	m.c = m.open()
	ctx, o, r := m.context(), m.newRun("a"), m.request("a")
	r.Selected = slices.DeleteFunc(r.Selected, func(n inventory.Node) bool { return m.w.meant(n).controlPlane })
	for _, n := range r.Selected {
		r.Reinstall[n.ID()] = true
		m.name(o, n)
	}
	if c := m.w.clusters["a"]; c.configs && c.talosconfig {
		r.Until = api.UntilReady
	}
	o.volumes = []string{"archive", "ceph", "scratch"}
	r.WipeVolumes, r.AllAtOnce = o.volumes, false
	m.startRun(o, m.withFlags(o, r))
	for i := 0; i < 20 && m.busy["a"].Load() && clock.Sleep(ctx, time.Minute) == nil; i++ {
		m.changeGuards()
	}
	m.kill()
	m.work.Wait()
}

// worldCheck is the check of a cluster, which has no hooks.
type worldCheck struct {
	guard.Custom
	w       *world
	cluster string
}

func (worldCheck) ListChecks() maintenance.Checks { return nil }

func (worldCheck) Around(string) []string { return nil }

func (c worldCheck) Look(context.Context, []string) []guard.Checked {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	checked := guard.Checked{Check: "ceph", Patience: 5 * time.Minute}
	if !c.w.clusters[c.cluster].guards.sick.IsZero() {
		checked.Err = errors.New("degraded")
	}
	return []guard.Checked{checked}
}

var errNoAPI = errors.New("the Kubernetes API does not answer without a quorum")

// change calls do with the lock, if the API answers.
func (k kubernetes) change(what, node string, do func(*guardTruth) error) error {
	k.w.mu.Lock()
	defer k.w.mu.Unlock()
	c := k.w.clusters[k.cluster]
	switch {
	case k.epoch != k.w.epoch:
		return errKilled
	case !c.quorate():
		return errNoAPI
	}
	err := do(c.guards)
	if err == nil {
		k.w.note(entry{what: didOrder, run: what + " " + k.cluster + "/" + node})
	}
	return err
}

func (k kubernetes) Cordon(ctx context.Context, node, _, _ string) (bool, error) {
	return true, k.change("cordons", node, func(g *guardTruth) error {
		g.cordons[node] = &cordon{by: orderOf(ctx), at: time.Now()}
		return nil
	})
}

func (k kubernetes) Drain(ctx context.Context, node string, _ time.Duration, _ func(string)) error {
	return k.change("drains", node, func(g *guardTruth) error {
		if !g.stuck.IsZero() && orderOf(ctx).kind == aRun {
			return errors.New("a budget allows no eviction")
		}
		if c := g.cordons[node]; c != nil { // otherwise its pods come back
			c.drained = true
		}
		return nil
	})
}

func (k kubernetes) Uncordon(_ context.Context, node string) error {
	return k.change("uncordons", node, func(g *guardTruth) error {
		delete(g.cordons, node)
		return nil
	})
}

// judgeGuards judges that a run takes a named machine out of etcd, or switches it off. The caller has the lock.
func (w *world) judgeGuards(m *machine, c circumstances) {
	o, cluster := c.order, w.clusterOf(m)
	if o.kind != aRun || !c.named || !c.readable || m != w.meant(c.node) || m.system.cluster != o.cluster {
		return
	}
	g := cluster.guards
	if t, again := g.taken[m]; again && t.generation == m.generation && t.by.run == o.run {
		return // work that has begun goes on
	}
	w.count(countGuarded)
	turn, cordon := time.Now(), g.cordons[m.system.hostname]
	drained := cordon != nil && cordon.drained
	if drained && cordon.by == o { // the drain may fail a check on purpose
		turn = cordon.at
	}
	knew := func(since, then time.Time) bool {
		return !since.IsZero() && (since.Before(o.began) || then.Sub(since) > lateness)
	}
	if knew(g.closed, time.Now()) && !o.outside {
		w.blame(m, "I17: it was taken away outside of the windows")
	}
	if knew(g.sick, turn) {
		w.blame(m, "I17: it was taken away while the check failed")
	}
	ready := cluster.quorate() && (!m.system.controlPlane || w.votes(m)) && time.Since(w.stirred) > notice
	if drained {
		w.count(countDrained)
	} else if ready && !o.noDrain && !w.givesUpEtcd(o) {
		w.blame(m, "I17: it was taken away with its pods")
	}
	// maxUnavailable limits the loss of working nodes. A new one that still waits for its cluster has never had a pod.
	hasWorked := m.system.config == nil || m.system.hasJoined || cluster.quorate()
	mayLoseData := m.controlPlane && c.dataLoss
	g.taken[m] = taking{by: o, generation: m.generation, counts: hasWorked && !mayLoseData}
	if away := g.away(m); len(away) > g.maxUnavailable {
		w.blame(m, "I17: %v are away at once, and maxUnavailable is %d", away, g.maxUnavailable)
	}
}

// givesUpEtcd reports whether a person has named a control plane with --accept-data-loss for the run of an order.
func (w *world) givesUpEtcd(o *order) bool {
	last := w.truthOf(o).last
	return last != nil && last.dataLoss && slices.ContainsFunc(last.reinstalls, func(m *machine) bool { return m.controlPlane })
}

// away names a machine that is being taken away, and the others of its order on which no Talos runs.
func (g *guardTruth) away(next *machine) (names []string) {
	for m, t := range g.taken {
		if t.by == g.taken[next].by && t.counts && g.taken[next].counts && (m == next || m.talos == nothing && !m.spoiled) {
			names = append(names, m.name)
		}
	}
	return names
}

// judgeCordons judges the end of a history, in which every cluster has had a run without faults.
func (m *model) judgeCordons() {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	for name, c := range m.w.clusters {
		for node, cordon := range c.guards.cordons {
			if cordon.by.kind == aRun && c.quorate() && !m.w.muddled {
				m.w.breach("I17: a run has left %s/%s cordoned\n%s", name, node, m.w.period(cordon.at, time.Now()))
			}
		}
	}
}
