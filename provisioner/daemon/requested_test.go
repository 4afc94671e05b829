package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestACommitWithAnotherVersionUpgradesTheCluster(t *testing.T) {
	t.Parallel()
	h, d := newUpgrading(t, openState(t), done)
	start(t, d, versions("g1", "v1.13.9", "v1.13.9", "v1.13.9"))
	seen(t, h)
	d.Apply(versions("g2", "v1.14.1", "v1.14.1", "v1.14.1"))
	until(t, "the upgrade", func() bool { return h.executed() == "demo[] continue=false" && ended(d)() })
	d.Apply(versions("g3", "v1.14.1", "v1.14.2", "v1.14.1"))
	until(t, "the upgrade of one node", func() bool {
		return h.executed() == "demo[] continue=false; demo[node-2] continue=false" && ended(d)()
	})
}

// withKubernetes gives all nodes of an inventory a version of Kubernetes.
func withKubernetes(g source.Generation, version string) source.Generation {
	for i := range g.Tree.Nodes {
		g.Tree.Nodes[i].KubernetesVersion = version
	}
	return g
}

// committing is a host at which a commit arrives while the first plan of a comparison is made.
type committing struct {
	*upgrading
	commit func()
}

func (h committing) Upgrade(ctx context.Context, r api.UpgradeRequest, g source.Generation, c *install.Controller, emit func(store.Event)) (Upgrade, error) {
	if r.Stops { // the daemon also asks for the hooks that a removal owes
		h.commit()
	}
	return h.upgrading.Upgrade(ctx, r, g, c, emit)
}

func TestACommitDuringAComparisonDoesNotChangeTheOrderOfUpgrades(t *testing.T) {
	t.Parallel()
	h, d := newUpgrading(t, openState(t), done)
	h.kubernetes = "v1.35.0"
	d.host = committing{h, sync.OnceFunc(func() { d.Apply(withKubernetes(versions("g2", "v1.14.1"), "v1.36.3")) })}
	start(t, d, withKubernetes(versions("g1", "v1.13.9"), "v1.35.0"))
	until(t, "both upgrades", func() bool { return strings.Contains(h.executed(), ";") && ended(d)() })
	if got, want := h.executed(), "demo[] continue=false; demo[] continue=false kubernetes"; got != want {
		t.Errorf("the upgrades were %q, want %q", got, want)
	}
}

func TestACommitWithBothVersionsUpgradesTheOneThatCanGoFirst(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ from, to, want string }{
		{"v1.35.0", "v1.36.3", "demo[] continue=false; demo[] continue=false kubernetes"},
		{"v1.29.0", "v1.33.1", "demo[] continue=false kubernetes; demo[] continue=false"}, // Talos 1.14 does not support Kubernetes 1.29
	} {
		t.Run(tt.from, func(t *testing.T) {
			t.Parallel()
			h, d := newUpgrading(t, openState(t), done)
			h.kubernetes = tt.from
			start(t, d, withKubernetes(versions("g1", "v1.13.9", "v1.13.9"), tt.from))
			seen(t, h)
			d.Apply(withKubernetes(versions("g2", "v1.14.1", "v1.14.1"), tt.to))
			until(t, "both upgrades", func() bool { return h.executed() == tt.want && ended(d)() })
		})
	}
}

func TestNodesThatWereLeftBehindCatchUp(t *testing.T) {
	t.Parallel()
	h, d := newUpgrading(t, openState(t), done)
	h.held = "node-2"
	start(t, d, versions("g1", "v1.14.1", "v1.14.1")) // no commit follows
	until(t, "the held node to block", func() bool { return strings.Contains(d.queue.blockedUpgrades()["demo"], "node-2: mei holds it") })
	if !slices.ContainsFunc(d.Health(t.Context()), func(c api.Check) bool { return c.Warns && strings.Contains(c.What, "provision release") }) {
		t.Errorf("no warning has the remedy: %+v", d.Health(t.Context()))
	}
	h.set(func() { h.held = "" })
	d.queue.retryUpgrades()
	until(t, "both upgrades", func() bool { return h.executed() == "demo[] continue=false; demo[] continue=false" && ended(d)() })
	if past, err := d.History(t.Context(), "demo"); err != nil || len(past) != 1 { // both have the same ID here
		t.Errorf("the history has %+v, %v", past, err)
	}
}

func TestAnOwedStepAfterDoesNotWaitForTheWindow(t *testing.T) {
	t.Parallel()
	h, d := newUpgrading(t, openState(t), done)
	h.opens = time.Now().Add(24 * time.Hour)
	start(t, d, versions("g1", "v1.14.1"))
	until(t, "the wait for the window", func() bool {
		all, err := d.Upgrades(t.Context())
		return err == nil && len(all) == 1 && all[0].Waits == waitsForWindow
	})
	if got := h.executed(); got != "" {
		t.Fatalf("executed outside the window: %s", got)
	}
	h.set(func() { h.owed = []rollout.BegunHook{{Hook: "backups"}} })
	d.queue.retryUpgrades()
	until(t, "the step", func() bool { return h.executed() != "" })
}

