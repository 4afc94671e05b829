package rollout_test

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
)

// scenes are sequences of acts that depend on the state of a rollout, so that chance would hardly produce them. Each history
// has one. They expect nothing: the oracle judges them like any other acts.
var scenes = []struct {
	name string
	play func(*history)
}{
	{"a bad version is taken back", (*history).takeBack},
	{"a node dies while a turn is interrupted", func(h *history) { h.interruptTurn(h.loseAnother) }},
	{"git excludes a node whose turn is interrupted", func(h *history) { h.interruptTurn(h.excludeByGit) }},
	{"a permission is revoked", (*history).revoke},
	{"an input keeps changing", (*history).flap},
	{"another key is committed while a config is stopped", (*history).commitBesideStop},
	{"a failed version is reverted", (*history).revertFailure},
}

func (h *history) playScene() {
	s := scenes[h.random.IntN(len(scenes))]
	h.note(s.name)
	h.endTroubles()
	h.repairAll()
	h.release()
	h.abandon()
	h.resume()
	s.play(h)
}

// await reports whether something happens within an hour.
func (h *history) await(happened func() bool) bool {
	for began := time.Now(); !happened(); h.pause(20 * time.Second) {
		if time.Since(began) > time.Hour {
			return false
		}
	}
	return true
}

// boxWith returns the first box that passes a test, or nil.
func (h *history) boxWith(test func(*box) bool) *box {
	for _, name := range slices.Sorted(maps.Keys(h.boxes)) {
		if test(h.boxes[name]) {
			return h.boxes[name]
		}
	}
	return nil
}

// commitNewerTalos returns the version that it commits.
func (h *history) commitNewerTalos() string {
	next, values := h.newest(), declared[0].values
	if next.TalosVersion = values[1]; h.boxWith(func(b *box) bool { return version(h.t, b.version).Compare(version(h.t, values[1])) >= 0 }) != nil {
		next.TalosVersion = values[2]
	}
	h.commit(next)
	return next.TalosVersion
}

// takeBack downgrades after the first node, or after the last one. Git still names the bad version.
func (h *history) takeBack() {
	bad := h.commitNewerTalos()
	h.await(func() bool { return h.boxWith(func(b *box) bool { return b.version == bad && !b.k.Ours }) != nil })
	if h.random.IntN(2) == 0 {
		h.await(h.isIdle)
	}
	h.abandon()
	h.await(func() bool { return h.boxWith(func(b *box) bool { return !b.up() }) == nil })
	h.ask(api.UpgradeRequest{To: declared[0].values[slices.Index(declared[0].values, bad)-1], Downgrade: true})
	h.pause(time.Second)
	h.await(h.isIdle)
}

// interruptTurn lets a drain fail, or kills the daemon at some call of a turn. Then the rollout continues.
func (h *history) interruptTurn(meanwhile func(cordoned *box)) {
	victim, killed, later := h.anyBox(), h.random.IntN(3) > 0, h.random.IntN(2)*h.random.IntN(120)
	h.with(func() {
		if !killed {
			victim.fault = drainStuck
			return
		}
		h.onCall = func(call, where string) {
			if h.judgeCall(call, where); call == "Drain" && where == victim.k.Name {
				h.killAt, h.onCall = h.calls+1+later, h.judgeCall
			}
		}
	})
	h.commitNewerTalos()
	if !h.await(func() bool { return victim.k.Ours && (h.dead || !h.will.active) }) {
		return
	}
	if meanwhile(victim); !killed {
		h.attend()
	}
	h.pause(15 * time.Minute)
}

func (h *history) loseAnother(cordoned *box) {
	if b := h.boxWith(func(b *box) bool { return b != cordoned && b.role == rollout.Worker }); b != nil {
		h.lose(b)
	}
}

func (h *history) excludeByGit(cordoned *box) {
	h.commitPolicy(func(p *maintenance.Policy) { p.Exclude = cordoned.Name })
}

// revoke takes both permissions away while a node is down, which may hang.
func (h *history) revoke() {
	if len(h.controlPlanes()) > 1 {
		h.with(func() { h.anyBox().fault = hangs })
	}
	h.commitPolicy(func(p *maintenance.Policy) { p.BMCRescue = true })
	h.commitNewerTalos()
	h.await(func() bool {
		return h.boxWith(func(b *box) bool { return b.k.Ours && (b.away || len(h.controlPlanes()) == 1) }) != nil
	})
	h.commitPolicy(func(p *maintenance.Policy) { p.BMCRescue, p.SingleNode = false, false })
	h.pause(25 * time.Minute)
}

// flap commits configs that need a reboot, with a rename or a restart between them.
func (h *history) flap() {
	for _, config := range []string{"b/b", "b/", "b/b"} {
		next := h.newest()
		next.MachineConfig = config
		h.commit(next)
		h.pause(time.Minute)
		h.await(h.isIdle)
		[]func(){h.renameCluster, h.renameNode, func() { h.with(func() { h.killAt = h.calls + 1 }) }}[h.random.IntN(3)]()
	}
}

// continueWithout is a person who gives up a node in the middle of its turn.
func (h *history) continueWithout() {
	if b := h.boxWith(func(b *box) bool { return b.k.Ours }); b != nil && h.unfinished() && !h.will.active {
		h.ask(api.UpgradeRequest{Continue: true, Exclude: b.Name})
	}
}

// uncordonExcluded follows the remedy for a control plane that a rollout has left out.
func (h *history) uncordonExcluded() {
	h.with(func() {
		for _, b := range h.controlPlanes() {
			if h.unfinished() && slices.Contains(h.run.Excluded, b.Name) {
				b.uncordon()
			}
		}
	})
}

// commitBesideStop stops a config change at its first node, and then commits a change of the other key.
func (h *history) commitBesideStop() {
	commit := func(change func(*modelConfig)) {
		next := h.newest()
		config := configsOf(nil, next.MachineConfig).wanted
		change(&config)
		next.MachineConfig = config.String()
		h.commit(next)
	}
	h.await(func() bool { return h.isIdle() && len(h.differences()) == 0 })
	commit(func(c *modelConfig) { c.live += "x" })
	if !h.await(func() bool { return h.unfinished() && h.run.Software == rollout.SoftwareConfig }) {
		return
	}
	if h.stop(); h.random.IntN(2) == 0 {
		h.abandon()
	}
	commit(func(c *modelConfig) { c.late += "x" })
	h.pause(30 * time.Minute)
}

// revertFailure lets a node fail with a new version, and then commits the former one.
func (h *history) revertFailure() {
	former := h.newest()
	h.with(func() { h.anyBox().fault = []fault{rollsBack, staysUnready, drainStuck}[h.random.IntN(3)] })
	h.commitNewerTalos()
	h.await(func() bool { return h.unfinished() && !h.will.active })
	h.commit(former)
	h.pause(time.Hour)
}

// discardUnbooted follows the remedy for an installation that blocks a rollout: `talosctl rollback`.
func (h *history) discardUnbooted() {
	for _, e := range h.told() {
		h.with(func() {
			for _, b := range h.boxes {
				if !h.will.active && b.staged != "" && strings.Contains(e.Message+e.Error, "talosctl rollback --endpoints "+b.Host+" ") {
					b.staged, b.stagedS, b.installs = "", "", 0
					b.boot++
				}
			}
		})
	}
	h.pause(2 * time.Minute)
}
