package install

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// pods is the Kubernetes of a guardedLab.
type pods struct {
	// downUntil is when its API answers again. drainTakes is how long a drain needs.
	downUntil  time.Time
	drainTakes time.Duration
	// notReady is true of all Nodes. With bare, each has a pod without a controller, which evictsBare lets go.
	notReady, bare, evictsBare bool
	granted                    []approval.Risk
}

const (
	didCordon   deed = "cordon"
	didDrain    deed = "drain"
	didUncordon deed = "uncordon"
)

func (g *guardedLab) connect(_ context.Context, bare bool) (guard.Cluster, error) {
	g.set(func() { g.evictsBare = bare })
	return g, nil
}

func (g *guardedLab) podsNow() (p pods) {
	g.set(func() { p = g.pods })
	return p
}

func (g *guardedLab) Survey(_ context.Context, machines ...*observation.Machine) ([]guard.Standing, error) {
	standings, p := make([]guard.Standing, len(machines)), g.podsNow()
	for i, m := range machines {
		switch s := &standings[i]; {
		case time.Now().Before(p.downUntil):
			s.Findings = []finding.Finding{finding.Find(finding.CodeKubernetesAPI, "", "no answer")}
		case p.bare && !p.evictsBare:
			s.Node, s.Findings = m.Node.Name, rollout.DrainFindings(m.Node.Name, nil, []string{"debug"})
		case !p.notReady:
			s.Node = m.Node.Name
		}
	}
	return standings, nil
}

func (g *guardedLab) call(what deed, node string) error {
	if time.Now().Before(g.podsNow().downUntil) {
		return errSilent
	}
	g.w.noteAbout(what, g.w.machines[slices.IndexFunc(g.w.machines, func(m *machine) bool { return m.name == "a/"+node })])
	return nil
}

func (*guardedLab) Workloads() workloads.API { return nil }

func (g *guardedLab) Cordon(_ context.Context, node, _, _ string) (bool, error) {
	return true, g.call(didCordon, node)
}
func (g *guardedLab) Uncordon(_ context.Context, node string) error    { return g.call(didUncordon, node) }
func (*guardedLab) Attached(context.Context, string) ([]string, error) { return nil, nil }

func (g *guardedLab) Drain(ctx context.Context, node string, timeout time.Duration, _ func(string)) error {
	takes := g.podsNow().drainTakes
	if err := clock.Sleep(ctx, min(takes, timeout)); err != nil || takes > timeout {
		return errors.Join(err, errors.New("a budget allows no eviction"))
	}
	return g.call(didDrain, node)
}

// story returns what was done to node-2, in its order.
func (g *guardedLab) story() string {
	deeds := g.deeds("a/node-2", didCordon, didDrain, didLeave, didOff, didWipe, didUncordon)
	words := make([]string, 0, len(deeds))
	for _, e := range deeds {
		words = append(words, string(e.what))
	}
	return strings.Join(words, " ")
}

// at calls do at the first event whose message begins with a text.
func (g *guardedLab) at(message string, do func()) {
	g.onEvent = func(e store.Event) {
		if do != nil && strings.HasPrefix(e.Message, message) {
			do()
			do = nil
		}
	}
}

const wholeStory = "cordon drain off wipe uncordon"

