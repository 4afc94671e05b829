package rollout_test

import (
	"cmp"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// This file counts the reboots of automatic work by machine (I7). It does not read the daemon's count.

// reboot is one that an automatic job has caused, or only attempted.
type reboot struct {
	of       *box
	at       time.Time
	run      string
	happened bool
}

func (h *history) isAutomatic() bool {
	return h.locked != removalHolder && h.will.orders[tagOf(h.will.job.request)] == nil
}

func (h *history) budget() int { return cmp.Or(h.settings.RebootsPerDay, daemon.DefaultRebootsPerDay) }

func (h *history) rebootsToday(b *box, happened bool) []reboot {
	return slices.DeleteFunc(slices.Clone(h.will.reboots), func(r reboot) bool {
		return r.of != b || r.happened != happened || time.Since(r.at) >= 24*time.Hour
	})
}

// judgeReboot lets only the first upgrade of a machine's day exceed the budget, because a long path would never begin.
// A rollout that repairs a node has one reboot more.
func (h *history) judgeReboot(b *box) {
	if !h.isAutomatic() {
		return
	}
	budget := h.budget()
	if h.will.repairRun == h.run.ID { // I24
		budget++
	}
	if today := h.rebootsToday(b, true); len(today) >= budget && (today[0].run != h.run.ID || h.run.Software != rollout.SoftwareTalos) {
		h.blame("%s: I7: the daemon reboots %s after %d times in a day, and the budget is %d", time.Now().Format(time.TimeOnly), b.Name, len(today), h.budget())
	}
	h.will.reboots = append(h.will.reboots, reboot{b, time.Now(), h.run.ID, true})
}

// noteAttempt notes what the daemon may count, because it cannot know whether a node will follow the order.
func (h *history) noteAttempt(r rollout.Record) {
	if (r.Step == "installing" || r.State == lifecycle.Rebooting) && h.isAutomatic() {
		h.will.reboots = append(h.will.reboots, reboot{h.boxes[r.Node], time.Now(), r.Run, false})
	}
}

// mayBeOutOfReboots reports whether the longest path of the model would take a machine beyond the budget.
func (h *history) mayBeOutOfReboots() bool {
	const longestPath = 3
	for _, b := range h.boxes {
		runs := map[string]bool{}
		for _, r := range h.rebootsToday(b, false) {
			runs[r.run] = true
		}
		if len(runs) > 0 && len(h.rebootsToday(b, true))+len(runs)+longestPath > h.budget() {
			return true
		}
	}
	return false
}

// raiseBudget spares the history the rest of the day.
func (h *history) raiseBudget() {
	h.with(func() { h.settings.RebootsPerDay = 100 })
	h.daemon.Set(h.settings)
}
