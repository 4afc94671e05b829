package rollout_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// database is a Kubernetes with a StatefulSet that has a local volume on each worker. A pod needs two minutes to start.
type database struct {
	observedKube
	crashes func(*box) bool
	readyAt map[string]time.Time
	// fewest is the lowest number of Ready pods after a drain.
	fewest    int
	bare      string // a Node with a pod that cannot be evicted
	forbidden bool
	ports     []workloads.Port
	stranded  []workloads.Ref
	// evict and storage may be nil.
	evict   func(context.Context, string, workloads.Drain) error
	storage func() workloads.Storage
}

func newDatabase(t *testing.T) (*database, rollout.Options) {
	w := newWorld(t, 3, 3, "v1.13.4")
	o := w.options("v1.13.9")
	x := observe(w, &o)
	x.wanted.late = "new"
	d := &database{observedKube: observedKube{kube{w}, x}, crashes: func(*box) bool { return false }, readyAt: map[string]time.Time{}, fewest: 3}
	o.Kubernetes = d
	return d, o
}

func (d *database) isReady(b *box) bool {
	return b.role == rollout.Worker && !time.Now().Before(d.readyAt[b.Name]) && !d.crashes(b)
}

func (d *database) countReady() (n int) {
	for _, b := range d.boxes {
		if d.isReady(b) {
			n++
		}
	}
	return n
}

func (d *database) Workloads() workloads.API { return d }

func (d *database) Drain(ctx context.Context, node string, _ time.Duration, _ func(string)) error {
	return d.do(ctx, "Drain", node, func() error {
		d.readyAt[d.box(node).Name] = time.Now().AddDate(1, 0, 0)
		d.fewest = min(d.fewest, d.countReady())
		return nil
	})
}

func (d *database) Evict(ctx context.Context, node string, o workloads.Drain) error {
	if d.evict != nil {
		return d.evict(ctx, node, o)
	}

	return d.Drain(ctx, node, o.Clock.Timeout(), o.Progress)
}

func (*database) IsOnlyWorker(context.Context, string) bool { return false }

func (d *database) FindStranded(context.Context, map[string]workloads.MarksChange) ([]workloads.Ref, error) {
	return d.stranded, nil
}

func (d *database) ListPorts(context.Context, string) (ports []workloads.Port, _ error) {
	d.with(func() { ports = slices.Clone(d.ports) })

	return ports, nil
}

func (d *database) ConnectToPort(ctx context.Context, host string, port int) error {
	return d.x.ask(ctx, "port "+strconv.Itoa(port), host)
}

func (d *database) ReadStorage(context.Context, maintenance.Checks) (now workloads.Storage) {
	if d.storage != nil {
		d.with(func() { now = d.storage() })
	}

	return now
}

func (*database) FindUncheckedDrivers(context.Context, maintenance.Checks, []string) ([]string, error) {
	return nil, nil
}

func (*database) DeleteShutDownPods(context.Context, string) {}

func (*database) ReadClaims(context.Context) (workloads.Claims, error) {
	return workloads.Claims{}, nil
}

func (*database) ListHostPaths(context.Context, string) ([]string, error) { return nil, nil }

func (d *database) Uncordon(ctx context.Context, node string) error {
	d.with(func() { d.readyAt[d.box(node).Name] = time.Now().Add(2 * time.Minute) })
	return d.kube.Uncordon(ctx, node)
}

func (d *database) Record(ctx context.Context, node string, _ bool) (before workloads.Baseline, err error) {
	before.Node = node
	err = d.do(ctx, "RecordWorkloads", node, func() error {
		if d.forbidden {
			return workloads.ErrForbidden
		}
		if d.isReady(d.box(node)) {
			before.Workloads = []workloads.Count{{Ready: d.countReady()}}
		}
		return nil
	})
	return before, err
}

func (d *database) Compare(ctx context.Context, before workloads.Baseline, _ bool) (now workloads.Comparison, err error) {
	err = d.do(ctx, "CompareWorkloads", before.Node, func() error {
		short := workloads.Shortage{Ready: d.countReady(), Want: before.Workloads[0].Ready, Pod: "db-0", Reason: "pull hunter2"}
		if !d.isReady(d.box(before.Node)) {
			short.PodNode = before.Node
		}
		if short.Ready < short.Want {
			now.Shortages = append(now.Shortages, short)
		}
		return nil
	})
	return now, err
}

