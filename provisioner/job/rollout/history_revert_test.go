package rollout_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// withDaemon plays a story with a daemon, three control planes and two workers at v1.13.4. The oracles of a history judge it too.
func withDaemon(t *testing.T, story func(*history)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		h := historyOf(w, w.options("v1.13.9"), rand.New(rand.NewPCG(1, 1))) //nolint:gosec // a test is to be repeatable
		h.settings.RebootsPerDay = 0
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer h.report()
		defer running.Wait()
		defer stop()
		running.Go(func() { h.serve(ctx) })
		h.pause(time.Minute)
		story(h)
		h.sound()
	})
}

func (h *history) commitTalos(version string) {
	next := h.newest()
	next.TalosVersion = version
	h.commit(next)
	h.pause(time.Minute)
	h.settle()
}

// blockers returns the codes and the reasons of what blocks the cluster.
func (h *history) blockers() (found []string) {
	all, err := h.daemon.Conditions(h.t.Context(), h.o.Cluster)
	if err != nil {
		h.t.Fatal(err)
	}
	for _, b := range all[0].Blockers {
		found = append(found, b.Code+" "+b.Reason)
	}
	return found
}

func TestI19ACommitAloneHealsAFailedUpgrade(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		node      string
		fault     fault
		bad, good string
	}{
		"a worker rolls back":                      {"w-2", rollsBack, "v1.13.9", "v1.13.4"},
		"a control plane rolls back":               {"cp-2", rollsBack, "v1.13.9", "v1.13.4"},
		"a drain fails":                            {"w-2", drainStuck, "v1.13.9", "v1.13.4"},
		"a worker does not get ready":              {"w-2", staysUnready, "v1.13.9", "v1.13.4"},
		"a control plane does not get ready":       {"cp-2", staysUnready, "v1.13.9", "v1.13.4"},
		"a newer version follows a rollback":       {"w-2", rollsBack, "v1.13.8", "v1.13.9"},
		"a newer version cures a node that is ill": {"w-2", staysUnready, "v1.13.8", "v1.13.9"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withDaemon(t, func(h *history) {
				b := h.boxes[tt.node]
				h.with(func() { b.fault = tt.fault })
				h.commitTalos(tt.bad)
				failed := h.run.ID
				if h.records[tt.node].State != lifecycle.Failed || b.k.Ours == (tt.fault == drainStuck) || h.boxes["w-1"].version != tt.bad {
					t.Fatalf("the upgrade has not failed on %s: %+v", tt.node, h.records)
				}
				h.with(func() { b.fault, b.flips = noFault, func(b *box) { b.unready = false } }) // the version was the cause
				h.commitTalos(tt.good)
				if h.judgeEnd(); h.records[""].State != "" {
					t.Errorf("a node without a turn has got a record: %+v", h.records[""])
				}
				past, err := h.daemon.History(t.Context(), h.o.Cluster)
				i := slices.IndexFunc(past, func(p store.Past) bool { return p.ID == failed })
				if left := h.blockers(); err != nil || len(left) > 0 || past[i].Outcome != store.PastFailed || past[i].Failed != 1 {
					t.Errorf("%q are left, and the history has %+v: %v", left, past[i], err)
				}
			})
		})
	}
}

func TestOnlyAnOperatorDowngradesAfterOtherReverts(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		fault      fault
		bad, later string
	}{
		"a minor version":        {rollsBack, "v1.14.1", "v1.13.4"},
		"a complete upgrade":     {noFault, "v1.13.9", "v1.13.4"},
		"an older version still": {rollsBack, "v1.13.9", "v1.13.2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withDaemon(t, func(h *history) {
				h.with(func() { h.boxes["w-2"].fault = tt.fault })
				h.commitTalos(tt.bad)
				ahead := h.boxes["w-1"].version
				h.commitTalos(tt.later)
				want := []string{api.BlockerRolloutBlocked + " " + string(finding.CodeDowngrade)}
				if got := h.blockers(); !slices.Equal(got, want) || h.boxes["w-1"].version != ahead || h.boxes["w-2"].k.Ours {
					t.Fatalf("the blockers are %q, w-1 runs %s, and w-2 is cordoned: %t", got, h.boxes["w-1"].version, h.boxes["w-2"].k.Ours)
				}
				h.ask(api.UpgradeRequest{Downgrade: true})
				h.pause(time.Minute)
				h.settle()
				if h.judgeEnd(); len(h.blockers()) > 0 {
					t.Errorf("%q are left after the downgrade", h.blockers())
				}
				if got, want := h.records["w-1"].Message, "downgraded from "+ahead+" to "+tt.later; got != want {
					t.Errorf("w-1 ends with %q, want %q", got, want)
				}
			})
		})
	}
}

