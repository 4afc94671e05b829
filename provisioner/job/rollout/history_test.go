package rollout_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// history is what happens to one cluster.
type history struct {
	*site
	random *rand.Rand
	// commits have what git has named for every node, the newest last.
	commits []inventory.Node
	// ordered has the nodes whose change was stored as ordered while git named it. Such a change may be finished.
	ordered map[string]bool
	changed time.Time // when a node was last changed
	removes bool      // somebody has asked for the removal
	diary   []store.Event
	will    will
	backup  []byte
	// The product keeps these in its state, so they are a part of the backup.
	savedRun     rollout.Run
	savedRecords map[string]rollout.Record
	// describe writes what git knows of a machine.
	describe func(*inventory.Node, *box)
}

// acts are what may happen next, each with its weight.
var acts = []struct {
	name   string
	weight int
	do     func(*history)
}{
	{"a commit", 4, (*history).commitAny},
	{"a revert", 2, func(h *history) { h.commit(h.commits[max(len(h.commits)-2, 0)]) }},
	{"a reboot", 2, func(h *history) { h.ask(api.UpgradeRequest{Reboot: true}) }},
	{"a removal", 1, (*history).remove},
	{"a hold", 2, func(h *history) { h.with(func() { h.anyBox().Held = "mei holds it" }) }},
	{"a release", 3, (*history).release},
	{"a fault", 1, func(h *history) { h.with(func() { h.anyBox().fault = faults[h.random.IntN(len(faults))] }) }},
	{"a broken hook", 1, (*history).breakHook},
	{"a kill", 3, func(h *history) {
		h.with(func() { h.killAt, h.killBefore = h.calls+1+h.random.IntN(300), h.random.IntN(2) == 0 })
	}},
	{"a repair", 5, (*history).attend},
	{"an unrelated commit", 2, func(h *history) { h.commit(h.newest()) }},
	{"another policy", 3, (*history).changePolicy},
	{"a rename of a node", 1, (*history).renameNode},
	{"a rename of the cluster", 1, (*history).renameCluster},
	{"a stop", 2, (*history).stop},
	{"an abandon", 1, (*history).abandon},
	{"a downgrade", 1, (*history).downgrade},
	{"a suspend", 1, (*history).suspend},
	{"a resume", 4, (*history).resume},
	{"a backup or a restore", 1, (*history).backUpOrRestore},
	{"a continue without a node", 1, (*history).continueWithout},
	{"a failing check", 1, (*history).failCheck},
	{"a dead node", 1, (*history).loseNode},
	{"a recovery", 4, (*history).endTroubles},
}

// TestI17TheDaemonTakesAClusterToGitOrSaysWhyNot (I8, I13, I17) mixes every kind of rollout with commits, reverts, holds,
// faults and kills. The daemon and the loop are the real ones. The model stands for package cluster: it reads the target
// from the request and compares it with the daemon's newest inventory. The removal is the real one.
func TestI17TheDaemonTakesAClusterToGitOrSaysWhyNot(t *testing.T) {
	t.Parallel()
	for _, seed := range historySeeds() {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { newHistory(t, rand.New(rand.NewPCG(seed, 10))).live() }) //nolint:gosec // a test is to be repeatable
		})
	}
}

// historySeeds returns a few seeds, or as many as MODEL_SEEDS says, or the one in MODEL_SEED.
func historySeeds() []uint64 {
	if seed, err := strconv.ParseUint(os.Getenv("MODEL_SEED"), 10, 32); err == nil {
		return []uint64{seed}
	}
	count, err := strconv.ParseUint(os.Getenv("MODEL_SEEDS"), 10, 32)
	if err != nil {
		return []uint64{
			0, 1, 2, 3, 4, 5,
			198,  // a worker that was left cordoned shares its chassis
			220,  // an interrupted upgrade is reverted while a check fails
			390,  // a worker dies while the first probes run
			619,  // a control plane is released after its rollout was confirmed without it
			716,  // a downgrade stops above the version in git
			795,  // a working control plane is to be repaired while another is dead
			1330, // a broken node is a version ahead of the others
			1486, // a cordoned node is renamed
			1694, // the config of a failed node changes, and its upgrade is given up
			1760, // git and a person exclude different nodes
		}
	}
	seeds := make([]uint64, 0, count)
	for seed := range count {
		seeds = append(seeds, seed)
	}
	return seeds
}

