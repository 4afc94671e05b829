package rollout_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// This file has what people approve, stop and change in a history.

// tagOf tells the requests of people apart, also when a daemon repeats one from its state. The model ignores this field.
func tagOf(r api.UpgradeRequest) string { return r.VerifyTimeout }

// ask is a person who confirms any plan that a command would offer. The daemon may refuse, or be dead.
func (h *history) ask(r api.UpgradeRequest) {
	r.Cluster, r.Stops, r.VerifyTimeout = h.o.Cluster, true, fmt.Sprint(len(h.will.orders)+1, "h")
	if shown := h.will.shown[h.run.ID]; r.Continue && shown != nil { // it is the same command again
		r.Downgrade = shown.downgrade
	}
	answer, err := h.daemon.PlanUpgrade(h.t.Context(), r)
	if r.Digest = answer.Digest; err == nil && r.Continue == h.unfinished() {
		h.with(func() { h.noteOrder(r, answer) })
		_, err = h.daemon.StartUpgrade(h.t.Context(), r)
	}
	h.succeeds(err)
}

// noteOrder keeps a plan as it was shown.
func (h *history) noteOrder(r api.UpgradeRequest, answer api.UpgradePlanAnswer) {
	var plan rollout.Plan
	raw, err := json.Marshal(answer.Plan)
	if err = errors.Join(err, json.Unmarshal(raw, &plan)); err != nil {
		h.t.Error(err)
	}
	o := &order{plan: shownPlan{software: plan.Software, target: plan.Target, downgrade: r.Downgrade}}
	for _, n := range plan.Nodes {
		if n.Action == rollout.ActionUpgrade || n.Action == rollout.ActionResume {
			o.plan.boxes = append(o.plan.boxes, h.boxes[n.Node])
		}
	}
	if r.Downgrade {
		h.noteDowngrade(o)
	}
	h.will.orders[tagOf(r)] = o
}

func (h *history) noteDowngrade(o *order) {
	o.downgrade = h.stopOf("a downgrade", &job{named: declared[0].in(h.git.Tree)})
	o.downgrade.pending = true
	if o.plan.target.String() != declared[0].in(h.git.Tree) { // a downgrade to the version in git overrules nothing
		h.noteStop(o.downgrade)
	}
}

func (h *history) succeeds(err error) bool {
	if err != nil {
		h.note("refused: " + err.Error())
	}
	return err == nil
}

func (h *history) downgrade() {
	h.ask(api.UpgradeRequest{To: declared[0].values[h.random.IntN(2)], Downgrade: true})
}

// unfinishedJob returns the job that a stop is about, or nil.
func (h *history) unfinishedJob() *job {
	if h.unfinished() {
		return h.will.job
	}
	return nil
}

// stop does what the command does. It counts even if nothing runs.
func (h *history) stop() {
	if h.dead {
		return
	}
	s := h.stopOf("a stop", h.unfinishedJob())
	h.will.mayBeSuspended = true
	err := h.daemon.Stop(h.t.Context(), h.o.Cluster)
	removal := err == nil && h.locked == ""
	if errors.Is(err, api.ErrNotFound) {
		removal, err = false, h.daemon.StopUpgrade(h.t.Context(), h.o.Cluster)
	}
	h.with(func() {
		if !h.dead && (errors.Is(err, api.ErrNotFound) || h.succeeds(err)) {
			if h.noteStop(s); !removal {
				h.voidOrders(s.cause)
			}
		}
	})
}

// abandon ends the unfinished rollout. The person then uncordons its nodes, as the command says.
func (h *history) abandon() {
	if h.dead || !h.unfinished() {
		return
	}
	if h.will.active {
		h.stop()
	}
	s := h.stopOf("an abandon", h.unfinishedJob())
	h.will.mayBeSuspended = true
	_, err := h.daemon.AbandonUpgrade(h.t.Context(), h.o.Cluster)
	h.with(func() {
		if h.succeeds(err) {
			h.noteStop(s)
			h.voidOrders(s.cause)
		}
		for _, b := range h.boxes {
			if !h.unfinished() {
				b.uncordon()
				b.installs = 0 // also under a cordon of somebody else
			}
		}
	})
}

// uncordon is a person who ends a cordon of ours.
func (b *box) uncordon() {
	if b.k.Ours {
		b.k.Ours, b.k.Unschedulable, b.leftCordoned = false, false, false
		b.installs = 0 // the next rollout has to drain it, whatever is on its disk
	}
}

// uncordonLeft uncordons the nodes that a person has given up, when the rollout has ended without them.
func (h *history) uncordonLeft() {
	for _, b := range h.boxes {
		if !h.unfinished() && b.leftCordoned {
			b.uncordon()
		}
	}
}

func (h *history) suspend() {
	if h.dead {
		return
	}
	if _, err := h.daemon.Suspend(h.t.Context(), h.o.Cluster, "mei looks at it"); h.succeeds(err) {
		h.with(func() { h.noteStop(&stop{cause: "a suspend", at: time.Now()}) })
	}
}

