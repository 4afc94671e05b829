package install

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// guardedLab has the control plane node-1 and three workers, which all run. It is also their check, their hooks, the
// store of these, and their Kubernetes.
type guardedLab struct {
	*lab

	guard        sync.Mutex
	closed       bool
	sickUntil    time.Time
	limit        lifecycle.Share
	failingSteps []string
	steps        []string
	owed         []rollout.BegunHook
	pods
}

func newGuardedLab(t *testing.T) *guardedLab {
	t.Helper()
	g := &guardedLab{lab: newLab(t, 1, nodeOf("a", 1), nodeOf("a", 2), nodeOf("a", 3), nodeOf("a", 4))}
	t.Cleanup(g.close)
	g.w.clusters["a"], g.limit, g.power.Parallel = &cluster{talosconfig: true}, lifecycle.Share{Count: 1}, 4
	for i, m := range g.w.machines {
		system := installation{cluster: "a", hostname: g.nodes[i].Name, address: m.address, controlPlane: i == 0, version: inventoryVersion}
		g.nodes[i].Labels, m.volumes, m.controlPlane = map[string]string{"role": system.role()}, []talos.Volume{}, i == 0
		if m.install(system); i == 0 {
			g.w.admit(m)
		}
		g.w.runInstallation(m, "")
	}
	return g
}

func (g *guardedLab) set(change func()) {
	g.guard.Lock()
	defer g.guard.Unlock()
	change()
}

func (g *guardedLab) start() *Controller {
	c := g.open()
	c.env.inventory.Guards = func(context.Context, guard.ReinstallQuery) (o guard.Reinstall, err error) {
		g.set(func() {
			o = guard.Reinstall{
				Custom: g, Hooks: g, MaxUnavailable: g.limit, Granted: g.granted, Connect: g.connect,
				Timeouts: guard.Timeouts{Gate: 10 * time.Minute, Drain: 5 * time.Minute, Call: 15 * time.Second, Poll: 5 * time.Second},
			}
			if g.closed {
				o.Windows, err = onlyInJune()
			}
		})
		return o, err
	}
	return c
}

// onlyInJune returns windows that are closed on the virtual clock.
func onlyInJune() (windows maintenance.Windows, err error) {
	err = yaml.Unmarshal([]byte(`[{cron: "0 0 1 6 *", duration: 1h}]`), &windows)
	return windows, err
}

func (g *guardedLab) Look(context.Context, []string) []guard.Checked {
	checked := guard.Checked{Check: "ceph", Patience: 10 * time.Minute}
	g.set(func() {
		if time.Now().Before(g.sickUntil) {
			checked.Err = errors.New("degraded")
		}
	})
	return []guard.Checked{checked}
}

func (*guardedLab) ListChecks() maintenance.Checks { return nil }

func (*guardedLab) Around(string) []string { return []string{"noout"} }

func (g *guardedLab) Before(_ context.Context, _, node string) error { return g.step("+" + node) }
func (g *guardedLab) After(_ context.Context, _, node string) error  { return g.step("-" + node) }

func (g *guardedLab) step(name string) (err error) {
	g.set(func() {
		if g.steps = append(g.steps, name); slices.Contains(g.failingSteps, name) {
			err = errors.New("status 1")
		}
	})
	return err
}

func (g *guardedLab) Owed(context.Context) ([]guard.Hook, error) { return guard.Owed(g.owed), nil }

func (g *guardedLab) Note(_ context.Context, hook guard.Hook, owed bool) error {
	g.owed = guard.Noted(g.owed, hook, owed)
	return nil
}

// reinstall names the nodes with some indexes.
func (g *guardedLab) reinstall(indexes ...int) Request {
	r := g.request("a")
	r.Selected = nil
	for _, i := range indexes {
		r.Selected, r.Reinstall[g.nodes[i].ID()] = append(r.Selected, g.nodes[i]), true
	}
	return r
}

// mostAway returns how many machines were between their power-off and maintenance at one time.
func (g *guardedLab) mostAway() (most int) {
	away := map[*machine]bool{}
	for _, e := range g.deeds("", didOff, didUp) {
		if away[e.m] = true; e.what == didUp {
			delete(away, e.m)
		}
		most = max(most, len(away))
	}
	return most
}

