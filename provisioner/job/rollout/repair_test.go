package rollout_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// check is a check of the user, without hooks, that fails while any node is sick.
type check struct {
	guard.Custom
	w    *world
	sick func(*box) bool
}

func checkOf(w *world, sick func(*box) bool) check { return check{w: w, sick: sick} }

func (check) ListChecks() maintenance.Checks { return nil }

func (check) Around(string) []string { return nil }

func (c check) Look(ctx context.Context, _ []string) []guard.Checked {
	err := c.w.do(ctx, "Look", "", func() error {
		for _, b := range c.w.boxes {
			if c.sick(b) {
				return errors.New("degraded")
			}
		}
		return nil
	})
	return []guard.Checked{{Check: "storage", Err: err, Patience: patience}}
}

// applyPlan is `config apply`: a plan, and a run if that is admitted.
func applyPlan(w *world, o rollout.Options) (plan rollout.Plan, result rollout.Result, err error) {
	o.RunID = "run-" + time.Now().Format(time.TimeOnly)
	runner, err := configRunner(w, o)
	if err != nil {
		w.t.Fatal(err)
	}
	err = w.live(func(ctx context.Context) (err error) {
		if plan, err = runner.Plan(ctx); err == nil {
			err = cluster.Admit(plan, o.Continue)
		}
		if err == nil {
			result, err = runner.Run(ctx)
		}
		return err
	})
	return plan, result, err
}

// breakNode lets a rollout fail, and returns the options of the next one.
func breakNode(w *world, o rollout.Options, bad, corrected string) rollout.Options {
	w.t.Helper()
	o.Configs = configsOf(w, bad)
	_, result, err := applyPlan(w, o)
	hinted := slices.ContainsFunc(result.Nodes, func(r rollout.Record) bool { return strings.Contains(r.Hint, "config apply --cluster prod") })
	if !errors.Is(err, rollout.ErrFailed) || !w.unfinished() || !hinted {
		w.t.Fatalf("the bad config ended with %v: %+v", err, result.Nodes)
	}
	o.Configs = configsOf(w, corrected)
	return o
}

func abandon(w *world, o rollout.Options) {
	runner, err := configRunner(w, o)
	if err == nil {
		_, err = runner.Abandon(w.t.Context())
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

// wantRepaired checks that every node has a config and takes pods.
func wantRepaired(w *world, config string) {
	w.t.Helper()
	for name, b := range w.boxes {
		if b.active().String() != config || b.stored.String() != config || b.k.Unschedulable {
			w.t.Errorf("%s runs %q, has stored %q, and is cordoned: %t", name, b.active(), b.stored, b.k.Unschedulable)
		}
	}
	if w.unfinished() {
		w.t.Errorf("the run is unfinished: %+v", w.run)
	}
	w.sound()
}

// blameOthers makes it a fault to change a sound node while another one is broken.
func blameOthers(w *world, broken func(*box) bool) {
	w.onCall = func(call, where string) {
		target := w.at(where)
		if call == "Cordon" {
			target = kube{w}.box(where)
		} else if call != "Send" {
			return
		}
		for _, b := range w.boxes {
			if broken(b) && !broken(target) && !w.records[target.Name].Repair {
				w.blame("%s of %s while %s is broken", call, target.Name, b.Name)
			}
		}
	}
}

func TestACorrectedConfigRepairsTheNodeThatItHasBroken(t *testing.T) {
	t.Parallel()
	ways := map[string]func(*world, *rollout.Options){
		"apply":    func(*world, *rollout.Options) {},
		"continue": func(_ *world, o *rollout.Options) { o.Continue = true },
		"abandon":  func(w *world, o *rollout.Options) { abandon(w, *o) },
	}
	for way, prepare := range ways {
		for _, bad := range []string{"/" + badEtcd, "/" + badKubelet, "/slow"} {
			for _, corrected := range []string{"/", "new/new"} {
				t.Run(way+" "+bad+" "+corrected, func(t *testing.T) {
					t.Parallel()
					synctest.Test(t, func(t *testing.T) {
						w := newWorld(t, 3, 2, "v1.13.4")
						o := w.options("v1.13.4")
						o.Custom = checkOf(w, func(b *box) bool { return b.config.late == "slow" })
						o = breakNode(w, o, bad, corrected)
						prepare(w, &o)
						blameOthers(w, func(b *box) bool { return b.crashing() != "" || b.config.late == "slow" })
						plan, _, err := applyPlan(w, o)
						if err != nil || !plan.Repairs() || len(plan.Blocked()) > 0 {
							t.Errorf("the run ended with %v, and its plan has %v", err, plan.All())
						}
						wantRepaired(w, corrected)
					})
				})
			}
		}
	}
}

func TestI8ARepairMayBeKilledAtAnyCall(t *testing.T) {
	t.Parallel()
	for killAt, killed := 1, true; killed && !t.Failed(); killAt += 11 {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 0, "v1.13.4")
			o := breakNode(w, w.options("v1.13.4"), "/"+badEtcd, "new/")
			blameOthers(w, func(b *box) bool { return b.crashing() != "" })
			w.killAt = w.calls + killAt
			_, _, err := applyPlan(w, o)
			if killed = w.boxes["cp-2"].crashing() != "" || w.boxes["cp-2"].k.Ours; errors.Is(err, errKilled) {
				o.Continue = w.unfinished()
				_, _, err = applyPlan(w, o)
			}
			if err != nil {
				t.Errorf("killed at %d: %v", killAt, err)
			}
			wantRepaired(w, "new/")
		})
	}
}

