package rollout_test

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// ratioToIdeal upgrades 50 nodes with five places, and divides the time by that of the ideal schedule. This schedule
// gives each worker, in the same order, the place that is free first, and loses no time for looks. The clock is
// virtual, so the ratio does not depend on the host.
func ratioToIdeal(t *testing.T, seed uint64) (ratio float64) {
	synctest.Test(t, func(t *testing.T) {
		w, dice := newWorld(t, 3, 47, "v1.13.4"), rand.New(rand.NewPCG(seed, 30))
		var places [5]time.Duration
		var alone time.Duration
		for _, name := range slices.Sorted(maps.Keys(w.boxes)) {
			b := w.boxes[name]
			if b.takes = 2*time.Minute + time.Duration(dice.Int64N(int64(8*time.Minute))); b.role == rollout.ControlPlane {
				alone += b.takes
				continue
			}
			places[slices.Index(places[:], slices.Min(places[:]))] += b.takes
		}
		o := w.options("v1.13.9")
		w.limit = len(places)
		o.MaxUnavailable, _ = lifecycle.ParseShare("5")
		start := time.Now()
		if _, err := w.upgrade(o); err != nil {
			t.Fatal(err)
		}
		w.upgradedTo("v1.13.9")
		ratio = float64(time.Since(start)) / float64(slices.Max(places[:])+alone)
	})
	return ratio
}

func TestTheNextWorkerBeginsWhenAPlaceIsFree(t *testing.T) {
	t.Parallel()
	if ratio := ratioToIdeal(t, 1); ratio > 1.10 {
		t.Errorf("the rollout takes %.3f times the ideal schedule", ratio)
	}
}

// asTest runs a round of a benchmark, because only a test can have a virtual clock.
func asTest(b *testing.B, round func(*testing.T)) {
	if !testing.RunTests(func(_, _ string) (bool, error) { return true, nil }, []testing.InternalTest{{Name: b.Name(), F: round}}) {
		b.FailNow()
	}
}

// BenchmarkRollout draws other times for the reboots in each round.
func BenchmarkRollout(b *testing.B) {
	var sum, worst float64
	for seed := uint64(1); b.Loop(); seed++ {
		var ratio float64
		asTest(b, func(t *testing.T) { ratio = ratioToIdeal(t, seed) })
		sum, worst = sum+ratio, max(worst, ratio)
	}
	b.ReportMetric(sum/float64(b.N), "mean/ideal")
	b.ReportMetric(worst, "worst/ideal")
}

func TestNoWorkerTakesAFreePlaceAfterAFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 5, "v1.13.4")
		w.limit, w.boxes["w-1"].fault = 2, exitsWithCode
		o := w.options("v1.13.9")
		o.MaxUnavailable, _ = lifecycle.ParseShare("2")
		result, err := w.upgrade(o)
		if !errors.Is(err, rollout.ErrFailed) || len(result.Nodes) != 2 || result.Nodes[1].State != lifecycle.Upgraded {
			t.Errorf("%v, with the nodes %+v", err, result.Nodes)
		}
	})
}

// Longhorn's budgets allow nothing until the node is cordoned (longhorn-manager, syncInstanceManagerPDB).
func TestABudgetThatAllowsNothingDoesNotPreventTheCordon(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		for _, b := range w.boxes {
			b.budgets = []string{"longhorn-system/instance-manager"}
		}
		if _, err := w.upgrade(w.options("v1.13.9")); err != nil {
			t.Fatal(err)
		}
		w.upgradedTo("v1.13.9")
	})
}

func TestANodeThatIsHeldAfterItsUpgradeCountsAsUpgraded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		w.onCall = func(name, _ string) {
			if name == "Uncordon" {
				w.boxes["w-1"].Held = "mei holds it"
			}
		}
		if _, err := w.upgrade(w.options("v1.13.9")); err != nil || w.records["w-1"].State != lifecycle.Upgraded {
			t.Errorf("%v, and w-1 is %s", err, w.records["w-1"].State)
		}
	})
}

func TestNodesGoBackOnlyIfAPersonAllowsItAndTheInstallerAccepts(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		target    string
		downgrade bool
		refused   finding.Code
	}{{"v1.13.4", false, finding.CodeDowngrade}, {"v1.13.4", true, ""}, {"v1.11.6", true, finding.CodeIncompatible}} {
		plan := rollout.MakePlan(rollout.Options{Target: version(t, tt.target), Downgrade: tt.downgrade}, goodSurvey(3, 1, "v1.13.9"))
		var refused finding.Code
		if blocked := plan.Blocked(); len(blocked) > 0 {
			refused = blocked[0].Code
		}
		if refused != tt.refused || refused == "" && plan.Reboots != 4 || len(plan.Differing()) != 4 {
			t.Errorf("%+v: refused for %q, with %d reboots; %q differ", tt, refused, plan.Reboots, plan.Differing())
		}
	}
}

func TestAHeldControlPlanePreventsAnUpgradeOfKubernetes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		w.boxes["cp-2"].Held = "mei holds it"
		result, err := w.carryOut(func() (*rollout.Runner, error) { return kubernetesRunner(w, w.options("v1.13.9")) })
		if !errors.Is(err, rollout.ErrParked) || result.Findings[0].Code != finding.CodeControlPlaneLeftOut || len(w.records) > 0 {
			t.Fatalf("%v, after the records %+v", err, w.records)
		}
		if hint := result.Findings[0].Hint; !strings.Contains(hint, "provision release cp-2 --cluster "+result.Cluster) {
			t.Errorf("the hint is %q", hint)
		}
	})
}