func TestI17AWorkingNodeIsDrainedBeforeItIsWiped(t *testing.T) {
	t.Parallel()
	down := func(g *guardedLab, d time.Duration) func() {
		return func() { g.set(func() { g.downUntil = time.Now().Add(d) }) }
	}
	for name, tt := range map[string]struct {
		arrange     func(*guardedLab, *Request)
		story, hint string
	}{
		"as usual":           {func(*guardedLab, *Request) {}, wholeStory, ""},
		"with --no-drain":    {func(g *guardedLab, r *Request) { down(g, time.Hour)(); r.NoDrain = true }, "off wipe", ""},
		"a Node not Ready":   {func(g *guardedLab, _ *Request) { g.notReady = true }, "off wipe", ""},
		"no Kubernetes yet":  {func(g *guardedLab, _ *Request) { down(g, time.Hour)(); g.w.clusters["a"].etcd = nil }, "off wipe", ""},
		"a silent API":       {func(g *guardedLab, _ *Request) { down(g, time.Hour)() }, "", "--no-drain"},
		"an API that pauses": {func(g *guardedLab, _ *Request) { g.at("a configured", down(g, 5*time.Minute)) }, wholeStory, ""},
		"a late uncordon":    {func(g *guardedLab, _ *Request) { g.at("powered off", down(g, 9*time.Minute)) }, wholeStory, ""},
		"a strict budget":    {func(g *guardedLab, _ *Request) { g.drainTakes = 6 * time.Minute }, "cordon uncordon", "--drain-timeout"},
		"more time":          {func(g *guardedLab, r *Request) { g.drainTakes, r.DrainTimeout = 6*time.Minute, time.Hour }, wholeStory, ""},
		"a bare pod":         {func(g *guardedLab, _ *Request) { g.bare = true }, "", "--evict-bare-pods"},
		"its flag":           {func(g *guardedLab, r *Request) { g.bare, r.EvictBarePods = true, true }, wholeStory, ""},
		"its permission":     {func(g *guardedLab, _ *Request) { g.bare, g.granted = true, []approval.Risk{approval.EvictBarePods} }, wholeStory, ""},
		"its permission revoked": {func(g *guardedLab, _ *Request) {
			g.bare, g.granted = true, []approval.Risk{approval.EvictBarePods}
			g.at("a configured", func() { g.set(func() { g.granted = nil }) })
		}, "", "--evict-bare-pods"},
		"a window that closes": {func(g *guardedLab, _ *Request) {
			g.at("drained", func() { g.set(func() { g.closed = true }) })
		}, "cordon drain uncordon", "--outside-window"},
		"a check that the drain fails": {func(g *guardedLab, _ *Request) {
			g.drainTakes = 3 * time.Minute
			g.at("draining", func() { g.set(func() { g.sickUntil = time.Now().Add(time.Hour) }) })
		}, wholeStory, ""},
		"a cluster that is given up": {func(g *guardedLab, r *Request) { *r = g.reinstall(0, 1); r.AcceptDataLoss = true }, "off wipe", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				g := newGuardedLab(t)
				r := g.reinstall(1)
				tt.arrange(g, &r)
				_, err := g.run(g.start(), r)
				got, story := g.record("a/node-2"), g.story()
				if err != nil || story != tt.story || (api.Cause(got.Cause) == api.CauseGuard) != (tt.hint != "") || !strings.Contains(got.Hint, tt.hint) {
					t.Errorf("%q, %v; want %q and the hint %q: %+v", story, err, tt.story, tt.hint, got)
				}
			})
		})
	}
}

func TestI17AControlPlaneIsDrainedBeforeItLeavesEtcd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGuardedLab(t)
		for i, m := range g.w.machines[1:3] {
			g.nodes[i+1].Labels["role"], m.controlPlane, m.system.controlPlane = "controlplane", true, true
			g.w.admit(m)
		}
		_, err := g.run(g.start(), g.reinstall(1))
		if story := g.story(); err != nil || story != "cordon drain leave off wipe uncordon" {
			t.Errorf("%q, %v: %+v", story, err, g.record("a/node-2"))
		}
	})
}

// I8: No cordon outlives the run that follows.
func TestI8AReinstallationThatIsCutShortLeavesNoCordon(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		at          string
		kill, named bool
		want        [2]string
	}{
		"interrupted in the drain":    {"draining", false, true, [2]string{"cordon uncordon", "cordon uncordon " + wholeStory}},
		"interrupted while it is off": {"powered off", false, true, [2]string{"cordon drain off", wholeStory}},
		"interrupted after the wipe":  {"Talos v", false, false, [2]string{wholeStory, wholeStory}},
		"killed in the drain":         {"draining", true, false, [2]string{"cordon", "cordon uncordon"}},
		"killed before the power-off": {"powering off", true, true, [2]string{"cordon drain", "cordon drain " + wholeStory}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				g := newGuardedLab(t)
				g.drainTakes = time.Minute
				c, r := g.start(), g.reinstall(1)
				g.at(tt.at, map[bool]func(){true: g.kill, false: g.stop}[tt.kill])
				_, _ = g.run(c, r) // it is cut short
				g.close()
				first := g.story()
				r.Reinstall["a/node-2"] = tt.named
				_, err := g.run(g.start(), r)
				if diff := cmp.Diff(tt.want, [2]string{first, g.story()}); err != nil || diff != "" {
					t.Errorf("%v; after each run (-want +got):\n%s", err, diff)
				}
			})
		})
	}
}