func TestI17WorkingNodesAreReinstalledWithinTheGuards(t *testing.T) {
	t.Parallel()
	sick := func(d time.Duration) func(*guardedLab) {
		return func(g *guardedLab) { g.sickUntil = time.Now().Add(d) }
	}
	closed := func(g *guardedLab) { g.closed = true }
	for name, tt := range map[string]struct {
		before, planned, firstOff func(*guardedLab)
		outside                   bool
		wiped, held, most         int
	}{
		"one at a time":                 {wiped: 3, most: 1},
		"two of three workers":          {before: func(g *guardedLab) { g.limit = lifecycle.Share{Percent: 67} }, wiped: 3, most: 2},
		"a closed window":               {before: closed, held: 3},
		"outside the window":            {before: closed, outside: true, wiped: 3, most: 1},
		"a window that closes":          {firstOff: closed, wiped: 1, held: 2, most: 1},
		"a failing check":               {before: sick(time.Minute), held: 3},
		"a check that fails for a time": {planned: sick(5 * time.Minute), wiped: 3, most: 1},
		"a check that begins to fail":   {firstOff: sick(20 * time.Hour), wiped: 1, held: 2, most: 1},
		"a failing hook":                {before: func(g *guardedLab) { g.failingSteps = []string{"+"} }, held: 3},
		"a node that does not come back": {held: 2, most: 1, before: func(g *guardedLab) {
			for _, m := range g.w.machines {
				m.dead = true
			}
		}},
		"dead nodes": {wiped: 3, most: 3, before: func(g *guardedLab) {
			g.closed, g.sickUntil = true, time.Now().Add(time.Hour)
			for _, m := range g.w.machines[1:] {
				m.talos, m.ready = nothing, false
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				g := newGuardedLab(t)
				apply := func(change func(*guardedLab)) {
					if change != nil {
						g.set(func() { change(g) })
					}
				}
				g.onEvent = func(e store.Event) {
					if e.Message == "powered off" {
						apply(tt.firstOff)
					}
				}
				apply(tt.before)
				c, r := g.start(), g.reinstall(1, 2, 3)
				r.OutsideWindow = tt.outside
				plan, err := c.Plan(g.context(), r)
				if err != nil {
					t.Fatal(err)
				}
				apply(tt.planned)
				summary, err := c.Run(g.context(), plan)
				held := slices.DeleteFunc(summary.Held, func(n store.Node) bool { return api.Cause(n.Cause) != api.CauseGuard })
				if got := [3]int{len(g.deeds("", didWipe)), len(held), g.mostAway()}; err != nil || got != [3]int{tt.wiped, tt.held, tt.most} {
					t.Errorf("wiped, held and away at once: %v, %v; want %d %d %d\n%+v", got, err, tt.wiped, tt.held, tt.most, summary)
				}
				if len(g.owed) > 0 {
					t.Errorf("hooks are still owed: %v", g.owed)
				}
			})
		})
	}
}

func TestThePlanNamesTheHooksThatRunAroundAReinstallation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGuardedLab(t)
		c := g.start()
		plan, err := c.Plan(g.context(), g.reinstall(1))
		if reason := plan.Nodes[0].Reason; err != nil || !strings.Contains(reason, "ceph") || !strings.Contains(reason, "noout") || g.steps != nil {
			t.Fatalf("%s, %v; steps %q", reason, err, g.steps)
		}
		g.failingSteps = []string{"-node-2"}
		if summary, err := c.Run(g.context(), plan); err == nil || len(summary.Done) != 1 {
			t.Errorf("%+v, %v; want the node done, and the hook as an error", summary, err)
		}
		if diff := cmp.Diff([]string{"+", "+node-2", "-node-2", "-node-2", "-"}, g.steps); diff != "" {
			t.Errorf("steps (-want +got):\n%s", diff)
		}
	})
}

// I18: The controller dies right before the power-off, and the guards change before a daemon continues.
func TestI18AContinuedReinstallationAsksTheGuardsAgain(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		outside, closed, sick bool
		wiped                 int
	}{
		"unchanged":          {wiped: 1},
		"a closed window":    {closed: true},
		"an accepted window": {outside: true, closed: true, wiped: 1},
		"a failing check":    {outside: true, sick: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				g := newGuardedLab(t)
				g.onEvent = func(e store.Event) {
					if e.Message == "powering off" {
						g.kill()
					}
				}
				r := g.reinstall(1)
				r.OutsideWindow = tt.outside
				_, _ = g.run(g.start(), r) // it is killed
				g.onEvent, g.closed, r.OutsideWindow, r.Continued = nil, tt.closed, false, true
				if tt.sick {
					g.sickUntil = time.Now().Add(time.Hour)
				}
				summary, err := g.run(g.start(), r)
				if wiped := len(g.deeds("", didWipe)); err != nil || wiped != tt.wiped || len(summary.Held) != 1-tt.wiped {
					t.Errorf("%d wipes, want %d: %+v, %v", wiped, tt.wiped, summary, err)
				}
				runs, err := g.state.Runs()
				if err != nil || slices.Contains(runs[0].Approved.Accepted, approval.OutsideWindow) != tt.outside {
					t.Errorf("stored: %+v, %v", runs, err)
				}
			})
		})
	}
}