func TestAnUpgradeBehindAnInstallationIsNotBlockedAndFollowsIt(t *testing.T) {
	t.Parallel()

	h, d := newUpgrading(t, openState(t), done)
	h.opens = time.Now().Add(24 * time.Hour)
	fetched := make(chan struct{})
	h.prepare = func(ctx context.Context, _ int64) error {
		select {
		case <-fetched:
		case <-ctx.Done():
		}

		return ctx.Err()
	}

	var waiting api.UpgradeInfo
	waitsFor := func(what string) func() bool {
		return func() bool {
			all, err := d.Upgrades(t.Context())
			if err != nil || len(all) != 1 {
				return false
			}
			waiting = all[0]

			return strings.Contains(waiting.Waits, what)
		}
	}

	start(t, d, versions("g1", "v1.14.1"))
	noted(t, d)
	until(t, "the wait for the window", waitsFor(waitsForWindow))

	added := node("node-2", true)
	added.TalosVersion = "v1.13.9"
	d.Apply(generation("g2", inUse(d).Tree.Nodes[0], added))
	until(t, "the installation", func() bool { return h.prepared.Load() > 0 })

	installation := d.jobs.activeJobs("demo")[0].past.ID
	h.set(func() { h.opens = time.Time{} })
	until(t, "the wait for the installation", func() bool {
		if waitsFor(installation)() {
			return true
		}
		d.queue.retryUpgrades()

		return false
	})

	if blocked := d.queue.blockedUpgrades(); waiting.Blocked != "" || len(blocked) > 0 || !waiting.Until.IsZero() {
		t.Errorf("the upgrade is blocked by %q (%v), or pauses until %v", waiting.Blocked, blocked, waiting.Until)
	}

	close(fetched)
	until(t, "the upgrade", func() bool { return h.executed() != "" })
}

func TestABlockedUpgradeIsNotBegunAgainWhileItsCheckFails(t *testing.T) {
	t.Parallel()
	h, d := newUpgrading(t, openState(t), func(context.Context) error { return rollout.ErrParked })
	h.findings = []finding.Finding{{Code: finding.CodeCheckFailed, Blocks: finding.ScopeNote, Text: "ceph is sick"}}
	start(t, d, versions("g1", "v1.14.1"))
	until(t, "the second look", func() bool {
		d.queue.retryUpgrades()
		return strings.Contains(d.queue.blockedUpgrades()["demo"], "ceph is sick")
	})
	h.set(func() { h.findings, h.run = nil, done })
	until(t, "the upgrade", func() bool {
		d.queue.retryUpgrades()
		return ended(d)()
	})
	if got := h.executed(); got != "demo[] continue=false; demo[] continue=true" {
		t.Errorf("carried out %s", got)
	}
}

func TestI17ARevertWithdrawsAnUpgradeThatWaits(t *testing.T) {
	t.Parallel()
	h, d := newUpgrading(t, openState(t), done)
	h.opens = time.Now().Add(time.Hour)
	start(t, d, versions("g1", "v1.14.1"))
	until(t, "the upgrade to wait", func() bool { return len(told(t, d)) > 0 })
	d.Apply(versions("g2", "v1.13.9"))
	until(t, "its end", ended(d))
	if got := h.executed(); got != "" {
		t.Errorf("upgraded %s", got)
	}
}

func TestNodesThatAreAheadAreNamedAndDoNotDelayKubernetes(t *testing.T) {
	t.Parallel()
	h, d := newUpgrading(t, openState(t), done)
	h.talos["node-2"], h.kubernetes = "v1.14.1", "v1.35.0"
	g := versions("g1", "v1.13.9", "v1.13.9")
	g.Tree.Nodes[0].KubernetesVersion, g.Tree.Nodes[1].KubernetesVersion = "v1.35.2", "v1.35.2"
	start(t, d, g)
	until(t, "the node that is ahead to be named", func() bool { return strings.Contains(d.queue.blockedUpgrades()["demo"], "node-2: it is ahead") })
	if got := h.executed(); got != "demo[] continue=false kubernetes" || h.requests[0].Manifests != "apply" {
		t.Errorf("upgraded %+v", h.requests)
	}
}

func TestAnAbandonedUpgradeIsNotBegunAgainUntilTheVersionsChange(t *testing.T) {
	t.Parallel()
	h, d := newUpgrading(t, openState(t), func(context.Context) error { return rollout.ErrFailed })
	start(t, d, versions("g1", "v1.14.1"))
	until(t, "the failure", func() bool { return h.executed() != "" && ended(d)() })
	h.set(func() { h.run = done })
	if _, err := d.AbandonUpgrade(t.Context(), "demo"); err != nil {
		t.Fatal(err)
	}
	until(t, "the daemon to say why it does nothing", func() bool {
		return slices.ContainsFunc(told(t, d), func(e store.Event) bool { return strings.Contains(e.Error, kinds.ResumeCommand("demo")) })
	})
	d.Apply(versions("g2", "v1.14.2"))
	until(t, "the next upgrade", func() bool { return h.executed() == "demo[] continue=false; demo[] continue=false" && ended(d)() })
}

