package install_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// identitySeeds is how many histories are tried by default.
const identitySeeds = 40

// Two clusters are renamed, swap their names, are backed up, reset by hand, installed and restored, while the state is
// backed up, restored and lost, and processes are killed. Odd seeds have a daemon, and even ones only commands.
// model_identity_judge_test.go has the oracle.
func TestModelI22WhatIsKnownOfAClusterFollowsIt(t *testing.T) {
	t.Parallel()
	install.PlaySeeds(t, identitySeeds, judged(), func(t *testing.T, seed uint64) map[string]int {
		t.Helper()
		h := newHistory(t, seed)
		defer h.report()
		defer h.kill()
		h.play()
		return h.counts
	})
}

// history is what happens to the clusters of a site.
type history struct {
	*site
	rng      *rand.Rand
	clusters []*trueCluster
	// stateBackup is the latest one, or nil.
	stateBackup []byte
	// files has the snapshots that were in the backups after the last act, by path.
	files map[string]snapshot

	// mu guards the following fields and the clusters, for the effects of a job.
	mu     sync.Mutex
	diary  []string
	counts map[string]int
	// afterEffect may be nil.
	afterEffect func(*trueCluster, install.EtcdEffect)
}

type act struct {
	weight int
	do     func(*history, *trueCluster)
}

// acts returns what may happen next.
func acts() []act {
	return []act{
		{3, (*history).rename},
		{3, (*history).swap},
		{3, (*history).backUpState},
		{3, (*history).restoreState},
		{1, (*history).loseState},
		{1, (*history).loseAllButBackups},
		{6, (*history).takeSnapshots},
		{1, (*history).awaitSchedule},
		{5, (*history).restore},
		{2, (*history).abandon},
		{2, (*history).reset},
		{6, (*history).install},
		{2, (*history).markForInstall},
		{3, (*history).suspend},
		{1, (*history).resume},
	}
}

func newHistory(t *testing.T, seed uint64) *history {
	t.Helper()
	h := &history{
		site: &site{t: t, dir: install.StateDir(t), serves: seed%2 == 1}, counts: map[string]int{},
		rng: rand.New(rand.NewPCG(seed, 22)), //nolint:gosec // only a test uses it
	}
	var err error
	h.key, err = age.GenerateX25519Identity()
	h.must(err)
	h.world = install.NewEtcdWorld(t.Context(), h.judgeEffect)
	for i, name := range []string{"prod", "green"} {
		c := &trueCluster{label: "AB"[i : i+1], name: name, size: []int{1, 1, 3}[h.rng.IntN(3)]}
		h.clusters = append(h.clusters, c)
		if h.addCluster(c.label, name, c.size, seed); h.oneIn(3) {
			h.note(c, "another tool has installed it")
			h.world.InstallByHand(c.label, time.Duration(1+h.rng.IntN(100))*time.Hour)
		}
	}
	h.commit()
	return h
}

func (h *history) oneIn(n int) bool { return h.rng.IntN(n) == 0 }

func (h *history) play() {
	for _, c := range h.clusters {
		if !h.oneIn(4) {
			h.runInstall(c, api.RunRequest{}, 0)
			h.judgeRetention()
		}
	}
	lots := make([]act, 0, len(acts()))
	for _, a := range acts() {
		lots = append(lots, slices.Repeat([]act{a}, a.weight)...)
	}
	c := h.clusters[0]
	for range 20 {
		if h.oneIn(4) { // most faults need several acts on one cluster
			c = h.other(c)
		}
		lots[h.rng.IntN(len(lots))].do(h, c)
		if h.judgeRetention(); h.t.Failed() {
			return
		}
	}
	h.judgeKnowledge("the end")
}

func (h *history) other(c *trueCluster) *trueCluster {
	return h.clusters[1-slices.Index(h.clusters, c)]
}

func (h *history) with(change func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change()
}

func (h *history) note(c *trueCluster, format string, args ...any) {
	h.with(func() { h.noteLocked(c, fmt.Sprintf(format, args...)) })
}

func (h *history) noteLocked(c *trueCluster, text string) {
	h.diary = append(h.diary, fmt.Sprintf("%s %s (%s, %d nodes): %s", time.Now().Format(time.TimeOnly), c.label, c.name, c.size, text))
}

func (h *history) report() {
	if h.t.Failed() || os.Getenv("MODEL_SEED") != "" {
		h.t.Logf("the history, with a daemon: %t\n%s", h.serves, strings.Join(h.diary, "\n"))
	}
}

func (h *history) move(c *trueCluster, name string) {
	h.must(os.Rename(h.path("nodes", c.name), h.path("nodes", name)))
	h.with(func() { c.name = name })
}