func (*database) FindDowntime(context.Context, []string) (workloads.Downtime, error) {
	return workloads.Downtime{Single: slices.Repeat([]workloads.Ref{{Kind: "Deployment", Namespace: "shop", Name: "cart"}}, 500)}, nil
}

func (d *database) FindUnevictable(_ context.Context, node string) (pods []string, _ error) {
	d.with(func() {
		if node == d.bare {
			pods = []string{"default/debug"}
		}
	})
	return pods, nil
}

func (d *database) roll(k kind, o rollout.Options) error {
	_, err := d.carryOut(func() (*rollout.Runner, error) { return k.runner(d.world, o) })
	return err
}

func TestI27ARolloutStopsAtTheFirstNodeThatBreaksAWorkload(t *testing.T) {
	t.Parallel()
	for _, k := range rolloutKinds {
		if k.runner == nil || k.software == rollout.SoftwareDefrag {
			continue
		}
		synctest.Test(t, func(t *testing.T) {
			d, o := newDatabase(t)
			d.crashes = k.done
			for _, o.Continue = range []bool{false, true} {
				err := d.roll(k, o)
				failed := d.records["w-1"]
				if failed.Verdict != rollout.VerdictWorkloads || !strings.Contains(failed.Error, "db-0") || d.countReady() != 2 || d.boxes["w-2"].k.Unschedulable {
					t.Fatalf("%s, continued %t: %v", k.name, o.Continue, err)
				}
				if d.said("hunter2") || strings.Contains(failed.Error, "hunter2") {
					t.Errorf("%s: a value of the config is not redacted", k.name)
				}
			}
			d.crashes = func(*box) bool { return false }
			if err := d.roll(k, o); err != nil || d.fewest < 2 || !k.done(d.boxes["w-1"]) || !k.done(d.boxes["w-3"]) {
				t.Errorf("%s: after the fix, %d pods stayed Ready: %v", k.name, d.fewest, err)
			}
		})
	}
}

func TestI27AKillAtAnyStateWriteCostsNoSecondReplica(t *testing.T) {
	t.Parallel()
	for write, killed := 1, true; killed; write++ {
		synctest.Test(t, func(t *testing.T) {
			d, o := newDatabase(t)
			writes := 0
			d.onRecord = func(r rollout.Record) {
				writes++
				if writes == write && r.Node == "w-1" {
					d.killAt = d.calls + 1
				}
			}
			_, err := d.upgrade(o)
			killed = errors.Is(err, errKilled)
			if killed {
				o.Continue = true
				_, err = d.upgrade(o)
			}
			if err != nil || d.fewest != 2 || (write == 1 && !killed) {
				t.Errorf("killed at write %d, %d pods stayed Ready: %v", write, d.fewest, err)
			}
		})
	}
}

func TestI27AConfigThatBreaksAWorkloadInTryModeIsRolledBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, o := newDatabase(t)
		d.crashes = func(b *box) bool { return b.active().live == "new" }
		_, _, err := applyPlan(d.world, o)
		if failed := d.records["w-1"]; failed.Verdict != rollout.VerdictUndone || !strings.Contains(failed.Error, "db-0") || d.countReady() != 3 {
			t.Errorf("%d pods are Ready: %v", d.countReady(), err)
		}
	})
}

func TestI24ARevertIsNotBlockedByAWorkloadButAFixMustHelp(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		config       string
		helps, fails bool
	}{
		"a revert that helps": {config: "/", helps: true}, "a revert that does not help": {config: "/"},
		"a fix that helps": {config: "/fixed", helps: true}, "a fix that does not help": {config: "/fixed", fails: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			d, o := newDatabase(t)
			d.crashes = func(b *box) bool { return b.Name == "w-2" && b.boot > 0 && (b.active().late == "new" || !tt.helps) }
			o = breakNode(d.world, o, "/new", tt.config)
			abandon(d.world, o)
			plan, result, err := applyPlan(d.world, o)
			if !plan.Repairs() || (err != nil) != tt.fails || (tt.helps && d.fewest < 2) {
				t.Fatalf("%s: %d pods stayed Ready: %v", name, d.fewest, err)
			}
			if !tt.fails {
				wantRepaired(d.world, tt.config)
				if noted := slices.ContainsFunc(result.Findings, func(f finding.Finding) bool { return f.Code == finding.CodeDowntime }); noted == tt.helps {
					t.Errorf("%s: the result has %v", name, result.Findings)
				}
			}
		})
	}
}

