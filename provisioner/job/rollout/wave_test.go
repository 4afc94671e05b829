package rollout_test

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// quickChange is a sysctl for three control planes and some workers.
func quickChange(t *testing.T, workers int) (*observed, rollout.Options) {
	w := newWorld(t, 3, workers, "v1.13.4")
	o := w.options("v1.13.4")
	x := observe(w, &o)
	x.quick = true
	return x, o
}

// waves returns the nodes whose tries began together, in their order.
func (x *observed) waves() (waves [][]string) {
	byTime := map[time.Time][]string{}
	for _, name := range slices.Sorted(maps.Keys(x.tried)) {
		byTime[x.tried[name]] = append(byTime[x.tried[name]], name)
	}
	for _, began := range slices.SortedFunc(maps.Keys(byTime), time.Time.Compare) {
		waves = append(waves, byTime[began])
	}
	return waves
}

func TestAQuickChangeGoesInWavesThatDouble(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		workers int
		quick   bool
		limit   lifecycle.Share
		sizes   []int
	}{
		"up to a quarter": {20, true, lifecycle.Share{}, []int{1, 2, 4, 5, 5, 3, 1, 1, 1}},
		"a small cluster": {3, true, lifecycle.Share{}, []int{1, 1, 1, 1, 1, 1}},
		"a limit of one":  {8, true, lifecycle.Share{Count: 1}, slices.Repeat([]int{1}, 11)},
		"a higher limit":  {12, true, lifecycle.Share{Percent: 50}, []int{1, 2, 4, 5, 1, 1, 1}},
		"not quick":       {8, false, lifecycle.Share{}, slices.Repeat([]int{1}, 11)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				x, o := quickChange(t, tc.workers)
				x.quick, o.MaxUnavailable = tc.quick, tc.limit
				for _, b := range x.boxes {
					b.Chassis = "shared"
				}
				plan, _, err := applyPlan(x.world, o)
				x.wantKept(err)
				var sizes []int
				waves := x.waves()
				for _, wave := range waves {
					sizes = append(sizes, len(wave))
				}
				if !slices.Equal(sizes, tc.sizes) {
					t.Fatalf("the waves are %v", waves)
				}
				for _, n := range plan.Nodes {
					if !slices.Contains(waves[n.Batch-1], n.Node) {
						t.Errorf("the plan has %s in batch %d, and the waves are %v", n.Node, n.Batch, waves)
					}
				}
			})
		})
	}
}

func TestOneFailureRollsItsWholeWaveBack(t *testing.T) {
	t.Parallel()
	for name, ail := range map[string]func(moment, *talos.Running){
		"at once":          func(_ moment, r *talos.Running) { r.Diagnostics = csr },
		"at the end":       func(at moment, r *talos.Running) { r.Failures = retrying(kubeletSpec, at.since) },
		"after the others": func(_ moment, r *talos.Running) { r.Ready = false },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				x, o := quickChange(t, 16)
				x.reports = func(at moment, r *talos.Running) {
					if at.changed && at.Name == "w-13" {
						ail(at, r)
					}
				}
				_, err := x.run(o)
				waves := x.waves()
				if !errors.Is(err, rollout.ErrFailed) || x.unfinished() || len(waves) != 3 || len(waves[2]) != 4 || x.records["w-13"].Verdict != rollout.VerdictUndone {
					t.Fatalf("the run ended with %v after the waves %v", err, waves)
				}
				for name, b := range x.boxes {
					if kept := slices.Contains(slices.Concat(waves[:2]...), name); (b.stored.live == "new") != kept || b.active() != b.stored {
						t.Errorf("%s runs %q and has stored %q", name, b.active(), b.stored)
					}
				}
				for _, name := range waves[2] {
					if r := x.records[name]; name != "w-13" && (r.State != lifecycle.Pending || r.Message != "rolled back, because another node of its wave was not healthy: w-13") {
						t.Errorf("%s is %s: %s", name, r.State, r.Message)
					}
				}
				x.sound()
			})
		})
	}
}

func TestI8AWaveMayBeStoppedOrKilledAtAnyStep(t *testing.T) {
	t.Parallel()
	for _, kill := range []bool{false, true} {
		for step, reached := 0, true; reached && !t.Failed(); step += 2 {
			synctest.Test(t, func(t *testing.T) {
				x, o := quickChange(t, 3)
				o.MaxUnavailable, o.Exclude = lifecycle.Share{Count: 2}, []string{"cp-1", "cp-2", "cp-3"}
				left := step
				x.onRecord = func(r rollout.Record) {
					if r.Node == "w-1" {
						return
					}
					if left--; left == -1 && kill {
						x.killAt = x.calls + 1
					} else if left == -1 {
						x.cancel()
					}
				}
				_, err := x.run(o)
				reached = left < 0
				if o.Continue = x.unfinished(); o.Continue {
					_, err = x.run(o)
				}
				for _, b := range x.boxes {
					if b.role == rollout.Worker && (err != nil || b.stored.live != "new" || b.active() != b.stored || x.records[b.Name].State != lifecycle.Upgraded) {
						t.Errorf("step %d, killed %t: the run ended with %v, and %s runs %q and has stored %q", step, kill, err, b.Name, b.active(), b.stored)
					}
				}
				x.sound()
			})
		}
	}
}

// timeOfSysctl returns how long 3 control planes and 47 workers take on the virtual clock.
func timeOfSysctl(t *testing.T, waves bool) (took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		x, o := quickChange(t, 47)
		x.quick = waves
		began := time.Now()
		_, err := x.run(o)
		x.wantKept(err)
		took = time.Since(began)
	})
	return took
}

func TestASysctlReachesFiftyNodesInFiveMinutes(t *testing.T) {
	t.Parallel()
	if took := timeOfSysctl(t, true); took > 5*time.Minute {
		t.Errorf("it takes %v on the virtual clock", took)
	}
}

func BenchmarkRolloutOfASysctl(b *testing.B) {
	var waves, singly time.Duration
	for b.Loop() {
		asTest(b, func(t *testing.T) { waves, singly = waves+timeOfSysctl(t, true), singly+timeOfSysctl(t, false) })
	}
	b.ReportMetric(waves.Seconds()/float64(b.N), "s/waves")
	b.ReportMetric(singly.Seconds()/float64(b.N), "s/singly")
	b.ReportMetric(float64(waves)/float64(singly), "waves/singly")
}
