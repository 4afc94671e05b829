package daemon

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/remove"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/store"
)

const good, bad, fixed = "v1.13.9", "v1.14.1", "v1.14.2"

// causes returns the suspensions as "cluster cause, cluster cause".
func causes(t *testing.T, d *Daemon) string {
	t.Helper()
	all, err := d.Suspensions(t.Context())
	must(t, err)
	texts := make([]string, 0, len(all))
	for _, s := range all {
		texts = append(texts, s.Cluster+" "+s.Cause)
	}
	return strings.Join(texts, ", ")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// idle lets the daemon compare the cluster again, and outlasts its longest pause.
func idle() { time.Sleep(2*compareInterval + time.Minute) }

// renamed gives the cluster and the nodes of a generation other names.
func renamed(g source.Generation) source.Generation {
	for i := range g.Tree.Nodes {
		g.Tree.Nodes[i].Cluster, g.Tree.Nodes[i].Name = "quay", fmt.Sprint("srv-", i)
	}
	return g
}

// site is a daemon with autoUpgrade on the virtual clock.
type site struct {
	t *testing.T
	*Daemon
	h    *upgrading
	kill func()
}

func newSite(t *testing.T, state *store.Store, g source.Generation, run func(context.Context) error) *site {
	t.Helper()
	h, d := newUpgrading(t, state, run)
	s := &site{t, d, h, start(t, d, g)}
	idle()
	s.h.set(func() { s.h.run = done })
	return s
}

// restart replaces the daemon. The nodes keep their versions.
func (s *site) restart(g source.Generation) {
	s.kill()
	s.Daemon = newDaemon(s.t, s.h.fakeHost)
	s.host, s.settings.value.AutoUpgrade = s.h, true
	s.kill = start(s.t, s.Daemon, g)
}

// expect waits, and checks the suspensions and how many rollouts were carried out since the last call.
func (s *site) expect(when, suspended string, rollouts int) {
	s.t.Helper()
	idle()
	var count int
	s.h.set(func() { count, s.h.requests = len(s.h.requests), nil })
	if got := causes(s.t, s.Daemon); got != suspended || count != rollouts {
		s.t.Fatalf("%s: suspended %q after %d rollouts, want %q after %d", when, got, count, suspended, rollouts)
	}
}

func (s *site) abandon() {
	_, err := s.AbandonUpgrade(s.t.Context(), "demo")
	must(s.t, err)
}

func (s *site) suspendNow() {
	_, err := s.Suspend(s.t.Context(), "demo", "audit")
	must(s.t, err)
}

func (s *site) resume(cluster string) {
	_, err := s.Resume(s.t.Context(), cluster)
	must(s.t, err)
}

func (s *site) command(r api.UpgradeRequest) {
	plan, err := s.PlanUpgrade(s.t.Context(), r)
	must(s.t, err)
	r.Digest = plan.Digest
	_, err = s.StartUpgrade(s.t.Context(), r)
	must(s.t, err)
}

func failing(context.Context) error { return rollout.ErrFailed }

func TestI19OnlyAnotherTargetForEveryNodeEndsAStop(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		run    func(context.Context) error
		stop   bool
		causes string
	}{
		"stopped": {untilStopped, true, "demo stop, demo abandon"},
		"failed":  {failing, false, "demo failure, demo abandon"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, openState(t), versions("g1", bad, bad), tt.run)
				if tt.stop {
					must(t, s.StopUpgrade(t.Context(), "demo"))
					time.Sleep(time.Second)
				}
				s.abandon()
				s.expect("at first", tt.causes, 1)
				s.Apply(versions("readme", bad, bad))
				s.expect("after an unrelated commit", tt.causes, 0)
				s.Apply(versions("pin", good, bad))
				s.expect("after one node was pinned", tt.causes, 0)
				s.Apply(withKubernetes(versions("other kind", bad, bad), "v1.36.0"))
				s.expect("after another target has changed", tt.causes, 0)
				s.restart(renamed(versions("rename", bad, bad)))
				s.expect("after a rename", strings.ReplaceAll(tt.causes, "demo", "quay"), 0)
				s.Apply(renamed(versions("fix", fixed, fixed)))
				s.expect("after the fix", "", 1)
			})
		})
	}
}

func TestI19ADowngradeIsNotUndoneAndARevertEndsItsSuspension(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, openState(t), versions("g1", bad, bad), done)
		s.command(api.UpgradeRequest{Cluster: "demo", Nodes: "node-1", To: good, Downgrade: true})
		s.expect("after the downgrade", "demo downgrade", 2)
		s.Apply(versions("pin", good, bad))
		s.expect("after the node was pinned", "demo downgrade", 0)
		s.Apply(versions("revert", good, good))
		idle()
		if got := causes(t, s.Daemon); got != "" {
			t.Errorf("after the revert: suspended %q", got)
		}
	})
}

func TestI19OnlyResumeEndsASuspensionWithoutATarget(t *testing.T) {
	t.Parallel()
	for cause, suspend := range map[string]func(*site){
		"suspend": (*site).suspendNow,
		"stop": func(s *site) {
			if err := s.Stop(s.t.Context(), "demo"); !errors.Is(err, api.ErrNotFound) {
				s.t.Errorf("a stop of nothing: %v", err)
			}
		},
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, openState(t), versions("g1", good), done)
				suspend(s)
				s.Apply(versions("g2", bad))
				s.expect("after a commit", "demo "+cause, 0)
				s.command(api.UpgradeRequest{Cluster: "demo"})
				s.expect("after a person's upgrade", "demo "+cause, 1)
				s.Apply(renamed(versions("g3", fixed)))
				s.expect("after a rename", "quay "+cause, 0)
				s.resume("quay")
				s.expect("after resume", "", 1)
			})
		})
	}
}

