package daemon

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/web"
)

// upgrading is a host whose upgrades only call run. It keeps their requests.
type upgrading struct {
	*fakeHost
	mu       sync.Mutex
	opens    time.Time // the start of the next maintenance window, or zero while one is open
	run      func(ctx context.Context) error
	requests []web.UpgradeRequest // the executed ones
}

func (h *upgrading) Upgrade(_ context.Context, r web.UpgradeRequest, _ source.Generation, _ *provisioner.Controller, _ func(store.Event)) (Upgrade, error) {
	return &upgradeOf{h, r}, nil
}

func (h *upgrading) set(change func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change()
}

// executed returns the requests of the executed upgrades as a text.
func (h *upgrading) executed() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	texts := make([]string, 0, len(h.requests))
	for _, r := range h.requests {
		text := fmt.Sprintf("%s[%s] continue=%t", r.Cluster, r.Nodes, r.Continue)
		if r.ToKubernetes != "" {
			text += " kubernetes"
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, "; ")
}

type upgradeOf struct {
	h *upgrading
	r web.UpgradeRequest
}

func (u *upgradeOf) Plan(context.Context) (upgrade.Plan, error) {
	u.h.mu.Lock()
	defer u.h.mu.Unlock()
	return upgrade.Plan{Cluster: u.r.Cluster, Opens: u.h.opens}, nil
}

func (u *upgradeOf) RunID() string { return "U1" }

func (u *upgradeOf) Run(ctx context.Context, _ upgrade.Plan) (upgrade.Result, error) {
	u.h.mu.Lock()
	u.h.requests = append(u.h.requests, u.r)
	run := u.h.run
	u.h.mu.Unlock()
	state := upgrade.Run{ID: "U1", Cluster: u.r.Cluster, Started: time.Now()}
	if err := u.h.state.SaveUpgradeRun(u.r.Cluster, state); err != nil {
		return upgrade.Result{}, err
	}
	err := run(ctx)
	if err == nil {
		state.Finished = time.Now()
		err = u.h.state.SaveUpgradeRun(u.r.Cluster, state)
	}
	return upgrade.Result{Run: "U1", Cluster: u.r.Cluster}, err
}

func (u *upgradeOf) Abandon(context.Context) (upgrade.Result, error) {
	run := upgrade.Run{ID: "U1", Cluster: u.r.Cluster, Finished: time.Now(), Stopped: "abandoned"}
	return upgrade.Result{Run: run.ID, Cluster: run.Cluster}, u.h.state.SaveUpgradeRun(run.Cluster, run)
}

func done(context.Context) error { return nil }