func TestAPanicFailsItsUpgradeAndTheDaemonKeepsLeading(t *testing.T) {
	t.Parallel()
	_, d := newUpgrading(t, openState(t), func(context.Context) error { panic("out of range") })
	start(t, d, versions("g1", "v1.14.1"))
	until(t, "the failure", func() bool { return strings.Contains(d.queue.blockedUpgrades()["demo"], "out of range") })
	if _, err := d.leadership.leader(); err != nil {
		t.Error(err)
	}
}

func TestAControllerWithoutALinkGivesUpTheLeadUntilItIsBack(t *testing.T) {
	t.Parallel()
	d := newDaemon(t, &fakeHost{state: openState(t)})
	var unplugged atomic.Bool
	d.opts.Link = func() error {
		if unplugged.Load() {
			return errors.New("eth1 has no link")
		}
		return nil
	}
	start(t, d, generation("g1"))
	unplugged.Store(true)
	until(t, "the daemon to stand by", func() bool { return strings.Contains(d.Standing(), "eth1 has no link") })
	unplugged.Store(false)
	until(t, "the daemon to lead", func() bool {
		_, err := d.leadership.leader()
		return err == nil
	})
}

func TestI8AnUpgradeThatARestartCutShortGoesOnByItself(t *testing.T) {
	t.Parallel()
	state := openState(t)
	h, d := newUpgrading(t, state, untilStopped)
	stop := start(t, d, versions("g1", "v1.13.9"))
	seen(t, h)
	d.Apply(versions("g2", "v1.14.1"))
	until(t, "the upgrade to begin", func() bool { return h.executed() != "" })
	stop()
	h, d = newUpgrading(t, state, done)
	start(t, d, versions("g2", "v1.14.1"))
	until(t, "the upgrade to go on", func() bool { return h.executed() == "demo[] continue=true" && ended(d)() })
}

func TestAnUpgradeThatAPersonStoppedStaysSo(t *testing.T) {
	t.Parallel()
	state := openState(t)
	h, d := newUpgrading(t, state, untilStopped)
	stop := start(t, d, versions("g1", "v1.13.9"))
	seen(t, h)
	d.Apply(versions("g2", "v1.14.1"))
	until(t, "the upgrade to begin", func() bool { return h.executed() != "" })
	if err := d.StopUpgrade(t.Context(), "demo"); err != nil {
		t.Fatal(err)
	}
	stop()
	h, d = newUpgrading(t, state, done)
	before := len(told(t, d))
	start(t, d, versions("g2", "v1.14.1"))
	until(t, "the daemon to say why it does nothing", func() bool { return len(told(t, d)) > before })
	if hasUpgrade(d, "demo") || h.executed() != "" {
		t.Error("a daemon that is started anew goes on with it")
	}
	if _, err := d.Resume(t.Context(), "demo"); err != nil {
		t.Fatal(err)
	}
	until(t, "the daemon to name the command that continues it", func() bool {
		return strings.Contains(d.queue.blockedUpgrades()["demo"], "provision resume --cluster demo")
	})
}

func TestAnUpgradeWaitsForItsWindowAndSaysSo(t *testing.T) {
	t.Parallel()
	h, d := newUpgrading(t, openState(t), done)
	opens := time.Now().Add(time.Hour)
	h.set(func() { h.opens = opens })
	start(t, d, versions("g1", "v1.13.9"))
	seen(t, h)
	d.Apply(versions("g2", "v1.14.1"))
	var info api.UpgradeInfo
	until(t, "the upgrade to wait", func() bool {
		all, err := d.Upgrades(t.Context())
		if err != nil || len(all) != 1 {
			return false
		}
		info = all[0]
		return info.Waits == waitsForWindow
	})
	if info.Cluster != "demo" || info.Waits != "the next maintenance window" || !info.Until.Equal(opens) || h.executed() != "" {
		t.Errorf("told %+v, carried out %q", info, h.executed())
	}
	h.set(func() { h.opens = time.Time{} })
	d.Set(d.settings.get()) // the daemon tries again
	until(t, "the upgrade", func() bool { return h.executed() == "demo[] continue=false" && ended(d)() })
}

func TestAnUpgradeThatIsNotFitIsTriedAgainAndAFailedOneIsNot(t *testing.T) {
	t.Parallel()
	h, d := newUpgrading(t, openState(t), func(context.Context) error { return fmt.Errorf("demo: %w", rollout.ErrParked) })
	start(t, d, versions("g1", "v1.13.9"))
	seen(t, h)
	d.Apply(versions("g2", "v1.14.1"))
	until(t, "the first try", func() bool { return h.executed() != "" })
	h.set(func() { h.run = func(context.Context) error { return errors.Join(rollout.ErrFailed) } })
	until(t, "the second, which fails and is left to a person", func() bool {
		d.queue.retryUpgrades()
		return len(told(t, d)) == 4
	})
	events := make([]string, 0, 4)
	for _, e := range told(t, d) {
		events = append(events, e.Subject()+" "+e.State)
	}
	if got := strings.Join(events, "; "); got != "demo Held; demo Held; demo Failed; demo Held" || causes(t, d) != "demo failure" {
		t.Errorf("told %q", got)
	}
}
