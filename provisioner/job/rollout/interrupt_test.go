package rollout_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestAPlanTouchesNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		w.onCall = func(name, _ string) {
			readers := []string{"Run", "Records", "InstallOrders", "Members", "Inspect", "Details", "EtcdStatus", "EtcdMembers", "EtcdAlarms", "Version", "Nodes", "Budgets"}
			if !slices.Contains(readers, name) {
				t.Error("a plan calls", name)
			}
		}
		runner, err := rollout.New(w.options("v1.13.9"))
		if err != nil {
			t.Fatal(err)
		}
		plan, err := runner.Plan(t.Context())
		if err != nil || plan.Continues != "" || len(plan.Blocked()) > 0 || plan.Nodes[0].Position != 5 {
			t.Errorf("%+v %v", plan, err)
		}
	})
}

func TestAPlanTellsOfTheUnfinishedRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		w.boxes["w-1"].fault = exitsWithCode
		o := w.options("v1.13.9")
		_, _ = w.upgrade(o)
		runner, err := rollout.New(o)
		if err != nil {
			t.Fatal(err)
		}
		plan, err := runner.Plan(t.Context())
		if err != nil || plan.Continues != "run-1" {
			t.Fatal(plan.Continues, err)
		}
		for _, n := range plan.Nodes {
			if (n.Action == rollout.ActionResume) != (n.Node == "w-1") {
				t.Error(n.Node, n.Action)
			}
		}
		raw, err := json.Marshal(plan)
		var again rollout.Plan
		if err != nil || json.Unmarshal(raw, &again) != nil || again.Target != plan.Target {
			t.Error("the JSON cannot be read back:", err, again.Target)
		}
	})
}

// After Ctrl-C during a reboot, the run ends soon, reports the cordoned nodes, and can be continued.
func TestAnInterruptedRunGoesOn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		o := w.options("v1.13.9")
		runner, err := rollout.New(o)
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			time.Sleep(time.Minute)
			cancel()
		}()
		result, err := runner.Run(ctx)
		if !errors.Is(err, context.Canceled) || result.Complete || !slices.Equal(result.Cordoned(), []string{"w-1"}) {
			t.Fatalf("%+v %v", result, err)
		}
		if w.locked != "" || w.run.Stopped != "it was interrupted" || w.records["w-1"].State != lifecycle.Rebooting {
			t.Errorf("%q %+v %+v", w.locked, w.run, w.records["w-1"])
		}
		time.Sleep(7 * 24 * time.Hour)
		o.Continue = true
		if _, err := w.upgrade(o); err != nil {
			t.Fatal(err)
		}
		w.upgradedTo("v1.13.9")
		if got := w.boxes["w-1"]; got.orders != 1 || got.installs != 1 {
			t.Error(got.orders, got.installs)
		}
	})
}

// interruptedOrder interrupts the run during the call that takes a node down. Like talos.Admin, it cannot tell whether
// the request was delivered.
type interruptedOrder struct {
	*world
	interrupt func()
	delivered bool
}

func (i interruptedOrder) send(request func() error) error {
	if i.delivered {
		if err := request(); err != nil {
			return err
		}
	}
	i.interrupt()
	return talos.ErrOutcomeUnknown
}

func (i interruptedOrder) Reboot(ctx context.Context, host string, mode talos.RebootMode) error {
	return i.send(func() error { return i.world.Reboot(ctx, host, mode) })
}

func (i interruptedOrder) Upgrade(ctx context.Context, host string, request talos.UpgradeRequest) error {
	upgradeNode := func() error { return i.world.Upgrade(ctx, host, request) }
	if request.API != talos.Legacy {
		return upgradeNode()
	}
	return i.send(upgradeNode)
}

func TestARunInterruptedDuringARebootRequestContinuesWithOneReboot(t *testing.T) {
	t.Parallel()
	for api, f := range map[string]fault{"lifecycle API": noFault, "legacy API": refusesLifecycle} {
		for _, delivered := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/delivered %t", api, delivered), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t, 3, 1, "v1.13.4")
					b, o := w.boxes["w-1"], w.options("v1.13.9")
					b.fault = f
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					interrupted := o
					interrupted.Talos = interruptedOrder{world: w, interrupt: cancel, delivered: delivered}
					runner, err := rollout.New(interrupted)
					if err != nil {
						t.Fatal(err)
					}
					if _, err := runner.Run(ctx); !errors.Is(err, context.Canceled) {
						t.Fatal(err)
					}
					o.Continue = true
					if _, err := w.upgrade(o); err != nil {
						t.Fatal(err)
					}
					if w.upgradedTo("v1.13.9"); b.installs != 1 || b.orders != 1 {
						t.Errorf("%d installations and %d reboots, want one of each", b.installs, b.orders)
					}
					w.sound()
				})
			})
		}
	}
}

// halfOpen simulates a node that leaves calls unanswered for a while after its reboot.
type halfOpen struct {
	*world
	host  string
	since *time.Time
	calls *int
}

func (h halfOpen) Reboot(ctx context.Context, host string, mode talos.RebootMode) error {
	if host == h.host {
		*h.since = time.Now()
	}
	return h.world.Reboot(ctx, host, mode)
}

func (h halfOpen) Inspect(ctx context.Context, host string) talos.Running {
	if host == h.host && !h.since.IsZero() && time.Since(*h.since) < 5*time.Minute {
		*h.calls++
		<-ctx.Done()
		return talos.Running{Host: host, Err: ctx.Err()}
	}
	return h.world.Inspect(ctx, host)
}

// siderolabs/talos#14242, siderolabs/terraform-provider-talos#367
func TestConnectionsThatAreHalfOpenHoldNothingUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		h := halfOpen{world: w, host: w.boxes["w-1"].Host, since: new(time.Time), calls: new(int)}
		o := w.options("v1.13.9")
		o.Talos = h
		if _, err := w.upgrade(o); err != nil {
			t.Fatal(err)
		}
		w.upgradedTo("v1.13.9")
		if *h.calls < 10 {
			t.Error("each look is to have its own deadline:", *h.calls)
		}
	})
}

func TestAnExcludedNodeIsLeftAloneAndReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		w.boxes["w-1"].fault = diesForGood
		o := w.options("v1.13.9")
		if _, err := w.upgrade(o); !errors.Is(err, rollout.ErrFailed) {
			t.Fatal(err)
		}
		o.Continue, o.Exclude = true, []string{"w-1"}
		result, err := w.upgrade(o)
		if err != nil || !slices.Equal(result.Cordoned(), []string{"w-1"}) {
			t.Fatal(result, err)
		}
		if w.boxes["w-2"].version != "v1.13.9" || w.boxes["cp-1"].version != "v1.13.9" {
			t.Error("the others were not upgraded")
		}
	})
}

func TestOptionsSayWhatTheyLack(t *testing.T) {
	t.Parallel()
	if _, err := rollout.New(rollout.Options{Cluster: "prod", NoDrain: true}); err == nil || err.Error() != "an upgrade needs Target, Members, Talos, Store" {
		t.Error(err)
	}
}