func TestAHeldNodeKeepsTheCordonOfAKilledReinstallation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGuardedLab(t)
		g.drainTakes = time.Minute
		c, r := g.start(), g.reinstall(1)
		g.at("draining", g.kill)
		_, _ = g.run(c, r) // it is cut short
		g.close()

		c, r.Reinstall = g.start(), nil
		if err := machines.Hold(c.env.opts.Store, g.nodes[1], store.Hold{Reason: "repair", By: "me", Since: time.Now()}); err != nil {
			t.Fatal(err)
		}

		if _, err := g.run(c, r); err != nil || g.story() != "cordon" {
			t.Errorf("the node has seen %q, and the run has returned %v; want only the cordon", g.story(), err)
		}
	})
}

func TestI17ANodeThatIsOnlyRestartedKeepsItsPlaceIfItDoesNotComeBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGuardedLab(t)
		for i := range g.nodes {
			g.nodes[i].BMC.NeverOff, g.w.machines[i].dead = true, true
		}
		summary, err := g.run(g.start(), g.reinstall(1, 2))
		if err != nil || len(summary.Failed) != 1 || len(summary.Held) != 1 {
			t.Errorf("%+v, %v; want one node failed, and the other one held", summary, err)
		}
	})
}

func TestACordonThatStaysFailsTheRunUntilTheNextOneRemovesIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGuardedLab(t)
		g.at("powered off", func() { g.set(func() { g.downUntil = time.Now().Add(time.Hour) }) })
		c, r := g.start(), g.reinstall(1)
		if summary, err := g.run(c, r); !errors.Is(err, errSilent) || len(summary.Done) != 1 {
			t.Errorf("%+v, %v; want the node done, and the cordon as an error", summary, err)
		}
		g.downUntil, r.Reinstall = time.Time{}, nil
		if _, err := g.run(c, r); err != nil || g.story() != wholeStory {
			t.Errorf("%q, %v", g.story(), err)
		}
	})
}

func TestI17ASilentNodeThatAnswersAgainPassesTheGuardsBeforeItsNextAttempt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGuardedLab(t)
		m, r := g.w.machines[1], g.reinstall(1)
		m.cut, m.dead, r.NoDrain = true, true, true
		g.at("powered on", func() {
			g.set(func() { g.closed = true })
			g.w.mu.Lock()
			defer g.w.mu.Unlock()
			m.cut = false
			g.w.runInstallation(m, "")
		})
		_, err := g.run(g.start(), r)
		if got := g.record("a/node-2"); err != nil || g.story() != "off" || got.Cause != string(api.CauseGuard) {
			t.Errorf("%q, %v: %+v; want it held after one power-off", g.story(), err, got)
		}
	})
}

func TestI11AHoldStopsTheBlockedDrainOfAReinstallation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGuardedLab(t)
		g.drainTakes = 4 * time.Minute
		r, c := g.reinstall(1), g.start()
		g.at("draining", func() {
			time.AfterFunc(time.Minute, func() {
				if err := machines.Hold(c.env.opts.Store, g.nodes[1], store.Hold{Reason: "a job must finish", By: "me", Since: time.Now()}); err != nil {
					t.Error(err)
				}
			})
		})
		_, err := g.run(c, r)
		if got := g.record("a/node-2"); err != nil || g.story() != "cordon uncordon" || api.Cause(got.Cause) != api.CauseHeld {
			t.Errorf("%q, %v: %+v", g.story(), err, got)
		}
	})
}
