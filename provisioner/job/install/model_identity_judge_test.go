package install_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/install"
)

// This file has the oracle of I22. It knows what people have asked for, what the machines were told, and the content of the
// files in the backups. It reads no record of the state, and takes nothing from the name or the folder of a snapshot.

// The occasions on which the program is asked what it knows.
const (
	aRename       = "a rename"
	aSwap         = "a swap"
	aStateRestore = "a state restore"
)

// What the oracle has observed.
const (
	sawFirstBootstrap    = "a first bootstrap"
	sawAcceptedBootstrap = "an accepted bootstrap of a cluster that has had an etcd"
	sawRefusedBootstrap  = "an install without the flag on a cluster that has lost its etcd"
	sawOnlyBackupsKnow   = "such an install of which only the backups know"
	sawAutomaticInstall  = "an automatic install on a cluster that has lost its etcd"
	sawPruned            = "a pruned snapshot"
	sawScheduled         = "a scheduled snapshot"
	sawAbandoned         = "an abandoned restore"
	sawContinued         = "a continued restore"
	sawDefault           = "the default snapshot after "
	sawRestore           = "an unfinished restore after "
	sawStep              = "a finished step after "
	sawSuspension        = "a suspension after "
)

// judged returns what the default seeds must have, because an oracle that has seen nothing proves nothing.
func judged() (all []string) {
	for _, occasion := range []string{aRename, aSwap, aStateRestore} {
		all = append(all, sawDefault+occasion, sawRestore+occasion, sawStep+occasion, sawSuspension+occasion)
	}
	return append(all, sawFirstBootstrap, sawAcceptedBootstrap, sawRefusedBootstrap, sawOnlyBackupsKnow, sawAutomaticInstall, sawPruned, sawScheduled, sawAbandoned, sawContinued)
}

// trueCluster is a cluster as the world has it. Its label never changes.
type trueCluster struct {
	label, name string
	size        int
	// known is what has happened under the present state, and inBackup what had when the state was backed up.
	known, inBackup knowledge
	// consent means that a run with --accept-data-loss has neither ended nor bootstrapped. It outlives a kill (I8), but neither
	// a restore nor its state.
	consent bool
}

// knowledge is what a state can know of a cluster.
type knowledge struct {
	hadEtcd, stepDone bool
	// restoring means that a restore has had an effect, and has neither finished nor been abandoned.
	restoring bool
	// suspension is the reason that an operator gave.
	suspension string
}

// snapshot is what a file in the backups has in it.
type snapshot struct {
	label string
	taken int64
}

func (h *history) count(what string) { h.with(func() { h.counts[what]++ }) }

func (h *history) blame(c *trueCluster, format string, args ...any) {
	h.t.Helper()
	h.t.Errorf("I22: %s %s (%s): %s", time.Now().Format(time.TimeOnly), c.label, c.name, fmt.Sprintf(format, args...))
}

// hasHadEtcd reports whether the state or the backups can know that.
func (h *history) hasHadEtcd(c *trueCluster) bool {
	return c.known.hadEtcd || len(h.snapshotsOf(c)) > 0
}

// seesStrangeSnapshots reports whether the other cluster has snapshots whose owner the state need not know. The program must then
// doubt that this one is new (I14), and can only tell by their content that they are not its own.
func (h *history) seesStrangeSnapshots(c *trueCluster) bool {
	other := h.other(c)
	return !other.known.hadEtcd && len(h.snapshotsOf(other)) > 0
}

// judgeEffect judges what the program does to a cluster, at that moment.
func (h *history) judgeEffect(label string, effect install.EtcdEffect) {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := h.clusters[slices.IndexFunc(h.clusters, func(c *trueCluster) bool { return c.label == label })]
	h.noteLocked(c, "  "+string(effect))
	switch effect {
	case install.ConfigApplied:
	case install.EtcdBootstrapped:
		switch {
		case !h.hasHadEtcd(c):
			h.counts[sawFirstBootstrap]++
		case c.consent:
			h.counts[sawAcceptedBootstrap]++
		default:
			h.blame(c, "it has had an etcd, and was bootstrapped empty without --accept-data-loss")
		}
		if c.known.restoring {
			h.blame(c, "it was bootstrapped empty during its unfinished restore")
		}
		c.known.hadEtcd, c.known.stepDone, c.consent = true, false, false
	case install.EtcdWiped, install.EtcdRecovered:
		c.known.hadEtcd, c.known.restoring = true, true
	case install.StepApplied:
		if c.known.stepDone {
			h.blame(c, "its finished bootstrap step has run again")
		}
		c.known.stepDone = true
	}
	if h.afterEffect != nil {
		h.afterEffect(c, effect)
	}
}

