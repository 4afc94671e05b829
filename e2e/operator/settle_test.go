package operator_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

const (
	// patience limits every wait. A test that waits so long has failed.
	patience = 10 * time.Minute
	// idlePatience is how long the operator waits for a daemon that announces work, and does none. A busy host takes a minute
	// for one comparison.
	idlePatience = 2 * time.Minute
	// heldPatience is how long a paused job is kept waiting for a command that may be waiting for that job.
	heldPatience = 8 * time.Second

	// quietProbes is how many sweeps of the daemon must find nothing new. The first may have begun before the last change.
	quietProbes = 3
	// quietTime takes their place without a daemon. An emulated machine boots in a fraction of it.
	quietTime = 2 * time.Second
)

// await polls a condition, and lets the judge watch the machines meanwhile.
func (w *world) await(what string, holds func() bool) {
	began := time.Now()

	for !holds() {
		w.judge.watch()

		waited := time.Since(began)
		switch {
		case w.daemon != nil && w.daemon.hasEnded():
			w.t.Fatalf("the daemon has ended during the wait for %s", what)
		case waited > patience:
			w.t.Fatalf("waited in vain for %s", what)
		case waited > heldPatience:
			w.pause.releaseEarlier()
		}

		time.Sleep(100 * time.Millisecond)
	}
}

func (w *world) awaitCommit() {
	if w.daemon == nil {
		return
	}

	head := w.repo.git("rev-parse", "origin/main")
	w.await("the daemon to fetch "+head, func() bool {
		info, err := w.api.Inventory(w.t.Context())
		isRefused := info.Refused != nil && info.Refused.Generation == head

		return err == nil && (info.Generation == head || isRefused)
	})
}

// activity is what the daemon is doing.
type activity struct {
	// gist changes with its conditions, and probed with each sweep.
	gist   string
	probed time.Time
	// works means that a job is active, and intends that the daemon has work that it has not begun.
	works, intends bool
}

func (w *world) readActivity() (a activity) {
	ctx := w.t.Context()
	jobs, errJobs := w.api.Jobs(ctx, "")
	conditions, errConditions := w.api.Conditions(ctx, "")
	healths, errHealths := w.api.ClusterHealths(ctx, "")
	rollouts, errRollouts := w.api.Upgrades(ctx)

	isSilent := errJobs != nil || errConditions != nil || errHealths != nil || errRollouts != nil
	isActive := slices.ContainsFunc(jobs, func(j api.Job) bool { return j.Active })
	isRolling := slices.ContainsFunc(rollouts, func(u api.UpgradeInfo) bool { return u.Active })
	a.works = isSilent || isActive || isRolling

	for i, c := range conditions {
		a.gist += fmt.Sprint(len(jobs), c.Status, c.Next, len(c.Blockers))

		isHealthy := i < len(healths) && healths[i].Status == api.ClusterHealthy
		isCutShort := i < len(healths) && slices.ContainsFunc(healths[i].Findings, isIncompleteProbe)
		isComparing := c.Status == api.ConditionUnknown && (isHealthy || isCutShort)
		a.intends = a.intends || c.Running != "" || isComparing
	}

	if len(healths) > 0 {
		a.probed = healths[0].Checked
	}

	a.intends = a.intends || w.awaitsComparison()

	return a
}

// awaitsComparison is true until the daemon has compared the healthy nodes with a new commit. The condition of an unhealthy
// cluster does not show that, and the comparison may start a rollout.
func (w *world) awaitsComparison() bool {
	info, errInfo := w.api.Inventory(w.t.Context())
	statuses, errStatuses := w.api.Statuses(w.t.Context(), "")

	if errInfo != nil || errStatuses != nil {
		return true
	}

	return slices.ContainsFunc(statuses, func(s api.NodeStatus) bool {
		isOutdated := !s.Sync.Checked.IsZero() && s.Sync.Checked.Before(info.LastChange(s.Cluster))

		return isOutdated && s.Health.Status == lifecycle.Healthy
	})
}