func TestWorkersThatBrokeSideBySideAreRepairedOneAfterTheOther(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 3, "v1.13.4")
		o := w.options("v1.13.4")
		o.MaxUnavailable, _ = lifecycle.ParseShare("2")
		w.limit, o.SingleNode = 2, true
		o.Custom = checkOf(w, func(b *box) bool { return b.config.late == "slow" && b.Name != "w-1" })
		o = breakNode(w, o, "/slow", "/")
		if _, _, err := applyPlan(w, o); err != nil || !w.records["w-2"].Repair || !w.records["w-3"].Repair || w.records["w-1"].Repair {
			t.Errorf("the run ended with %v: %+v", err, w.records)
		}
		wantRepaired(w, "/")
	})
}

func TestI13ARepairTakesNoMemberDownThatTheQuorumNeeds(t *testing.T) {
	t.Parallel()
	for _, late := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 0, "v1.13.4")
			o := w.options("v1.13.4")
			o.Custom = checkOf(w, func(b *box) bool { return b.config.late == "slow" })
			o = breakNode(w, o, "/slow", "/")
			w.boxes["cp-3"].away = !late
			w.onCall = func(call, _ string) { w.boxes["cp-3"].away = w.boxes["cp-3"].away || call == "Drain" }
			plan, _, err := applyPlan(w, o)
			if err == nil || w.boxes["cp-2"].orders != 1 || !late && cluster.Codes(plan.Blocked()) != string(finding.CodeQuorum) {
				t.Errorf("the run ended with %v after %d reboots, and its plan has %v", err, w.boxes["cp-2"].orders, plan.All())
			}
			w.sound()
		})
	}
}

// lease is a Locker in the Kubernetes API.
type lease struct{ w *world }

func (l lease) Lock(ctx context.Context, _, _ string) (func(context.Context) error, error) {
	return func(context.Context) error { return nil }, l.w.do(ctx, "Lease", "", func() error { return nil })
}

func TestTheOnlyControlPlaneIsRepairedWithoutKubernetes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 1, "v1.13.4")
		o := w.options("v1.13.4")
		o.SingleNode, o.Locks = true, []rollout.Locker{lease{w}}
		o = breakNode(w, o, "/"+badEtcd, "/")
		leased := false
		w.onCall = func(call, where string) {
			down := !w.boxes["cp-1"].votes()
			for _, name := range []string{"Lease", "Version", "Nodes", "Cordon", "Drain", "Uncordon"} {
				w.broken[name] = map[bool]error{true: errAway}[down]
			}
			if leased = leased || call == "Lease" && !down; where == "k-w-1" && !leased {
				w.blame("%s of w-1 without the Lease", call)
			}
		}
		if _, _, err := applyPlan(w, o); err != nil {
			t.Error(err)
		}
		wantRepaired(w, "/")
		for _, e := range w.events {
			label := kinds.Kind{}.Label(e.State, e.Message)
			if e.Node == "cp-1" && strings.Contains(e.Message, errAway.Error()) && (label == "Cordoned" || label == "Drained") {
				t.Errorf("%q is shown as %s", e.Message, label)
			}
		}
	})
}

func TestI17OnlyANodeThatAConfigMayHaveBrokenPassesTheGates(t *testing.T) {
	t.Parallel()
	alone := []string{"cp-1", "w-2"}
	for name, tc := range map[string]struct {
		prepare  func(*world, *rollout.Options)
		repaired bool
	}{
		"it alone changes":  {func(_ *world, o *rollout.Options) { o.Exclude = alone }, true},
		"others change too": {func(*world, *rollout.Options) {}, false},
		"nobody has asked":  {func(_ *world, o *rollout.Options) { o.Exclude, o.Automatic = alone, true }, false},
		"it is held":        {func(w *world, o *rollout.Options) { o.Exclude, w.boxes["w-1"].Held = alone, "mei holds it" }, false},
		"another one alone": {func(_ *world, o *rollout.Options) { o.Exclude = []string{"cp-1"} }, false},
		"it breaks after the plan": {func(w *world, o *rollout.Options) {
			o.Exclude, w.boxes["w-1"].config.late = alone, ""
			w.onCall = func(call, _ string) { w.boxes["w-1"].unready = w.boxes["w-1"].unready || call == "Lock" }
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1, 2, "v1.13.4")
				o := w.options("v1.13.4")
				o.Configs, w.boxes["w-1"].config.late = configsOf(w, "/new"), badKubelet
				tc.prepare(w, &o)
				_, _, err := applyPlan(w, o)
				if (err == nil) != tc.repaired || (w.boxes["w-1"].stored.late == "new") != tc.repaired || w.boxes["w-2"].orders > 0 {
					t.Errorf("the run ended with %v: %+v", err, w.records)
				}
			})
		})
	}
}

func TestI19ARevertByCommitRepairsANode(t *testing.T) {
	t.Parallel()
	for name, after := range map[string]time.Duration{"while the rollout waits for it": 5 * time.Minute, "after its failure": time.Hour} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3, 1, "v1.13.4")
				h := historyOf(w, w.options("v1.13.4"), rand.New(rand.NewPCG(1, 1))) //nolint:gosec // a test is to be repeatable
				ctx, stop := context.WithCancel(t.Context())
				var running sync.WaitGroup
				defer running.Wait()
				defer stop()
				running.Go(func() { h.serve(ctx) })
				h.pause(time.Minute)
				good, bad := h.newest(), h.newest()
				bad.MachineConfig = "/" + badEtcd
				h.commit(bad)
				if !h.await(func() bool { return h.boxes["cp-2"].crashing() != "" }) {
					t.Fatal("cp-2 is not broken")
				}
				h.pause(after)
				h.commit(good)
				h.settle()
				h.judgeEnd()
				if h.boxes["cp-1"].orders+h.boxes["cp-3"].orders > 0 {
					t.Error("a further control plane was rebooted")
				}
				h.report()
			})
		})
	}
}