func newHistory(t *testing.T, random *rand.Rand) *history {
	w, o := randomWorld(t, random)
	if o.Windows != nil { // shorter waits, because the daemon looks for work every two seconds
		o.Windows = windows(t, `[{cron: "0 * * * *", duration: 40m}]`)
		w.windows = o.Windows
	}
	if random.IntN(6) == 0 {
		maps.DeleteFunc(w.boxes, func(name string, b *box) bool { return b.role == rollout.ControlPlane && name != "cp-1" })
		o.Canary = nil
	}
	return historyOf(w, o, random)
}

func historyOf(w *world, o rollout.Options, random *rand.Rand) *history {
	o.Timeouts.Poll = 15 * time.Second
	w.withHabits(&o)
	h := &history{site: &site{world: w, o: o}, random: random, ordered: map[string]bool{}, will: newWill()}
	h.describe = descriptions[random.IntN(len(descriptions))]
	h.settings = daemon.Settings{AutoUpgrade: true, AutoConfigure: true, RebootsPerDay: []int{0, 0, 1, 2, 3}[random.IntN(5)]}
	w.onReboot = h.judgeReboot
	h.openState(nil)
	w.t.Cleanup(h.closeState)
	w.onCall, w.onRecord, h.onRun, h.beforeStart = h.judgeCall, h.noteRecord, h.noteJob, func() {}
	first := inventory.Node{Upgrade: &maintenance.Policy{Windows: o.Windows, BMCRescue: o.BMCRescue, SingleNode: len(w.controlPlanes()) == 1}}
	for _, d := range declared {
		*d.field(&first) = d.runs(w.boxes["cp-1"])[0]
	}
	h.commit(first)
	return h
}

func (h *history) live() {
	ctx, stop := context.WithCancel(h.t.Context())
	troubled, calm := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer h.report()
	defer running.Wait()
	defer stop()
	running.Go(func() { h.serve(ctx) })
	if random := rand.New(rand.NewPCG(h.random.Uint64(), 9)); h.random.IntN(3) == 0 && len(h.controlPlanes()) > 1 { //nolint:gosec // a test is to be repeatable
		running.Go(func() { h.disturb(troubled, random) })
	}
	sceneAt := h.random.IntN(2) * h.random.IntN(30)
	for i := range 34 {
		if h.pause(time.Duration(1+h.random.IntN(600)) * time.Second); i == sceneAt {
			h.playScene()
		}
		h.act()
	}

	h.note("the faults end")
	calm()
	h.with(func() {
		h.killAt = 0
		clear(h.habits.broken)
	})
	h.endTroubles()
	h.repairAll()
	h.settle()
	h.judgeReasons()

	h.note("people do what they are told")
	h.release()
	h.raiseBudget()
	newest := h.commits[0]
	for _, d := range declared {
		*d.field(&newest) = d.values[len(d.values)-1]
	}
	h.commit(newest)
	h.pause(time.Second)
	for range 5 {
		h.repairAll()
		h.resume()
		h.uncordonExcluded()
		h.discardUnbooted()
		h.attend()
		if h.settle(); len(h.differences()) == 0 && !h.unfinished() && !h.isLeaving() {
			break
		}
	}
	h.judgeEnd()
}

// pause returns when the daemon waits too. So nothing happens between the last look of a guard and its call, which no
// guard could notice, and the history may read the world without its mutex.
func (h *history) pause(d time.Duration) {
	h.with(func() {}) // orders those reads before the next writes of the daemon
	time.Sleep(d)
	synctest.Wait()
}