// isIncompleteProbe is true for a probe that a busy host has not finished in its time. The next one may.
func isIncompleteProbe(f api.HealthIssue) bool { return f.Code == string(verdict.Incomplete) }

// settle waits until the machines, the daemon and the operator's own commands are at rest, or a job has reached the pause.
func (w *world) settle() {
	var (
		state  string
		since  time.Time
		probed time.Time
		probes int
	)

	w.await("the fleet to settle", func() bool {
		if w.pause.isReached() {
			return true
		}

		time.Sleep(300 * time.Millisecond) // each look costs the daemon six requests

		var a activity
		if w.daemon != nil {
			a = w.readActivity()
		}

		isBusy := w.advanceTasks() || a.works
		if now := w.describeFacts() + a.gist; isBusy || now != state {
			state = now
			since = time.Now()
			probes = 0
		}
		if a.probed.After(probed) {
			probed = a.probed
			probes++
		}

		quiet := time.Since(since)
		switch {
		case isBusy:
			w.isSettled = false
		case w.daemon == nil:
			w.isSettled = quiet > quietTime
		case a.intends:
			w.isSettled = quiet > idlePatience
		case a.probed.IsZero(): // it knows no member yet
			w.isSettled = quiet > quietProbes*quietTime
		default:
			w.isSettled = probes > quietProbes && quiet > quietTime
		}

		return w.isSettled
	})

	w.judge.watch()
}

// pause keeps a job at one point, so that the next event finds it there in every run.
type pause struct {
	reached func() bool
	end     func()
	// endEarlier lets go the job that the previous event has paused.
	endEarlier func()
}

func (p *pause) arm(w *world, e event) {
	switch e.until {
	case atTurn:
		gate := filepath.Join(w.home, "gate-"+e.pauseAt)
		waiting := filepath.Join(w.home, "waiting-"+e.pauseAt)
		clitest.WriteFile(w.t, gate, "")

		p.reached = func() bool { return p.endEarlier == nil && clitest.Exists(waiting) }
		p.end = func() {
			_ = os.Remove(gate) // two events may share both files
			_ = os.Remove(waiting)
		}

	case atBoot:
		m := w.machine(e.pauseAt)

		p.reached = func() bool { return p.endEarlier == nil && m.Powered() && m.Runs() == fleet.NoSystem }
		p.end = m.PausePOST()

	case atInstalledBoot:
		m := w.machine(e.pauseAt)

		p.reached = func() bool { return p.endEarlier == nil && m.Disk.State().Version != "" && m.Runs() == fleet.NoSystem }
		p.end = m.PauseDiskBoot()

	case atTrial:
		p.holdFirstTrial(w, w.machine(e.pauseAt))

	case atRest, afterStep:
	}
}

// holdFirstTrial delays the answer to the first config that a machine tries.
func (p *pause) holdFirstTrial(w *world, m *fleet.Machine) {
	var isTrying atomic.Bool

	held, release := context.WithCancel(w.t.Context())

	m.BeforeAnswer(func(r talosnode.ApplyRequest) {
		if r.Mode == machine.ApplyConfigurationRequest_TRY && !r.DryRun && !isTrying.Swap(true) {
			<-held.Done()
		}
	})

	p.reached = func() bool { return p.endEarlier == nil && isTrying.Load() }
	p.end = release
}

func (p *pause) isReached() bool { return p.reached != nil && p.reached() }

func (p *pause) holdsJob() bool { return p.endEarlier != nil || p.isReached() }

// handOver makes the pause the earlier one, so that another can be armed.
func (p *pause) handOver() {
	p.endEarlier = p.end
	p.reached = nil
	p.end = nil
}

func (p *pause) releaseEarlier() {
	if p.endEarlier != nil {
		p.endEarlier()
		p.endEarlier = nil
	}
}
