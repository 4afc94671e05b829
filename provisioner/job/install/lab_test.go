package install

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/safety/outlet"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// lab is a world with controllers over one state file. They run one after the other, like a daemon
// that is killed and started again.
type lab struct {
	t     *testing.T
	w     *world
	path  string
	nodes []inventory.Node

	power   power.Limits
	budgets Budgets
	site    string
	// trial lets runs try one of the machines that are on before the others.
	trial bool
	// onEvent is called with each event after it was stored. onRecord is called instead of each
	// write. Both may be nil.
	onEvent  func(store.Event)
	onRecord func(write func() error, r store.Node) error
	// guards returns those for the controller of an epoch. It may be nil.
	guards func(state *store.Store, epoch int) guard.ReinstallSource
	// outlets returns the power drivers for the controller of an epoch. It may be nil.
	outlets func(epoch int) *outlet.Set

	mu     sync.Mutex
	state  *store.Store
	stop   context.CancelFunc
	alive  context.Context
	events []store.Event
}

// newLab makes a lab with a good machine for each of these nodes, and without a controller.
func newLab(t *testing.T, seed uint64, nodes ...inventory.Node) *lab {
	t.Helper()
	l := &lab{
		t: t, w: newWorld(t.Context()), nodes: nodes, path: filepath.Join(stateDir(t), "state.db"),
		power:   power.Limits{Parallel: 2, Window: 30 * time.Second},
		budgets: Budgets{Attempts: 3, MinRebootInterval: 5 * time.Minute, BootTimeout: 8 * time.Minute},
	}
	for i, n := range nodes {
		l.w.machines = append(l.w.machines, machineOf(n, i+1, seed))
	}
	return l
}

// stateDir returns a folder in memory if the host has one, because the disk is not tested.
func stateDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "provisioner-test-*")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// longest limits a run. A run that takes longer does not end at all.
const longest = 24 * time.Hour

// open starts a controller with the lab's state.
func (l *lab) open() *Controller {
	l.t.Helper()
	state, err := store.Open(l.path)
	if err != nil {
		l.t.Fatal(err)
	}
	c := l.controllerOver(state)
	l.mu.Lock()
	l.state = state
	l.alive, l.stop = context.WithTimeout(l.t.Context(), longest)
	l.mu.Unlock()
	l.w.mu.Lock()
	l.w.c = c
	l.w.mu.Unlock()
	return c
}

// controllerOver makes a controller of the present epoch.
func (l *lab) controllerOver(state *store.Store) *Controller {
	l.t.Helper()
	_, epoch := l.w.controller()
	var c *Controller
	first := l.inventory(epoch)
	if l.guards != nil {
		first.Guards = l.guards(state, epoch)
	}
	var outlets *outlet.Set
	if l.outlets != nil {
		outlets = l.outlets(epoch)
	}
	made, err := New(Options{
		Inventory: first, Dial: l.w.dialer(epoch), Prober: l.w, Store: state, Site: l.site, Outlets: outlets,
		Power: l.power, Budgets: l.budgets, PollInterval: 5 * time.Second, Leases: l.w.leases,
		OnEvent: func(e store.Event) {
			if _, now := l.w.controller(); now == epoch {
				l.w.judge(c, e)
			}
			l.mu.Lock()
			l.events = append(l.events, e)
			l.mu.Unlock()
			if l.onEvent != nil {
				l.onEvent(e)
			}
		},
	})
	if err != nil {
		l.t.Fatal(err)
	}
	c = made
	if l.onRecord != nil {
		c.env.saveRecord = func(r store.Node, e store.Event, machines ...store.Machine) error {
			return l.onRecord(func() error { return state.Record(r, e, machines...) }, r)
		}
	}
	return c
}

// inventory returns the nodes, with the machine configs and the talosconfigs of the world's clusters.
func (l *lab) inventory(epoch int) Inventory {
	if len(l.w.clusters) == 0 {
		return Inventory{Nodes: l.nodes}
	}
	return Inventory{Nodes: l.nodes, Configs: l.w, Access: func(n inventory.Node, confirm func(identity.Facts) error) (admin Admin, _ error) {
		if l.w.clusters[n.Cluster].talosconfig {
			admin = worldAdmin{w: l.w, node: n, epoch: epoch, confirm: confirm}
		}
		return admin, nil
	}}
}

// kill ends the controller like kill -9. It writes nothing more, and sends no request to any BMC.
// Its goroutines end by themselves.
func (l *lab) kill() {
	l.w.mu.Lock()
	l.w.c = nil
	l.w.epoch++
	l.w.note(entry{what: didKill})
	l.w.mu.Unlock()
	l.mu.Lock()
	state, stop := l.state, l.stop
	l.state, l.stop = nil, nil
	l.mu.Unlock()
	if state == nil {
		return
	}
	if err := state.Close(); err != nil {
		l.t.Error(err)
	}
	stop()
}

// close ends the controller between two runs.
func (l *lab) close() {
	l.mu.Lock()
	state, stop := l.state, l.stop
	l.state, l.stop = nil, nil
	l.mu.Unlock()
	if state != nil {
		stop()
		if err := state.Close(); err != nil {
			l.t.Error(err)
		}
	}
}

// context returns a context that ends when the present controller is killed.
func (l *lab) context() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.alive == nil {
		return l.t.Context()
	}
	return l.alive
}

// request asks for all nodes of a cluster.
func (l *lab) request(cluster string) Request {
	r := Request{Cluster: cluster, Until: api.UntilMaintenance, AllAtOnce: !l.trial, Reinstall: map[string]bool{}}
	for _, n := range l.nodes {
		if n.Cluster == cluster {
			r.Selected = append(r.Selected, n)
		}
	}
	return r
}

// run makes a plan and carries it out.
func (l *lab) run(c *Controller, r Request) (Summary, error) {
	ctx := l.context()
	plan, err := c.Plan(ctx, r)
	if err != nil {
		return Summary{}, err
	}
	l.w.mu.Lock()
	l.w.runs[r.Cluster] = plan.RunID()
	l.w.mu.Unlock()
	return c.Run(ctx, plan)
}

// record returns the stored record of a node.
func (l *lab) record(id string) store.Node {
	l.t.Helper()
	cluster, name, err := cutNode(id)
	if err != nil {
		l.t.Fatal(err)
	}
	l.mu.Lock()
	state := l.state
	l.mu.Unlock()
	r, _, err := state.Node(cluster, name)
	if err != nil {
		l.t.Fatal(err)
	}
	return r
}

// deeds returns the log entries of these kinds about a machine.
func (l *lab) deeds(id string, kinds ...deed) []entry {
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	var list []entry
	for _, e := range l.w.log {
		for _, k := range kinds {
			if e.what == k && (id == "" || e.m != nil && e.m.name == id) {
				list = append(list, e)
			}
		}
	}
	return list
}

// check fails the test if an invariant was broken.
func (l *lab) check() {
	l.t.Helper()
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	for _, b := range l.w.breaches {
		l.t.Error(b)
	}
}

// names returns the nodes of some records.
func names(records []store.Node) []string {
	list := make([]string, 0, len(records))
	for _, r := range records {
		list = append(list, r.Cluster+"/"+r.Name)
	}
	return list
}

// upNow lets a machine come up in maintenance at once.
func (m *machine) upNow() { m.talos, m.ready, m.upSince = inMaintenance, true, time.Now() }
