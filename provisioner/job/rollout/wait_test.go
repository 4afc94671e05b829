package rollout_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestAHoldOrARevertEndsABlockedDrain(t *testing.T) {
	t.Parallel()
	for _, held := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			o := w.options("v1.13.9")
			w.boxes["w-1"].fault = drainStuck
			o.Canary = []string{"w-1"}
			decided, listMembers := time.Now().Add(time.Minute), o.Members
			o.Members = func(ctx context.Context) ([]rollout.Member, error) {
				members, err := listMembers(ctx)
				for i, m := range members {
					if held && m.Name == "w-1" && time.Now().After(decided) {
						members[i].Held = "it is on hold"
					}
				}
				return members, err
			}
			o.Wanted = func(context.Context, rollout.Record) error {
				if !held && time.Now().After(decided) {
					return errors.New("reverted")
				}
				return nil
			}
			_, err := w.carryOut(func() (*rollout.Runner, error) { return rollout.New(o) })
			if late := time.Since(decided); errors.Is(err, rollout.ErrFailed) || late > 10*time.Second || w.boxes["w-1"].k.Unschedulable != held {
				t.Errorf("held %t: the run ended %s later with %v", held, late, err)
			}
			var stop interface{ Finding() finding.Finding }
			if held && (!errors.As(err, &stop) || stop.Finding().Code != finding.CodeHeld) {
				t.Errorf("the daemon cannot tell a hold from %v", err)
			}
			if !w.said("default/web-0") {
				t.Error("no event names the pod that blocks the drain")
			}
		})
	}
}

func TestTheRecordOfANodeSaysWhatItIsWaitedFor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		x, o := quickChange(t, 1)
		x.wanted = modelConfig{late: "proxy"}
		var message string
		x.fails = func(probe string, at moment) bool {
			message = x.records["w-1"].Message
			return probe == "pod" && at.changed
		}
		if _, err := x.run(o); !errors.Is(err, rollout.ErrFailed) || !strings.Contains(message, "no sandbox") {
			t.Errorf("the run ended with %v, and the record had said %q", err, message)
		}
	})
}

func TestAnEndedKubernetesUpgradeLeavesNoNodeVerifying(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, k := newWorld(t, 1, 1, "v1.13.4"), kubernetesKind()
		o := w.options("v1.13.4")
		x := observe(w, &o)
		w.onRecord = func(r rollout.Record) {
			if r.State == lifecycle.Verifying {
				w.killAt = w.calls + 1
			}
		}
		if _, err := w.carryOut(func() (*rollout.Runner, error) { return k.runner(w, o) }); !errors.Is(err, errKilled) {
			t.Fatal(err)
		}
		x.reports = func(_ moment, r *talos.Running) { r.Ready = false }
		w.dead = false
		abandon(w, o)
		runner, err := k.runner(w, o)
		if err == nil {
			_, err = runner.Uncordon(t.Context(), true)
		}
		if r := w.records["cp-1"]; err != nil || r.State != lifecycle.Pending || !strings.Contains(r.Message, r.Target.String()) {
			t.Errorf("%v: %+v", err, r)
		}
	})
}