func TestI19ASuspensionInterruptsAnAutomaticRolloutUntilResume(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, openState(t), versions("g1", bad), untilStopped)
		s.suspendNow()
		s.expect("at first", "demo suspend", 1)
		if s.jobs.isBusy("demo") {
			t.Error("the rollout goes on")
		}
		s.restart(versions("g1", bad))
		s.expect("after a restart", "demo suspend", 0)
		s.resume("demo")
		time.Sleep(time.Second)
		if got := s.h.executed(); got != "demo[] continue=true" {
			t.Errorf("after resume: carried out %q", got)
		}
	})
}

func TestI19AStopDuringAnInstallationAlsoStopsTheUpgradeBehindIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, openState(t), versions("g1", good), done)
		s.h.prepare = func(ctx context.Context, _ int64) error { return untilStopped(ctx) }
		g := versions("g2", bad, bad)
		g.Tree.Nodes[1].Install = true
		s.Apply(g)
		time.Sleep(time.Minute)
		must(t, s.Stop(t.Context(), "demo"))
		s.expect("after the stop", "demo stop", 0)
	})
}

// failingRemoval is a host whose removals fail.
type failingRemoval struct{ *upgrading }

func (failingRemoval) Removal(context.Context, api.RemovalRequest, string, source.Generation, func(store.Event)) (Removal, error) {
	return undrained{}, nil
}

type undrained struct{}

func (undrained) Plan(context.Context) (remove.RemovalPlan, error) {
	return remove.RemovalPlan{}, nil
}
func (undrained) Run(context.Context) error       { return errors.New("pods are left") }
func (undrained) Follow(func() source.Generation) {}
func (undrained) RunID() string                   { return "R1" }
func (undrained) Remains() string                 { return "" }

func TestI19AFailedRemovalSuspendsItsCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, d := newUpgrading(t, openState(t), done)
		d.host = failingRemoval{h}
		s := &site{t, d, h, start(t, d, versions("g1", good))}
		_, err := d.StartRemoval(t.Context(), api.RemovalRequest{Cluster: "demo", Node: "node-1"})
		must(t, err)
		s.expect("after the failure", "demo failure", 0)
	})
}

func TestI19ANewNodeIsInstalledOnlyAfterResume(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, openState(t), versions("g1", good), done)
		s.suspendNow()
		g := versions("g2", good, good)
		g.Tree.Nodes[1].Install = true
		s.Apply(g)
		idle()
		past, err := s.History(t.Context(), "demo")
		if must(t, err); len(past) != 0 {
			t.Fatalf("began %+v", past)
		}
		s.resume("demo")
		if idle(); s.h.prepared.Load() != 1 {
			t.Errorf("%d runs after resume, want 1", s.h.prepared.Load())
		}
	})
}

func TestI19ARestoreSuspendsEveryClusterUntilItsResume(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var backup bytes.Buffer
		must(t, openState(t).Backup(&backup)) // it is older than both clusters
		path := filepath.Join(t.TempDir(), "restored.db")
		must(t, store.Restore(t.Context(), &backup, path, store.Options{}))
		state, err := store.Open(path)
		must(t, err)
		t.Cleanup(func() { must(t, state.Close()) })
		two := func(id, version string) source.Generation {
			g := versions(id, version)
			g.Tree.Nodes = append(g.Tree.Nodes, inventory.Node{Cluster: "lab", Name: "lab-1", Serial: "L1", TalosVersion: good})
			return g
		}
		s := newSite(t, state, two("g1", bad), done)
		s.Apply(two("g2", fixed))
		s.expect("after a commit", "demo restore, lab restore", 0)
		s.resume("lab")
		s.expect("after the other was resumed", "demo restore", 0)
	})
}

func TestI19TheStopOfAnEarlierReleaseKeepsItsEffect(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		state := openState(t)
		must(t, state.SetMarks(map[string]string{"upgrade declined: demo": "17fd2f0c024a6714"}))
		s := newSite(t, state, versions("g1", bad), done)
		s.expect("at first", "demo stop", 0)
		s.Apply(versions("g2", fixed))
		s.expect("after the fix", "", 1)
	})
}

func TestI19AnOlderCommitOrAnotherSourceIsNoChangeOfTheTarget(t *testing.T) {
	t.Parallel()
	at := func(hour int, version string) source.Generation {
		g := versions(fmt.Sprint(hour), version)
		g.Commit = &source.Commit{Time: time.Date(1999, 1, 1, hour, 0, 0, 0, time.UTC)}
		return g
	}
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, openState(t), versions("a folder", "v1.14.0"), failing)
		s.abandon()
		s.restart(at(2, bad))
		s.expect("with git", "demo failure, demo abandon", 1)
		s.restart(at(1, "v1.14.0"))
		s.expect("with an older commit", "demo failure, demo abandon", 0)
		s.Apply(at(3, fixed))
		s.expect("after the fix", "", 1)
	})
}

func TestI19AForcePushThatRemovesTheStoppedCommitEndsItsSuspension(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		older, newer := versions("g1", fixed), versions("g2", bad)
		older.Commit, newer.Commit = &source.Commit{Time: time.Unix(1, 0)}, &source.Commit{Time: time.Unix(2, 0)}
		s := newSite(t, openState(t), newer, failing)
		s.abandon()
		s.restart(newer)
		s.expect("at first", "demo failure, demo abandon", 1)
		s.Apply(older)
		s.expect("after the force-push", "", 1)
	})
}
