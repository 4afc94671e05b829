package daemon

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// patience is the time after which a wait fails its test.
const patience = 90 * time.Second

// logLevel is that of errors, unless DAEMON_LOG is set. A daemon that logs warnings reads its conditions every ten seconds,
// which is most of the work of a test that lets days pass.
func logLevel() slog.Level {
	if os.Getenv("DAEMON_LOG") != "" {
		return slog.LevelInfo
	}
	return slog.LevelError
}

// fakeHost is a site in which no BMC can be reached.
type fakeHost struct {
	Host         // is nil, because no test probes a node, plans a commit, or works on snapshots or data disks
	talos.Prober // is never used, because no BMC can be reached
	state        *store.Store
	site         string

	prepared atomic.Int64
	prepare  func(ctx context.Context, nth int64) error // nil succeeds at once
}

func (h *fakeHost) Inventory(g source.Generation) install.Inventory {
	return install.Inventory{Nodes: g.Tree.Nodes}
}

func (h *fakeHost) Controller(i install.Inventory, onEvent func(store.Event)) (*install.Controller, error) {
	return install.New(install.Options{
		Inventory: i, Prober: h, Store: h.state, Site: h.site, OnEvent: onEvent,
		Dial: func(context.Context, inventory.Node) (install.BMC, error) {
			return nil, errors.New("no route to the BMC")
		},
	})
}

func (h *fakeHost) Probe(context.Context, string) talos.Observation { return talos.Observation{} }

func (h *fakeHost) Services(*install.Controller, source.Generation) (Services, error) {
	return fakeServices{}, nil
}

// Upgrade fails, because a fakeHost has no cluster.
func (h *fakeHost) Upgrade(context.Context, api.UpgradeRequest, source.Generation, *install.Controller, func(store.Event)) (Upgrade, error) {
	return nil, api.Invalid(errors.New("there is no cluster"), "")
}

// Removal fails, because a fakeHost has no cluster.
func (h *fakeHost) Removal(context.Context, api.RemovalRequest, string, source.Generation, func(store.Event)) (Removal, error) {
	return nil, api.Invalid(errors.New("there is no cluster"), "")
}

func (h *fakeHost) Prepare(ctx context.Context, _ install.Plan) error {
	nth := h.prepared.Add(1)
	if h.prepare == nil {
		return nil
	}
	return h.prepare(ctx, nth)
}

func (*fakeHost) BackupConfig() backup.Config { return backup.Config{} }

func (*fakeHost) Fingerprint(source.Generation, inventory.Node) (string, error) {
	return "", errors.ErrUnsupported
}

func (*fakeHost) AskedValues(source.Generation, inventory.Node, []string) ([]string, error) {
	return nil, errors.ErrUnsupported
}

func (*fakeHost) ControllerLeases(context.Context, string, source.Generation) (controllers.API, error) {
	return nil, errors.ErrUnsupported
}

// fakeServices do nothing.
type fakeServices struct{}

func (fakeServices) Listen(context.Context) error { return nil }
func (fakeServices) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}
func (fakeServices) Close()                         {}
func (fakeServices) Follow(source.Generation) error { return nil }

// fakeSource has one generation.
type fakeSource struct{ first source.Generation }

func (s fakeSource) Load(context.Context) (source.Generation, error) { return s.first, nil }
func (s fakeSource) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}
func (s fakeSource) Status() source.Status { return source.Status{Good: s.first} }
func (s fakeSource) Reload()               {}
func (s fakeSource) Name() string          { return "a test" }

func (fakeSource) Inspect(context.Context, string, func(source.Proposal) error) error {
	return source.ErrNoProposal
}

// generation returns an inventory with these nodes in the cluster demo.
func generation(id string, nodes ...inventory.Node) source.Generation {
	for i := range nodes {
		nodes[i].Cluster = "demo"
	}
	return source.Generation{ID: id, Tree: &inventory.Tree{Nodes: nodes}, Loaded: time.Now()}
}

func openState(t *testing.T) *store.Store {
	t.Helper()
	state, err := store.Open(filepath.Join(t.TempDir(), "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := state.Close(); err != nil {
			t.Error(err)
		}
	})
	return state
}

// newDaemon makes a daemon with the state of a host.
func newDaemon(t *testing.T, h *fakeHost) *Daemon {
	t.Helper()
	d, err := New(Options{
		Store: h.state, Host: h, Site: h.site, Settings: Settings{AutoInstall: true},
		Log: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: logLevel()})),
	})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// start runs a daemon until the test ends, or until stop is called.
func start(t *testing.T, d *Daemon, g source.Generation) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	ended := make(chan error, 1)
	go func() { ended <- d.Run(ctx, fakeSource{g}) }()
	stop = sync.OnceFunc(func() {
		cancel()
		select {
		case err := <-ended:
			if err != nil {
				t.Errorf("the daemon ended with %v", err)
			}
		case <-time.After(patience):
			t.Error("the daemon does not end")
		}
	})
	t.Cleanup(stop)
	until(t, "the daemon to lead", func() bool {
		_, err := d.leadership.leader()
		return err == nil
	})
	return stop
}

// until waits for a condition.
func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	deadline := time.After(patience)
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !holds() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

// marks returns the marks of the machines by the names of their nodes, and the other marks by their
// names.
func marks(t *testing.T, state *store.Store) map[string]string {
	t.Helper()
	all, err := state.Marks()
	if err != nil {
		t.Fatal(err)
	}
	machines, err := state.Machines()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range machines {
		if mark, marked := all[m.ID]; marked {
			all[m.NodeID()] = mark
		}
	}
	return all
}

// noted waits until the daemon has seen its first inventory.
func noted(t *testing.T, d *Daemon) {
	t.Helper()
	until(t, "the first look", func() bool { return marks(t, d.opts.Store)[d.installer.baseline()] != "" })
}

// inUse returns the current generation of a daemon.
func inUse(d *Daemon) source.Generation {
	return d.inventory.newestGeneration()
}