// renamed commits new names, which a daemon may only see when it starts again.
func (h *history) renamed(how string) {
	if h.oneIn(3) {
		h.kill()
	}
	if h.commit(); h.oneIn(2) {
		h.judgeKnowledge(how)
	}
}

func (h *history) rename(c *trueCluster) {
	free := slices.DeleteFunc([]string{"prod", "green", "old", "new"}, func(name string) bool { return name == c.name || name == h.other(c).name })
	name := free[h.rng.IntN(len(free))]
	h.note(c, "is renamed to %s", name)
	h.move(c, name)
	h.renamed(aRename)
}

func (h *history) swap(c *trueCluster) {
	h.note(c, "swaps names with the other cluster")
	name, otherName := c.name, h.other(c).name
	h.move(c, "between")
	h.move(h.other(c), name)
	h.move(c, otherName)
	h.renamed(aSwap)
}

func (h *history) backUpState(c *trueCluster) {
	h.command(daemon.Holds, func(context.Context, *daemon.Daemon) {
		h.note(c, "state backup")
		var content bytes.Buffer
		h.must(h.process.state.Backup(&content))
		h.stateBackup = content.Bytes()
		for _, c := range h.clusters {
			h.with(func() { c.inBackup = c.known })
		}
	})
}

func (h *history) restoreState(c *trueCluster) {
	if h.stateBackup == nil || h.oneIn(2) {
		h.backUpState(c)
	}
	h.kill()
	h.note(c, "state restore")
	h.must(os.RemoveAll(h.path("state.db")))
	h.must(store.Restore(h.t.Context(), bytes.NewReader(h.stateBackup), h.path("state.db"), store.Options{}))
	for _, c := range h.clusters {
		c.known, c.consent = c.inBackup, false
	}
	if h.oneIn(2) {
		h.judgeKnowledge(aStateRestore)
	}
}

func (h *history) loseState(c *trueCluster) {
	h.kill()
	h.note(c, "the state is lost")
	h.must(os.RemoveAll(h.path("state.db")))
	for _, c := range h.clusters {
		c.known, c.consent = knowledge{}, false
	}
}

// loseAllButBackups is a sequence that random acts would seldom have.
func (h *history) loseAllButBackups(c *trueCluster) {
	h.takeSnapshots(c)
	h.reset(c)
	if h.loseState(c); h.oneIn(2) {
		h.swap(c)
	}
	h.install(c)
}

func (h *history) takeSnapshots(c *trueCluster) {
	for range 1 + h.rng.IntN(keepSnapshots+1) {
		h.command(daemon.Plans, func(ctx context.Context, d *daemon.Daemon) {
			_, err := d.TakeSnapshot(ctx, c.name)
			h.note(c, "backup take: %v", err)
			h.judgeTake(c, err)
		})
		h.judgeRetention()
	}
}

func (h *history) awaitSchedule(c *trueCluster) {
	if !h.serves {
		return
	}
	h.command(daemon.Boots, func(context.Context, *daemon.Daemon) {
		h.note(c, "the daemon runs for a backup interval")
		h.judgeSchedule()
	})
}

// follow waits for the job that begin starts. If delay is not 0, it kills the process that long after one of the job's
// effects.
func (h *history) follow(c *trueCluster, d *daemon.Daemon, delay time.Duration, begin func() error) (killed bool) {
	ctx, cancel := context.WithCancel(h.t.Context())
	defer cancel()
	ignored := []install.EtcdEffect{install.ConfigApplied, ""}[h.rng.IntN(2)]
	h.with(func() {
		h.afterEffect = func(of *trueCluster, effect install.EtcdEffect) {
			if of == c && delay > 0 && effect != ignored {
				time.AfterFunc(delay+time.Microsecond, cancel) // at an instant at which nothing else happens
			}
		}
	})
	defer h.with(func() { h.afterEffect = nil })
	if err := begin(); err != nil {
		h.note(c, "refused: %v", err)
		return false
	}
	h.settle(ctx, d)
	jobs, err := d.Jobs(h.t.Context(), c.name)
	h.must(err)
	if killed = slices.ContainsFunc(jobs, func(j api.Job) bool { return j.Active }); killed {
		h.note(c, "kill -9")
		h.kill()
	}
	return killed
}

// killDelay returns 0, or a time in which the answer to an order is under way, or one in which its effect is.
func (h *history) killDelay(killsOfFour int) time.Duration {
	delay := []time.Duration{500 * time.Millisecond, time.Duration(1+h.rng.IntN(45)) * time.Second}[h.rng.IntN(2)]
	if h.rng.IntN(4) >= killsOfFour {
		return 0
	}
	return delay
}