func TestARolloutPassesWorkloadsThatItIsNotToBlameFor(t *testing.T) {
	t.Parallel()
	for name, arrange := range map[string]func(*database, *rollout.Options){
		"a pod was broken before":          func(d *database, _ *rollout.Options) { d.crashes = func(b *box) bool { return b.Name == "w-2" } },
		"the kubeconfig may not read them": func(d *database, _ *rollout.Options) { d.forbidden = true },
		"the wait is off": func(d *database, o *rollout.Options) {
			d.crashes = func(b *box) bool { return b.boot > 0 }
			o.NoWorkloadWait = true
		},
		"a slow node is down at the same time": func(d *database, o *rollout.Options) {
			d.limit = 2
			d.boxes["w-2"].takes = 19 * time.Minute
			o.MaxUnavailable = lifecycle.Share{Count: 2}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			d, o := newDatabase(t)
			arrange(d, &o)
			if _, err := d.upgrade(o); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			d.upgradedTo("v1.13.9")
		})
	}
}

func TestI27TheNextNodeWaitsForThePodsOfOneThatIsExcludedAfterItsDrain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, o := newDatabase(t)
		o.Policy = func() (policy rollout.Policy) {
			d.with(func() {
				if !d.readyAt["w-1"].IsZero() {
					policy.Exclude = []string{"w-1"}
				}
			})
			return policy
		}
		if _, err := d.upgrade(o); err != nil || d.fewest != 2 || d.boxes["w-1"].boot > 0 || d.boxes["w-2"].boot == 0 {
			t.Errorf("%d pods stayed Ready: %v", d.fewest, err)
		}
	})
}

func TestARunReadsAllPodsOnceAndStillHoldsANodeWithANewBarePod(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, o := newDatabase(t)
		reads := 0
		d.onCall = func(call, _ string) {
			switch call {
			case "Budgets":
				reads++
			case "Drain":
				d.bare = "k-w-2"
			}
		}
		if _, err := d.upgrade(o); !errors.Is(err, rollout.ErrHeld) || reads != 1 || d.boxes["w-2"].boot > 0 || d.boxes["w-3"].boot == 0 {
			t.Errorf("all pods were read %d times: %v", reads, err)
		}
	})
}

func TestAPlanWithRebootsNamesDowntimeInAShortNote(t *testing.T) {
	t.Parallel()
	for config, reboots := range map[string]bool{"/new": true, "new/": false} {
		synctest.Test(t, func(t *testing.T) {
			d, o := newDatabase(t)
			o.Configs = configsOf(d.world, config)
			plan, _, err := applyPlan(d.world, o)
			if note := findingOf(plan, finding.CodeDowntime).Text; err != nil || strings.Contains(note, "shop/cart") != reboots || len(note) > 400 {
				t.Errorf("%s: %q, %v", config, note, err)
			}
		})
	}
}

func TestThePlanAfterAFailedWorkloadStillNamesDowntime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, o := newDatabase(t)
		o.Configs = configsOf(d.world, "/new")
		first := d.boxes["w-1"].active()
		d.crashes = func(b *box) bool { return b.active() != first }
		if _, _, err := applyPlan(d.world, o); d.records["w-1"].Verdict != rollout.VerdictWorkloads {
			t.Fatalf("the first node has not failed for its workload: %v", err)
		}
		o.Continue = true
		plan, _, _ := applyPlan(d.world, o)
		if !plan.Has(rollout.ActionResume) || findingOf(plan, finding.CodeDowntime).Text == "" {
			t.Errorf("want a resumed node and a note on downtime: %+v", plan)
		}
	})
}
