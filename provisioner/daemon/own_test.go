package daemon

import (
	"context"
	"errors"
	"testing"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// attend calls command with the daemon of a command of the user ada, and returns its error.
func attend(t *testing.T, state *store.Store, h Host, duty Duty, command func(context.Context, *Own) error) error {
	t.Helper()
	o, err := NewOwn(Options{Store: state, Host: h}, "ada")
	if err != nil {
		t.Fatal(err)
	}
	o.Apply(versions("g1", "v1.14.1"))
	return o.Attend(t.Context(), duty, func(ctx context.Context) error { return command(ctx, o) })
}

// beginUpgrade plans and starts an upgrade of the cluster demo.
func beginUpgrade(ctx context.Context, t *testing.T, c Client) api.UpgradeInfo {
	t.Helper()
	answer, err := c.PlanUpgrade(ctx, api.UpgradeRequest{Cluster: "demo"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.StartUpgrade(ctx, api.UpgradeRequest{Cluster: "demo", Digest: "another"}); !errors.Is(err, api.ErrPlanChanged) {
		t.Fatalf("a plan that nobody has seen: error %v", err)
	}
	info, err := c.StartUpgrade(ctx, api.UpgradeRequest{Cluster: "demo", Digest: answer.Digest})
	if err != nil {
		t.Fatal(err)
	}
	return info
}

// interrupted returns a context as it is after Ctrl-C.
func interrupted(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	return ctx
}

func TestACommandPlansWithoutAState(t *testing.T) {
	t.Parallel()
	state := store.None()
	var answer api.PlanAnswer
	err := attend(t, state, &fakeHost{state: state}, Plans, func(ctx context.Context, o *Own) (err error) {
		answer, err = o.Plan(ctx, api.RunRequest{Cluster: "demo"})
		return err
	})
	if err != nil || len(answer.Plan.Nodes) != 1 || answer.Plan.Nodes[0].Action != api.ActionSkip {
		t.Errorf("plan %+v, error %v", answer.Plan, err)
	}
}

func TestTheInterruptedRunOfACommandIsStoppedInTheHistory(t *testing.T) {
	t.Parallel()
	h := &fakeHost{state: openState(t), prepare: func(ctx context.Context, nth int64) error {
		if nth == 1 { // before the run
			return nil
		}
		return untilStopped(ctx)
	}}
	var info api.RunInfo
	err := attend(t, h.state, h, Boots, func(ctx context.Context, o *Own) error {
		answer, err := o.Plan(ctx, api.RunRequest{Cluster: "demo"})
		if err == nil {
			info, err = o.Start(ctx, api.RunRequest{Cluster: "demo", Digest: answer.Digest})
		}
		if err == nil {
			info, err = o.Wait(interrupted(ctx), info.ID)
		}
		return err
	})
	if err != nil || !info.Stopped || info.Finished.IsZero() {
		t.Fatalf("run %+v, error %v", info, err)
	}
	past, err := h.state.History("demo")
	if err != nil || len(past) != 1 || past[0].Outcome != store.PastStopped || past[0].By != "a command of ada" {
		t.Errorf("history %+v, error %v", past, err)
	}
}

func TestI6NoDaemonContinuesTheInterruptedUpgradeOfACommand(t *testing.T) {
	t.Parallel()
	h, d := newUpgrading(t, openState(t), untilStopped)
	var info api.UpgradeInfo
	err := attend(t, h.state, h, Works, func(ctx context.Context, o *Own) (err error) {
		info, err = o.WaitUpgrade(interrupted(ctx), "demo", beginUpgrade(ctx, t, o).ID)
		return err
	})
	if err != nil || info.ID != "U1" || info.Active || info.Outcome != "" {
		t.Errorf("upgrade %+v, error %v", info, err)
	}
	if d.queue.loadRequested(); hasUpgrade(d, "demo") {
		t.Error("a daemon would continue it")
	}
}

func TestWorkEndsWithACommandThatFails(t *testing.T) {
	t.Parallel()
	h, _ := newUpgrading(t, openState(t), untilStopped)
	failure := errors.New("the command has failed")
	err := attend(t, h.state, h, Works, func(ctx context.Context, o *Own) error {
		beginUpgrade(ctx, t, o)
		return failure
	})
	past, _ := h.state.History("demo")
	if !errors.Is(err, failure) || len(past) != 1 || past[0].Outcome != store.PastStopped {
		t.Errorf("history %+v, error %v", past, err)
	}
}

// A person stops the service in the middle of an upgrade, and abandons the upgrade by a command.
func TestI6AnUpgradeThatWasAbandonedWithoutTheDaemonDoesNotBeginAgain(t *testing.T) {
	t.Parallel()
	state := openState(t)
	h, d := newUpgrading(t, state, untilStopped)
	stop := start(t, d, versions("g1", "v1.13.9"))
	seen(t, h)
	d.Apply(versions("g2", "v1.14.1"))
	until(t, "the upgrade to begin", func() bool { return h.executed() != "" })
	stop()
	err := attend(t, state, h, Works, func(ctx context.Context, o *Own) error {
		_, err := o.AbandonUpgrade(ctx, "demo")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	h, d = newUpgrading(t, state, done)
	start(t, d, versions("g2", "v1.14.1"))
	l, err := d.leadership.leader()
	if err != nil {
		t.Fatal(err)
	}
	<-l.resumed
	until(t, "the daemon to have no upgrade", ended(d))
	if got := h.executed(); got != "" {
		t.Errorf("the next daemon has upgraded %s", got)
	}
}