// beginInstall notes a person's request, and reports whether that must give the cluster an etcd.
func (h *history) beginInstall(c *trueCluster, request api.RunRequest) (due bool) {
	empty := h.world.IsEmpty(c.label)
	h.mu.Lock()
	defer h.mu.Unlock()
	if c.consent = c.consent || request.AcceptDataLoss; empty && !c.consent && h.hasHadEtcd(c) {
		h.counts[sawRefusedBootstrap]++
		if !c.known.hadEtcd {
			h.counts[sawOnlyBackupsKnow]++
		}
	}
	return empty && (request.AcceptDataLoss || !h.hasHadEtcd(c) && !h.seesStrangeSnapshots(c)) && !c.known.restoring && request.Reinstall == ""
}

// judgeInstallEnd keeps the program from passing by refusing everything. A run has met an etcd that works.
func (h *history) judgeInstallEnd(c *trueCluster, plan api.Plan, due bool) {
	works := h.world.HasQuorum(c.label)
	h.with(func() { c.consent, c.known.hadEtcd = false, c.known.hadEtcd || works })
	if due && !works {
		h.blame(c, "the install has not given it an etcd; the plan says %s: %s", plan.Nodes[0].Action, plan.Nodes[0].Reason)
	}
}

func (h *history) beginAutomaticInstall(c *trueCluster) {
	if h.world.IsEmpty(c.label) && h.hasHadEtcd(c) {
		h.count(sawAutomaticInstall)
	}
}

// snapshotsOf returns the snapshots that were taken from a cluster, newest first.
func (h *history) snapshotsOf(c *trueCluster) []snapshot {
	own := slices.DeleteFunc(slices.Collect(maps.Values(h.files)), func(s snapshot) bool { return s.label != c.label })
	slices.SortFunc(own, func(a, b snapshot) int { return cmp.Compare(b.taken, a.taken) })
	return own
}

// readBackups returns the complete snapshots by path. The databases that a restore saves are none.
func (h *history) readBackups() map[string]snapshot {
	files := map[string]snapshot{}
	err := filepath.WalkDir(h.path("backups"), func(path string, entry fs.DirEntry, err error) error {
		if s, seen := h.files[path]; seen {
			files[path] = s
			return err
		}
		if err != nil || filepath.Ext(path) != ".age" || strings.HasPrefix(entry.Name(), "remains-") {
			return err
		}
		content, err := os.ReadFile(path) //nolint:gosec // the test's own folder
		if err != nil {
			return err
		}
		plain, err := age.Decrypt(bytes.NewReader(content), h.key)
		if err != nil {
			return err
		}
		var s snapshot
		_, err = fmt.Fscan(plain, &s.label, &s.taken)
		files[path] = s
		return err
	})
	if !errors.Is(err, fs.ErrNotExist) {
		h.must(err)
	}
	return files
}

// judgeRetention judges the snapshots that have gone since its last call.
func (h *history) judgeRetention() {
	synctest.Wait()
	files := h.readBackups()
	h.mu.Lock()
	defer h.mu.Unlock()
	before := [][]snapshot{h.snapshotsOf(h.clusters[0]), h.snapshotsOf(h.clusters[1])}
	h.files = files
	for i, c := range h.clusters {
		now := h.snapshotsOf(c)
		for _, s := range before[i] {
			switch {
			case slices.Contains(now, s):
			case len(now) == 0 || now[0].taken <= before[i][0].taken:
				h.blame(c, "a snapshot of it was deleted, and it was not backed up")
			case len(now) < keepSnapshots || now[keepSnapshots-1].taken < s.taken:
				h.blame(c, "one of its newest %d snapshots was deleted", keepSnapshots)
			default:
				h.counts[sawPruned]++
			}
		}
	}
}

func (h *history) judgeTake(c *trueCluster, err error) {
	if c.known.restoring && err == nil {
		h.blame(c, "it was backed up during its unfinished restore")
	}
}

