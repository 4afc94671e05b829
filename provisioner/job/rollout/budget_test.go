package rollout_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A daemon that continues a rollout approves its newest plan, which has the newest config.
func TestI7AConfigThatChangesAtEachRestartStaysWithinTheBudgetOfReboots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		h := historyOf(w, w.options("v1.13.4"), rand.New(rand.NewPCG(1, 1))) //nolint:gosec // a test is to be repeatable
		h.settings.RebootsPerDay = 1
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() { h.serve(ctx) })
		h.pause(time.Minute)
		next := h.newest()
		next.MachineConfig = "/a"
		h.commit(next)
		if !h.await(func() bool { return h.boxes["w-2"].orders > 0 }) {
			t.Fatal("w-2 is not rebooted")
		}
		h.with(func() { h.killAt = h.calls + 1 })
		h.pause(time.Minute)
		next.MachineConfig = "/b"
		h.commit(next)
		h.settle()
		if h.boxes["w-1"].orders != 1 || h.cordons() != 0 || h.unfinished() {
			t.Errorf("w-1 was rebooted %d times, %d cordons are left, and the run is %+v", h.boxes["w-1"].orders, h.cordons(), h.run)
		}
		h.sound()
	})
}