// settle waits until no node has changed for longer than any pause, timeout and closed window together.
func (h *history) settle() {
	const quiet, limit = 70 * time.Minute, 48 * time.Hour
	began := time.Now()
	for h.pause(quiet); time.Since(h.changed) < quiet; h.pause(quiet - time.Since(h.changed)) {
		if time.Since(began) > limit {
			h.t.Fatal("the daemon never stops changing nodes")
		}
	}
}

func (h *history) act() {
	lots := make([]int, 0, len(acts))
	for i, a := range acts {
		lots = append(lots, slices.Repeat([]int{i}, a.weight)...)
	}
	a := acts[lots[h.random.IntN(len(lots))]]
	h.note(a.name)
	a.do(h)
}

func (h *history) note(what string) {
	h.diary = append(h.diary, store.Event{Time: time.Now(), State: "***", Message: what})
}

func (h *history) anyBox() *box {
	names := slices.Sorted(maps.Keys(h.boxes))
	return h.boxes[names[h.random.IntN(len(names))]]
}

func (h *history) newest() inventory.Node { return h.commits[len(h.commits)-1] }

func (h *history) commitAny() {
	next, d := h.newest(), declared[h.random.IntN(len(declared))]
	*d.field(&next) = d.values[h.random.IntN(len(d.values))]
	h.commit(next)
}

func (h *history) commit(n inventory.Node) {
	h.commits = append(h.commits, n)
	g := source.Generation{ID: fmt.Sprint(len(h.commits)), Tree: &inventory.Tree{}}
	h.with(func() {
		for _, name := range slices.Sorted(maps.Keys(h.boxes)) {
			n.Cluster, n.Name = h.o.Cluster, name
			h.describe(&n, h.boxes[name])
			g.Tree.Nodes = append(g.Tree.Nodes, n)
		}
		h.git, h.windows = g, n.Upgrade.Windows
		h.noteCommit()
	})
	for _, d := range declared {
		h.note("git names " + d.software.String() + " " + d.in(g.Tree))
	}
	if h.daemon != nil && !h.betweenPolls {
		h.daemon.Apply(g)
	}
}

func (h *history) release() {
	h.with(func() {
		for _, b := range h.boxes {
			b.Held = ""
		}
	})
}

func (h *history) breakHook() {
	half := []string{"before", "after"}[h.random.IntN(2)]
	h.with(func() { h.habits.broken[half+" noout "+h.anyBox().Name] = 1 + h.random.IntN(3) })
}

func (h *history) remove() {
	h.removes = true
	if _, err := h.daemon.StartRemoval(h.t.Context(), api.RemovalRequest{Cluster: h.o.Cluster, Node: "w-1"}); err != nil {
		h.note("refused: " + err.Error())
	}
}

func (h *history) isLeaving() bool {
	return h.removes && h.boxes["w-1"] != nil || h.removal.ID != ""
}

// attend repairs the nodes that have failed, and continues what has stopped.
func (h *history) attend() {
	for name, r := range h.records {
		if b := h.boxes[name]; b != nil && r.State == lifecycle.Failed {
			h.repair(b)
		}
	}
	switch {
	case h.unfinished() && slices.ContainsFunc(h.o.Canary, func(name string) bool { return slices.Contains(h.run.Excluded, name) }):
		// The remedy of the plan is another canary.
		if b := h.boxWith(func(b *box) bool { return !slices.Contains(h.run.Excluded, b.Name) }); b != nil {
			h.ask(api.UpgradeRequest{Continue: true, Canary: b.Name})
		}
	case h.unfinished():
		h.ask(api.UpgradeRequest{Continue: true})
	case h.isLeaving():
		h.remove()
	}
}

func (h *history) repairAll() {
	for _, b := range h.boxes {
		h.repair(b)
	}
}