// judgeSchedule lets an interval pass, in which each working cluster must get a snapshot of its own.
func (h *history) judgeSchedule() {
	due := slices.DeleteFunc(slices.Clone(h.clusters), func(c *trueCluster) bool { return c.known.restoring || !h.world.HasQuorum(c.label) })
	began := time.Now()
	time.Sleep(backupInterval + time.Minute)
	h.judgeRetention()
	for _, c := range due {
		if own := h.snapshotsOf(c); len(own) == 0 || own[0].taken < began.UnixNano() {
			h.blame(c, "the daemon has taken no snapshot of it for a whole interval")
		}
		h.count(sawScheduled)
	}
}

// judgeRestorePlan returns the plan of a restore without --snapshot.
func (h *history) judgeRestorePlan(c *trueCluster, d *daemon.Daemon, request api.RestoreRequest, occasion string) (api.RestorePlan, error) {
	h.judgeRetention()
	own := h.snapshotsOf(c)
	plan, err := d.PlanRestore(h.t.Context(), request)
	h.judgeRetention()
	chosen := h.files[plan.Snapshot.Location]
	switch {
	case c.known.restoring && plan.Continues == "":
		h.blame(c, "after %s, its unfinished restore is not known: %v", occasion, err)
	case c.known.restoring:
		h.count(sawRestore + occasion)
	case plan.Continues != "":
		h.blame(c, "after %s, it has the unfinished restore %s, which is not its own", occasion, plan.Continues)
	case len(own) == 0 && h.seesStrangeSnapshots(c) && slices.ContainsFunc(plan.Refusals, func(o api.Obstacle) bool { return o.Code == "snapshot-foreign" }):
	case len(own) == 0 && err == nil:
		h.blame(c, "after %s, it has no snapshot, and a restore would use %s", occasion, plan.Snapshot.Location)
	case len(own) == 0:
	case chosen.label != c.label || chosen.taken < own[0].taken:
		h.blame(c, "after %s, a restore would use %q, which is not its newest snapshot: %v", occasion, plan.Snapshot.Location, err)
	default:
		h.count(sawDefault + occasion)
	}
	return plan, err
}

// judgeRestoreEnd judges a restore that was not killed. Nothing disturbs it, so it must succeed.
func (h *history) judgeRestoreEnd(c *trueCluster, d *daemon.Daemon, continued bool) {
	restores, err := d.Restores(h.t.Context())
	h.must(err)
	i := slices.IndexFunc(restores, func(r api.RestoreInfo) bool { return r.Cluster == c.name })
	if i < 0 || restores[i].Error != "" || !h.world.HasQuorum(c.label) {
		h.blame(c, "its restore has not brought etcd back: %+v", restores)
	}
	if h.with(func() { c.known.restoring = false }); continued {
		h.count(sawContinued)
	}
}

func (h *history) judgeAbandon(c *trueCluster, err error) {
	switch {
	case c.known.restoring != (err == nil):
		h.blame(c, "it has an unfinished restore: %t, and --abandon returns: %v", c.known.restoring, err)
	case err == nil:
		h.count(sawAbandoned)
	}
	h.with(func() { c.known.restoring = false })
}

// judgeKnowledge asks what the commands that change nothing show.
func (h *history) judgeKnowledge(occasion string) {
	h.command(daemon.Plans, func(ctx context.Context, d *daemon.Daemon) {
		suspensions, err := d.Suspensions(ctx)
		h.must(err)
		for _, c := range h.clusters {
			_, _ = h.judgeRestorePlan(c, d, api.RestoreRequest{Cluster: c.name, Identities: api.Identities(h.key.String())}, occasion) // it has judged both
			if reason := c.known.suspension; reason != "" {
				if h.count(sawSuspension + occasion); !slices.ContainsFunc(suspensions, func(s api.Suspension) bool { return s.Cluster == c.name && s.Reason == reason }) {
					h.blame(c, "after %s, its suspension for %s is not among %+v", occasion, reason, suspensions)
				}
			}
			if c.known.stepDone {
				answer, err := d.Plan(ctx, api.RunRequest{Cluster: c.name, Bootstrap: true})
				if h.count(sawStep + occasion); err != nil || len(answer.Plan.Bootstrap) != 1 || answer.Plan.Bootstrap[0].Action != api.StepDone {
					h.blame(c, "after %s, its finished bootstrap step is planned as %+v: %v", occasion, answer.Plan.Bootstrap, err)
				}
			}
		}
	})
}