// Schema 4 stored the component only as the step, and a record in the state Held after a failed hook.
func TestI8AnUpgradeOfKubernetesThatSchema4LeftUnfinishedContinues(t *testing.T) {
	t.Parallel()
	for _, old := range []rollout.Record{
		{State: lifecycle.Held},
		{State: lifecycle.Gated},
		{State: lifecycle.Gated, Step: "kube-apiserver"},
		{State: lifecycle.Verifying, Step: "kube-apiserver"},
		{State: lifecycle.Failed, FailedIn: lifecycle.Upgrading, FailedStep: "kube-scheduler", Verdict: rollout.VerdictComponent},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, target := newWorld(t, 3, 1, "v1.13.4"), version(t, newKubernetes)
			old.Cluster, old.Node, old.Run, old.Host, old.Role, old.KubernetesName, old.Target = "prod", "cp-1", "old", "10.0.0.1", rollout.ControlPlane, "k-cp-1", target
			w.run, w.records["cp-1"] = rollout.Run{ID: "old", Cluster: "prod", Software: rollout.SoftwareKubernetes, Target: target}, old
			if old.State == lifecycle.Verifying {
				w.boxes["cp-1"].replaced = []talos.Component{talos.APIServer}
				w.boxes["cp-1"].versions[talos.APIServer] = newKubernetes
			}
			o := w.options("v1.13.9")
			o.Continue = true
			_, err := w.carryOut(func() (*rollout.Runner, error) { return kubernetesRunner(w, o) })
			for name, b := range w.boxes {
				if err != nil || len(b.replaced) != len(b.components()) || b.boot > 0 || w.records[name].State != lifecycle.Upgraded || w.manifests != 1 {
					t.Errorf("from %s %q: %v; %s is %s, with the new %v", old.State, old.Step, err, name, w.records[name].State, b.replaced)
				}
			}
		})
	}
}

func TestI16AContinuedRolloutKeepsItsSelection(t *testing.T) {
	t.Parallel()
	for kind, runner := range map[string]func(*world, rollout.Options) (*rollout.Runner, error){
		"reboot": rebootRunner,
		"Talos":  func(_ *world, o rollout.Options) (*rollout.Runner, error) { return rollout.New(o) },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			o := w.options("v1.13.9")
			begin := func() (*rollout.Runner, error) { return runner(w, o) }
			o.Exclude, w.boxes["w-1"].fault = []string{"cp-1", "cp-2", "cp-3"}, drainStuck
			if _, err := w.carryOut(begin); !errors.Is(err, rollout.ErrFailed) {
				t.Fatal(kind, err)
			}
			o.Exclude, o.Continue, w.boxes["w-1"].fault = nil, true, noFault
			if result, err := w.carryOut(begin); err != nil || len(result.Nodes) != 1 || w.boxes["w-1"].boot != 1 {
				t.Errorf("%s: %v, with the nodes %+v", kind, err, result.Nodes)
			}
		})
	}
}

func TestARunOfAnUnknownKindIsNotTakenForAnUpgradeOfTalos(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3, 1, "v1.13.4")
	o := w.options("v1.13.9")
	o.Software = "firmware"
	if _, err := w.upgrade(o); err == nil || w.calls > 0 {
		t.Errorf("%v, after %d calls", err, w.calls)
	}
}

func TestAPanicFailsItsNodeAndNotTheProcess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		w.onCall = func(name, _ string) {
			if name == "Drain" {
				panic("out of range")
			}
		}
		_, err := w.upgrade(w.options("v1.13.9"))
		if r := w.records["w-1"]; !errors.Is(err, rollout.ErrFailed) || r.State != lifecycle.Failed || !strings.Contains(r.Error, "out of range") {
			t.Errorf("%v, and the record %+v", err, r)
		}
	})
}

// safe counts snapshots. It blames one that comes after a control plane was touched.
type safe struct {
	*world
	taken *int
}

func (safe) Folder() string { return "/snapshots" }

func (s safe) Take(ctx context.Context, _ string) (string, error) {
	return "/snapshots/one", s.do(ctx, "Snapshot", "", func() error {
		if *s.taken++; slices.ContainsFunc(s.controlPlanes(), func(b *box) bool { return b.installs > 0 || b.k.Unschedulable }) {
			s.blame("the snapshot comes too late")
		}
		return nil
	})
}

func TestNoControlPlaneChangesWithoutTheOneSnapshotOfItsRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, taken := newWorld(t, 3, 1, "v1.13.4"), 0
		o := w.options("v1.13.9")
		o.Snapshots, w.broken["Snapshot"] = safe{w, &taken}, errors.New("no space left on device")
		result, err := w.upgrade(o)
		if !errors.Is(err, rollout.ErrParked) || result.Findings[0].Code != finding.CodeSnapshot || len(result.Nodes) != 1 {
			t.Fatalf("%v, with %+v", err, result)
		}
		delete(w.broken, "Snapshot")
		o.Continue = true
		if _, err := w.upgrade(o); err != nil || taken != 1 || w.run.Snapshot != "/snapshots/one" {
			t.Errorf("%v, after %d snapshots: %+v", err, taken, w.run)
		}
		w.upgradedTo("v1.13.9")
	})
}