func (h *history) restore(c *trueCluster) {
	delay, again := h.killDelay(3), h.rng.IntN(3)
	if len(h.snapshotsOf(c)) == 0 {
		h.takeSnapshots(c)
	}
	if !h.runRestore(c, delay) {
		return
	}
	time.Sleep(time.Minute) // the control planes come back
	if again == 0 {
		h.abandon(c)
	}
}

func (h *history) runRestore(c *trueCluster, delay time.Duration) (killed bool) {
	h.command(daemon.Works, func(ctx context.Context, d *daemon.Daemon) {
		request := api.RestoreRequest{Cluster: c.name, Identities: api.Identities(h.key.String()), AcceptDataLoss: true}
		plan, err := h.judgeRestorePlan(c, d, request, "a request")
		h.note(c, "cluster restore: %v %v", plan.Refusals, err)
		if request.Digest = plan.Digest; plan.Digest == "" {
			return
		}
		continues := c.known.restoring
		// A restore replaces the operator's suspension by its own.
		h.with(func() { c.known.suspension, c.consent = "", false })
		killed = h.follow(c, d, delay, func() error { _, err := d.StartRestore(ctx, request); return err })
		if !killed {
			h.judgeRestoreEnd(c, d, continues)
		}
	})
	return killed
}

func (h *history) abandon(c *trueCluster) {
	h.command(daemon.Works, func(ctx context.Context, d *daemon.Daemon) {
		_, err := d.AbandonRestore(ctx, c.name)
		h.note(c, "cluster restore --abandon: %v", err)
		h.judgeAbandon(c, err)
	})
}

func (h *history) reset(c *trueCluster) {
	wipeState := h.oneIn(2)
	h.note(c, "talosctl reset of all control planes, with STATE: %t", wipeState)
	h.world.ResetByHand(c.label, wipeState)
}

func (h *history) install(c *trueCluster) {
	request := api.RunRequest{AcceptDataLoss: h.oneIn(3)}
	if h.oneIn(6) {
		request.Reinstall = fmt.Sprintf("cp-[1-%d]", c.size)
	}
	h.runInstall(c, request, h.killDelay(1))
}

func (h *history) runInstall(c *trueCluster, request api.RunRequest, delay time.Duration) {
	h.command(daemon.Boots, func(ctx context.Context, d *daemon.Daemon) {
		h.note(c, "install, --reinstall %q, --accept-data-loss %t", request.Reinstall, request.AcceptDataLoss)
		request.Cluster, request.AllAtOnce = c.name, true
		answer, err := d.Plan(ctx, request)
		h.must(err)
		request.Digest = answer.Digest
		due := h.beginInstall(c, request)
		begin := func() error { _, err := d.Start(ctx, request); return err }
		if h.follow(c, d, delay, begin) {
			return
		}
		// A run that is resumed sends no config twice (I8), so it reports a node that was reset since. The next one installs it.
		if due && !h.world.HasQuorum(c.label) && slices.ContainsFunc(answer.Plan.Nodes, func(n api.PlanNode) bool { return n.Action == api.ActionResume }) {
			h.note(c, "the same install again")
			answer, err = d.Plan(ctx, request)
			h.must(err)
			request.Digest = answer.Digest
			h.follow(c, d, 0, begin)
		}
		h.judgeInstallEnd(c, answer.Plan, due)
	})
}

// markForInstall makes a daemon install a cluster by itself.
func (h *history) markForInstall(c *trueCluster) {
	if !h.serves {
		return
	}
	h.resume(c)
	h.note(c, "a commit sets install: false, and the next one true")
	h.beginAutomaticInstall(c)
	for _, install := range []bool{false, true} {
		h.setInstall(c.name, install)
		h.commit()
	}
}

func (h *history) suspend(c *trueCluster) {
	reason := fmt.Sprint("ticket ", h.rng.Uint32())
	h.command(daemon.Holds, func(ctx context.Context, d *daemon.Daemon) {
		h.note(c, "suspend for %s", reason)
		_, err := d.Suspend(ctx, c.name, reason)
		h.must(err)
		h.with(func() { c.known.suspension = reason })
	})
}

func (h *history) resume(c *trueCluster) {
	h.command(daemon.Holds, func(ctx context.Context, d *daemon.Daemon) {
		h.note(c, "resume")
		_, err := d.Resume(ctx, c.name)
		h.must(err)
		h.with(func() { c.known.suspension = "" })
		h.settle(ctx, d)
	})
}