// resume ends the stops before the call, because the daemon may go on at once.
func (h *history) resume() {
	if !h.dead {
		h.with(func() { h.will.stops, h.will.mayBeSuspended = nil, false })
		_, err := h.daemon.Resume(h.t.Context(), h.o.Cluster)
		h.succeeds(err)
	}
}

// changePolicy commits another window, exclusion or permission.
func (h *history) changePolicy() {
	h.commitPolicy(h.anyPolicy)
}

func (h *history) commitPolicy(change func(*maintenance.Policy)) {
	next := h.newest()
	next.Upgrade = new(*next.Upgrade)
	change(next.Upgrade)
	h.commit(next)
}

func (h *history) anyPolicy(policy *maintenance.Policy) {
	switch h.random.IntN(5) {
	case 0:
		policy.Windows = windows(h.t, `[{cron: "0 0 1 7 *", duration: 1h}]`)
	case 1, 2:
		policy.Exclude = h.anyBox().Name
	case 3:
		policy.BMCRescue = !policy.BMCRescue
	case 4:
		policy.SingleNode = !policy.SingleNode
	}
}

// isIdle reports whether the model's store has no work, which it keeps outside of the state and under no cluster's name.
func (h *history) isIdle() bool {
	return !h.dead && !h.unfinished() && !h.will.active && !h.isLeaving() && h.locked == ""
}

func (h *history) renameNode() {
	b := h.anyBox()
	if !h.isIdle() || b.role == rollout.ControlPlane || b.Name == "w-1" {
		return
	}
	h.with(func() {
		delete(h.boxes, b.Name)
		delete(h.will.since, objection{isExcluded, b.Name})
		if h.rack != nil {
			h.rack.nodes[slices.IndexFunc(h.rack.nodes, func(n inventory.Node) bool { return n.Name == b.Name })].Name += "x"
		}
		h.will.failedChange[b.Name+"x"] = h.will.failedChange[b.Name]
		b.Name += "x"
		h.boxes[b.Name], b.k.Name = b, "k-"+b.Name
	})
	h.commit(h.newest())
}

func (h *history) renameCluster() {
	if h.isIdle() {
		h.with(func() { h.o.Cluster += "x" })
		h.commit(h.newest())
	}
}

// backUpOrRestore makes a backup, or ends the daemon and lets the next one start from the backup.
func (h *history) backUpOrRestore() {
	switch {
	case !h.isIdle():
	case h.backup == nil:
		var content bytes.Buffer
		if h.succeeds(h.daemon.Backup(h.t.Context(), &content)) {
			h.backup, h.will.savedReboots = content.Bytes(), slices.Clone(h.will.reboots)
			h.savedRun = h.run
			h.savedRecords = maps.Clone(h.records)
		}
	default:
		h.note("it is a restore")
		h.with(func() {
			h.dead, h.beforeStart = true, h.restore
			h.cancel()
		})
	}
}

func (h *history) restore() {
	h.closeState()
	h.openState(h.backup)
	h.run = h.savedRun
	h.records = maps.Clone(h.savedRecords)
	h.beforeStart, h.will.stops, h.will.reboots = func() {}, nil, slices.Clone(h.will.savedReboots)
	h.noteStop(&stop{cause: "a restore", at: time.Now()})
	h.voidOrders("a restore")
}

func (h *history) openState(backup []byte) {
	path := filepath.Join(h.t.TempDir(), "state.db")
	var err error
	if backup != nil {
		err = store.Restore(h.t.Context(), bytes.NewReader(backup), path, store.Options{})
	}
	if err == nil {
		h.state, err = store.Open(path)
	}
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *history) closeState() {
	if err := h.state.Close(); err != nil {
		h.t.Error(err)
	}
}

func (h *history) failCheck() {
	h.with(func() {
		h.habits.sick = func([]string) bool { return true }
		h.object(objection{what: checkFails}, true)
	})
}

// loseNode lets a node die that does not have its turn.
func (h *history) loseNode() {
	h.lose(h.anyBox())
}

func (h *history) lose(b *box) {
	h.with(func() {
		if b.up() && !b.k.Ours && slices.Contains([]lifecycle.State{"", lifecycle.Upgraded}, h.records[b.Name].State) {
			b.away, h.will.died[b] = true, b.boot
			h.will.since[objection{isDead, b.Name}] = time.Now()
		}
	})
}

// endTroubles ends the failing check, brings the dead nodes back, and commits the first policy.
func (h *history) endTroubles() {
	h.with(func() {
		h.habits.sick = nil
		h.object(objection{what: checkFails}, false)
		for b := range h.will.died {
			b.away = false
			h.object(objection{isDead, b.Name}, false)
		}
		clear(h.will.died)
	})
	if next := h.newest(); next.Upgrade != h.commits[0].Upgrade {
		next.Upgrade = h.commits[0].Upgrade
		h.commit(next)
	}
}
