package rollout_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// killInTryMode leaves the first node of a rollout with a config that nobody confirms.
func killInTryMode(t *testing.T, x *observed, o rollout.Options) {
	t.Helper()

	noteRecord := x.onRecord
	x.onRecord = func(r rollout.Record) {
		if r.State == lifecycle.Verifying {
			x.killAt = x.calls + 1
		}
	}

	if _, _, err := applyPlan(x.world, o); !errors.Is(err, errKilled) {
		t.Fatal(err)
	}

	x.onRecord = noteRecord
}

func TestI24EndingARevertedRolloutTakesItsInterruptedTrialBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 1, "v1.13.4")
		o := w.options("v1.13.4")
		x := observe(w, &o)
		killInTryMode(t, x, o)

		runner, err := configRunner(w, o)
		if err == nil {
			_, err = runner.Withdraw(t.Context(), w.run.ID)
		}

		if active := w.boxes["w-1"].active(); err != nil || active != (modelConfig{}) || w.unfinished() {
			t.Errorf("w-1 runs %q, and the end of the rollout returns %v", active, err)
		}
	})
}

// Talos would go back to the earlier one, and keep it without a timer.
func TestI21NoConfigIsTriedOnTopOfAnInterruptedTrial(t *testing.T) {
	t.Parallel()

	for _, canRestore := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1, 1, "v1.13.4")
			o := w.options("v1.13.4")
			x := observe(w, &o)
			killInTryMode(t, x, o)
			abandon(w, o)
			time.Sleep(time.Second) // for another run ID

			x.wanted.live = "corrected"
			if !canRestore {
				o.Configs = x.configs
			}

			_, _, err := applyPlan(w, o)
			x.wantKept(err)
		})
	}
}

// jumboConfigs is a Configs whose nodes state an MTU until they run a new config.
type jumboConfigs struct {
	configs
	tried *[]string
}

func (c jumboConfigs) Drift(ctx context.Context, node, host, version string) rollout.Drift {
	d := c.configs.Drift(ctx, node, host, version)
	c.with(func() { d.ResetsMTU = c.at(host).active() == modelConfig{} })

	return d
}

func (c jumboConfigs) Send(ctx context.Context, r rollout.Record, mode talos.ApplyMode, undoAfter time.Duration) error {
	if mode == talos.ApplyTry {
		c.with(func() { *c.tried = append(*c.tried, r.Component) })
	}

	return c.configs.Send(ctx, r, mode, undoAfter)
}

// The second plan sees the node in its trial, where the MTU is set back already.
func TestI21AnInterruptedResetOfAnMTUIsRepeated(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 1, "v1.13.4")
		o := w.options("v1.13.4")
		x := observe(w, &o)

		var tried []string

		o.Configs = jumboConfigs{x.configs, &tried}
		killInTryMode(t, x, o)
		abandon(w, o)
		time.Sleep(time.Second) // for another run ID

		x.wanted.live = "corrected"
		o.Configs = jumboConfigs{x.configs, &tried}

		_, _, err := applyPlan(w, o)
		if err != nil || len(tried) < 2 || tried[1] != rollout.ComponentMTU {
			t.Errorf("the nodes have tried %q: %v", tried, err)
		}
	})
}

// withoutQuorum is a Kubernetes API that responds once a control plane has the new config.
type withoutQuorum struct{ observedKube }

func (k withoutQuorum) Nodes(ctx context.Context) ([]workloads.KubernetesNode, error) {
	isRepaired := false

	k.x.with(func() {
		isRepaired = slices.ContainsFunc(k.x.controlPlanes(), func(b *box) bool { return k.x.moment(b).changed })
	})

	if !isRepaired {
		return nil, errors.New("connection refused")
	}

	return k.observedKube.Nodes(ctx)
}

func TestI8ARepairWithoutALeaderMayBeKilledInTryMode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		o := w.options("v1.13.4")
		x := observe(w, &o)
		o.Talos = partitioned{x}
		o.Kubernetes = withoutQuorum{observedKube{kube{w}, x}}
		killInTryMode(t, x, o)

		for name, r := range w.records {
			if r.Cordoned {
				t.Errorf("%s is said to be cordoned", name)
			}
		}

		o.Continue = true

		plan, _, err := applyPlan(w, o)
		if blocked := plan.Blocked(); len(blocked) > 0 {
			t.Errorf("the plan is refused: %v", blocked)
		}

		x.wantKept(err)
	})
}

func TestI24ARepairWithoutALeaderIsKeptWhileControllersWaitForTheAPI(t *testing.T) {
	t.Parallel()

	for _, isAPIOutage := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			o := w.options("v1.13.4")
			x := observe(w, &o)
			o.Talos = partitioned{x}

			x.reports = func(at moment, r *talos.Running) {
				if len(x.tried) > 1 || at.role != rollout.ControlPlane {
					return
				}

				r.Ready = at.stored != modelConfig{}

				if at.changed {
					r.Failures = retrying("k8s.ManifestApplyController", at.since)
					r.Failures[0].Transient = isAPIOutage
				}
			}

			_, result, err := applyPlan(w, o)
			if isAPIOutage {
				x.wantKept(err)
			} else {
				x.wantUndone(result, err, "k8s.ManifestApplyController")
			}
		})
	}
}