func TestI14AWithdrawnUpgradeUncordonsOnlyAHealthyNodeThatNobodyHolds(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		fault fault
		held  string
	}{"gone": {hangs, ""}, "held": {rollsBack, "mei holds it"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withDaemon(t, func(h *history) {
				b := h.boxes["w-1"]
				h.with(func() { b.fault = tt.fault })
				h.commitTalos("v1.13.9")
				h.with(func() { b.Held = tt.held })
				if h.commitTalos("v1.13.4"); h.unfinished() || !b.k.Ours || !slices.Contains(h.blockers(), api.BlockerCordoned+" ") {
					t.Fatalf("unfinished: %t, cordoned: %t, blockers: %q", h.unfinished(), b.k.Ours, h.blockers())
				}
				h.repair(b)
				h.release()
				h.pause(time.Hour)
				h.settle()
				h.judgeEnd()
			})
		})
	}
}

func TestI19ACommitToAnotherKeyDoesNotSendAStoppedConfig(t *testing.T) {
	t.Parallel()
	withDaemon(t, func(h *history) {
		h.commitBesideStop()
		if last := h.boxes["cp-1"]; last.tries > 0 || len(h.will.stops) == 0 {
			t.Errorf("the last node has tried %d configs, after %d stops", last.tries, len(h.will.stops))
		}
	})
}

func TestI19AStoppedUpgradeDoesNotEndWhileItsNodeWouldBootTheWithdrawnVersion(t *testing.T) {
	t.Parallel()
	withDaemon(t, func(h *history) {
		b, former, next := h.boxes["w-1"], h.newest(), h.newest()
		h.with(func() { b.fault = neverReboots })
		next.TalosVersion = "v1.13.9"
		h.commit(next)
		h.await(func() bool { return h.records["w-1"].State == lifecycle.Rebooting })
		h.stop()
		h.commit(former)
		if h.pause(time.Hour); !h.unfinished() {
			t.Error("it has ended with the withdrawn version on a disk")
		}
		h.discardUnbooted()
		h.judgeEnd()
	})
}

func TestAControlPlaneThatIsLeftCordonedGoesBeforeTheOthersOrBlocksThem(t *testing.T) {
	t.Parallel()
	for runs, blocked := range map[string]bool{"v1.13.4": false, "v1.13.9": true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			b := w.boxes["cp-3"]
			b.version, b.k.Ours, b.k.Unschedulable = runs, true, true
			o := w.options("v1.13.9")
			o.Canary = []string{"w-1", "cp-2"}
			if _, err := w.upgrade(o); errors.Is(err, rollout.ErrParked) != blocked || !blocked && err != nil {
				t.Errorf("with %s on it: %v", runs, err)
			}
			w.sound()
		})
	}
}

func TestI19APatchThatIsRevertedInAFolderDuringItsRollbackSuspendsNothing(t *testing.T) {
	t.Parallel()
	withDaemon(t, func(h *history) {
		good, bad := h.newest(), h.newest()
		bad.MachineConfig = cutOff + "/"
		h.commit(bad)
		if !h.await(func() bool { return h.said("waiting for the rollback") }) {
			h.t.Fatal("no node is rolled back")
		}
		h.commits = h.commits[:len(h.commits)-1] // a folder keeps its ID when only a patch changes
		h.commit(good)
		if err := h.daemon.Reload(h.t.Context()); err != nil {
			h.t.Fatal(err)
		}
		h.settle()
		if left := h.blockers(); len(left) > 0 {
			h.t.Errorf("%q are left", left)
		}
	})
}