func TestI21AReinstallationThatARestartDropsIsNotDone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGuardedLab(t)
		g.onEvent = func(e store.Event) {
			if e.State == string(lifecycle.Identified) {
				g.kill()
			}
		}
		r := g.reinstall(1)
		_, _ = g.run(g.start(), r) // it is killed
		g.onEvent, r.Reinstall, r.Continued = nil, nil, true
		c := g.start()
		summary, err := g.run(c, r)
		if err != nil || len(summary.Held) != 1 || len(g.deeds("", didWipe)) > 0 {
			t.Fatalf("want one held node and no wipe: %+v, %v", summary, err)
		}
		if _, err := g.run(c, g.reinstall(1)); err != nil || len(g.deeds("", didWipe)) != 1 {
			t.Errorf("a new order has not wiped it: %v", err)
		}
	})
}

func TestI29ANodeThatARestartFindsWipedIsRecordedAsReinstalled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGuardedLab(t)
		g.onEvent = func(e store.Event) {
			if e.State == string(lifecycle.Maintenance) {
				g.kill()
			}
		}
		r := g.reinstall(1)
		_, _ = g.run(g.start(), r) // it is killed
		g.onEvent = nil
		r.Reinstall = nil
		r.Continued = true
		summary, err := g.run(g.start(), r)
		if err != nil || len(summary.Done) != 1 || !summary.Done[0].Reinstall || len(g.deeds("", didWipe)) != 1 {
			t.Errorf("want one node that was reinstalled with one wipe: %+v, %v", summary, err)
		}
	})
}

func TestI18ADataLossNeedsItsApproval(t *testing.T) {
	t.Parallel()
	_, n, _ := inLife(t, &site{}, lifecycle.Pending, stepNone)
	n.controlPlane, n.run.AcceptDataLoss = true, true
	if n.powerCycle.permits.refusal(preflight.Wipe, nil, approval.Now{}) == nil {
		t.Error("it is allowed without the approval")
	}
	n.run.Approved.Accepted = Request{AcceptDataLoss: true}.accepted()
	if refusal := n.powerCycle.permits.refusal(preflight.Wipe, nil, approval.Now{}); refusal != nil {
		t.Error(refusal)
	}
}

func TestI12NothingIsWipedIfTheControlPlanesRefuseTheSecrets(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		foreign []int
		want    api.Cause
	}{
		"all nodes refuse":        {[]int{0, 1, 2, 3}, api.CauseWrongPKI},
		"only the worker refuses": {[]int{1}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				g := newGuardedLab(t)
				g.w.clusters["b"] = &cluster{}
				for _, i := range tt.foreign {
					g.w.machines[i].system.cluster = "b"
				}
				_, err := g.run(g.start(), g.reinstall(1))
				if got, off := g.record("a/node-2"), g.deeds("", didOff); err != nil || api.Cause(got.Cause) != tt.want || (off == nil) != (tt.want != "") {
					t.Errorf("%d power-offs, %v: %+v", len(off), err, got)
				}
			})
		})
	}
}

func TestI16TheInstallDiskIsCheckedAgainBeforeThePowerOff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGuardedLab(t)
		m, r := g.w.machines[1], g.reinstall(1)
		g.w.clusters["a"].configs, m.installDisk, r.Until = true, secondDisk, api.UntilInstalled
		g.onEvent = func(e store.Event) {
			if e.Message == "powering off" {
				g.w.mu.Lock()
				defer g.w.mu.Unlock()
				m.addVolume(secondDisk, "ceph", talos.ForeignVolume)
			}
		}
		_, err := g.run(g.start(), r)
		if got := g.record("a/node-2"); err != nil || api.Cause(got.Cause) != api.CauseVolumes || g.deeds("", didOff) != nil || m.volume("ceph") == nil {
			t.Errorf("%v: %+v", err, got)
		}
	})
}