func untilStopped(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// versions returns an inventory of the cluster demo, with a node for each version of Talos.
func versions(id string, of ...string) source.Generation {
	nodes := make([]inventory.Node, 0, len(of))
	for i, v := range of {
		nodes = append(nodes, inventory.Node{Name: fmt.Sprintf("node-%d", i+1), TalosVersion: v, Serial: fmt.Sprint("S", i)})
	}
	return generation(id, nodes...)
}

func newUpgrading(t *testing.T, state *store.Store, run func(context.Context) error) (*upgrading, *Daemon) {
	t.Helper()
	h := &upgrading{fakeHost: &fakeHost{state: state}, run: run}
	d := newDaemon(t, h.fakeHost)
	d.opts.Host = h
	d.settings.AutoUpgrade = true
	return h, d
}

func seen(t *testing.T, d *Daemon) {
	t.Helper()
	until(t, "the first look at the versions", func() bool { return marks(t, d.opts.Store)[versionsMark("demo")] != "" })
}

func ended(d *Daemon) func() bool {
	return func() bool { return !d.hasUpgrade("demo") }
}

func TestACommitWithAnotherVersionUpgradesTheCluster(t *testing.T) {
	t.Parallel()
	h, d := newUpgrading(t, openState(t), done)
	start(t, d, versions("g1", "v1.13.9", "v1.13.9", "v1.13.9"))
	seen(t, d)
	d.Apply(versions("g2", "v1.14.1", "v1.14.1", "v1.14.1"))
	until(t, "the upgrade", func() bool { return h.executed() == "demo[] continue=false" && ended(d)() })
	d.Apply(versions("g3", "v1.14.1", "v1.14.2", "v1.14.1"))
	until(t, "the upgrade of one node", func() bool {
		return h.executed() == "demo[] continue=false; demo[node-2] continue=false" && ended(d)()
	})
}

func TestACommitWithBothVersionsUpgradesTheOneThatCanGoFirst(t *testing.T) {
	t.Parallel()
	kubernetes := func(g source.Generation, version string) source.Generation {
		for i := range g.Tree.Nodes {
			g.Tree.Nodes[i].KubernetesVersion = version
		}
		return g
	}
	for _, tt := range []struct{ from, to, want string }{
		{"v1.35.0", "v1.36.3", "demo[] continue=false; demo[] continue=false kubernetes"},
		{"v1.29.0", "v1.30.1", "demo[] continue=false kubernetes; demo[] continue=false"}, // Talos 1.14 does not support Kubernetes 1.29
	} {
		t.Run(tt.from, func(t *testing.T) {
			t.Parallel()
			h, d := newUpgrading(t, openState(t), done)
			start(t, d, kubernetes(versions("g1", "v1.13.9", "v1.13.9"), tt.from))
			seen(t, d)
			d.Apply(kubernetes(versions("g2", "v1.14.1", "v1.14.1"), tt.to))
			until(t, "both upgrades", func() bool { return h.executed() == tt.want && ended(d)() })
		})
	}
}

func TestI6WhatAnInventorySaysAtFirstUpgradesNobody(t *testing.T) {
	t.Parallel()
	h, d := newUpgrading(t, openState(t), done)
	start(t, d, versions("g1", "v1.13.9"))
	seen(t, d)
	d.Apply(versions("g2", "v1.13.9", "v1.14.1")) // the second node is new
	until(t, "a look at the new node", func() bool { return strings.Contains(marks(t, d.opts.Store)[versionsMark("demo")], "node-2") })
	if got := h.executed(); got != "" {
		t.Errorf("upgraded %s", got)
	}
}

func TestI8AnUpgradeThatARestartCutShortGoesOnByItself(t *testing.T) {
	t.Parallel()
	state := openState(t)
	h, d := newUpgrading(t, state, untilStopped)
	stop := start(t, d, versions("g1", "v1.13.9"))
	seen(t, d)
	d.Apply(versions("g2", "v1.14.1"))
	until(t, "the upgrade to begin", func() bool { return h.executed() != "" })
	stop()
	h, d = newUpgrading(t, state, done)
	start(t, d, versions("g2", "v1.14.1"))
	until(t, "the upgrade to go on", func() bool { return h.executed() == "demo[] continue=true" && ended(d)() })
}

func TestAnUpgradeThatAPersonStoppedStaysSo(t *testing.T) {
	t.Parallel()
	state := openState(t)
	h, d := newUpgrading(t, state, untilStopped)
	stop := start(t, d, versions("g1", "v1.13.9"))
	seen(t, d)
	d.Apply(versions("g2", "v1.14.1"))
	until(t, "the upgrade to begin", func() bool { return h.executed() != "" })
	if err := d.StopUpgrade(t.Context(), "demo"); err != nil {
		t.Fatal(err)
	}
	stop()
	_, d = newUpgrading(t, state, done)
	d.loadRequested()
	if d.hasUpgrade("demo") {
		t.Error("a daemon that is started anew goes on with it")
	}
}

func TestAnUpgradeWaitsForItsWindowAndSaysSo(t *testing.T) {
	t.Parallel()
	h, d := newUpgrading(t, openState(t), done)
	opens := time.Now().Add(time.Hour)
	h.set(func() { h.opens = opens })
	start(t, d, versions("g1", "v1.13.9"))
	seen(t, d)
	d.Apply(versions("g2", "v1.14.1"))
	var told web.UpgradeInfo
	until(t, "the upgrade to wait", func() bool {
		all, err := d.Upgrades(t.Context())
		if err != nil || len(all) != 1 {
			return false
		}
		told = all[0]
		return told.Waits == waitsForWindow
	})
	if told.Cluster != "demo" || told.Waits != "the next maintenance window" || !told.Until.Equal(opens) || h.executed() != "" {
		t.Errorf("told %+v, carried out %q", told, h.executed())
	}
	h.set(func() { h.opens = time.Time{} })
	d.Set(d.settings) // the daemon tries again
	until(t, "the upgrade", func() bool { return h.executed() == "demo[] continue=false" && ended(d)() })
}

func TestAnUpgradeThatIsNotFitIsTriedAgainAndAFailedOneIsNot(t *testing.T) {
	t.Parallel()
	h, d := newUpgrading(t, openState(t), func(context.Context) error { return fmt.Errorf("demo: %w", upgrade.ErrParked) })
	start(t, d, versions("g1", "v1.13.9"))
	seen(t, d)
	d.Apply(versions("g2", "v1.14.1"))
	until(t, "the first try", func() bool { return h.executed() != "" })
	h.set(func() { h.run = func(context.Context) error { return errors.Join(upgrade.ErrFailed) } })
	until(t, "the second, which fails", func() bool {
		d.retryUpgrades()
		return ended(d)()
	})
	var events []string
	if err := d.opts.Store.EventsAfter(0, func(_ uint64, e store.Event) bool {
		events = append(events, e.Subject()+" "+e.State)
		return true
	}); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(events, "; "); got != "demo Held; demo Failed" {
		t.Errorf("told %q", got)
	}
}
