package install

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/jobs/reinstall"
	"github.com/talos-provision/provision/internal/safety/approval"
	"github.com/talos-provision/provision/internal/safety/guard"
	"github.com/talos-provision/provision/internal/safety/observation"
	"github.com/talos-provision/provision/internal/safety/preflight"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// The reinstallation of a working node passes the guards of a removal: maintenance windows, the cluster's health, the
// user's checks and hooks, maxUnavailable, and a drain (I17). They protect work, so they do not delay a silent node.

// checksLast is how long passed checks count. They are not repeated at once, because a hook or the next node may make
// one fail on purpose.
const checksLast = time.Minute

// checkPolls is after how many polls of a node its checks run again.
const checkPolls = 5

// guardsOf returns the guards of a run's cluster in the newest inventory. It must have any.
func (c *Controller) guardsOf(ctx context.Context, r store.Run) (reinstall.Guards, error) {
	g, err := c.current().Guards(ctx, reinstall.Query{Cluster: r.Cluster, Run: r.ID, Reload: !r.Daemon})
	if err != nil {
		return g, held(CauseGuard, "read the checks and hooks of %s: %w", r.Cluster, err)
	}
	return g, nil
}

// verdict is what the guards say at one moment.
type verdict struct {
	approval.Now
	passed []string
	// obstacles are the failed checks and the findings against the cluster's health. hints are the remedies of the latter.
	obstacles []guard.Obstacle
	hints     []string
}

// askGuards looks at the windows, and runs the checks if any nodes are given.
func askGuards(ctx context.Context, g reinstall.Guards, nodes ...string) (v verdict) {
	if open, opens := g.Windows.At(time.Now()); !open {
		v.Closed = "no maintenance window is open: the next one opens at " + opens.Format(time.RFC3339)
	}
	if len(nodes) == 0 {
		return v
	}
	for _, c := range g.Custom.Look(ctx, nodes) {
		if text := c.Finding().Text; c.Err == nil {
			v.passed = append(v.passed, text)
		} else {
			v.FailedChecks, v.obstacles = append(v.FailedChecks, text), append(v.obstacles, guard.Obstacle{Text: text, Patience: c.Patience})
		}
	}
	return v
}

// with adds what the cluster says against taking one node away.
func (v verdict) with(s reinstall.Standing, patience time.Duration) verdict {
	v.obstacles = slices.Clone(v.obstacles)
	for _, f := range s.Findings {
		if f.Blocks == upgrade.ScopeNote {
			continue
		}

		obstacle := guard.Obstacle{Text: f.Text, Patience: patience}
		if f.Code == upgrade.CodeStorageDegraded {
			obstacle.Patience = guard.RecoveryPatience(patience)
			obstacle.Left = s.Missing
		}
		v.Unhealthy, v.hints = append(v.Unhealthy, f.Text), append(v.hints, f.Hint)
		v.obstacles = append(v.obstacles, obstacle)
	}
	return v
}

// switchOffHint is the way past a check or a hook that fails because of the node itself, or because its cluster is dead.
const switchOffHint = "checks and hooks do not run for a node that is powered off"

// guardHints has the remedy for each refusal by a guard.
var guardHints = map[approval.Code]string{
	approval.CodeClosed:    "retry when it is open; --outside-window starts immediately",
	approval.CodeUnhealthy: noDrainHint,
	approval.CodeCheck:     "retry when the check passes; " + switchOffHint,
}

// failure returns the failure for a refusal by a guard. It names what the other guards have found too.
func (v verdict) failure(refusal *approval.Refusal) *Failure {
	f := &Failure{Cause: CauseGuard, Err: refusal, Hint: guardHints[refusal.Code], Hold: true}
	others := slices.Concat(v.Unhealthy, v.FailedChecks)
	if refusal.Code == approval.CodeUnhealthy {
		others, f.Hint = v.FailedChecks, strings.Join(append(slices.Clone(v.hints), f.Hint), "; ")
	}
	if refusal.Code != approval.CodeCheck && len(others) > 0 {
		f.Err = fmt.Errorf("%w; %s", refusal, strings.Join(others, "; "))
	}
	return f
}

// works reports whether the plan wipes a node that does work, or did when an interrupted run began with it.
func (p PlanNode) works() bool {
	if p.beforeEtcd {
		return false
	}
	return p.Reinstall && (p.Action == ActionInstall && p.configured != nil || p.Action == ActionResume && (p.configured != nil || p.record.FormerSystem != ""))
}

// guarded is a node's part in the guards. Only its own goroutine uses it.
type guarded struct {
	// works is as in the plan. anew means that it was found working, and this process has not switched it off since.
	works, anew bool
	// hooked means that this process has run its hooks, and checked is when its checks passed.
	hooked  bool
	checked time.Time
	// drained means that this process has drained it, and idle that Kubernetes has no Node for it that is Ready.
	drained, idle bool
	// sentBack means that it had to take its turn again.
	sentBack bool
}

// noteOff notes that the run has switched the node off, or restarted it.
func (n *node) noteOff() {
	n.begun, n.guards.anew, n.guards.idle, n.guards.sentBack = true, false, false, false
}

// down reports whether the run has taken the node down. It must go on then, or the machine would stay off, or empty.
func (n *node) down() bool { return n.begun && !n.guards.anew }

// awaitsGuards reports whether the node must pass the guards in its turn.
func (n *node) awaitsGuards() bool { return n.guards.works && !n.down() && n.c.current().Guards != nil }

// leavesEtcd reports whether the node may have been removed from etcd already.
func (n *node) leavesEtcd() bool {
	return n.mustLeaveEtcd() && n.State() == Armed && step(n.snapshot().Step) != stepNone
}

// needsGuards reports whether a step would take a working node away. One that has left etcd must go on.
func (n *node) needsGuards(m *observation.Machine, action preflight.Action) bool {
	leftEtcd := n.leavesEtcd() && m.Etcd.Member == observation.No
	return action == preflight.Reinstall && m.RunsConfig() && !n.down() && !leftEtcd && !n.beforeEtcd && n.c.current().Guards != nil
}

// askGuards returns what the guards say about a step now. As in a rollout, the checks are not repeated after the drain,
// which may fail them on purpose.
func (n *node) askGuards(ctx context.Context, m *observation.Machine, action preflight.Action) (verdict, error) {
	if !n.needsGuards(m, action) {
		return verdict{}, nil
	}
	g, err := n.c.guardsOf(ctx, n.run.Run)
	if err != nil {
		return verdict{}, err
	}
	if n.guards.drained || time.Since(n.guards.checked) < checksLast {
		return askGuards(ctx, g), nil
	}
	return askGuards(ctx, g, n.Name), ctx.Err()
}

// passGuards waits until the cluster is healthy and the user's checks pass. Then it runs the hooks, and drains the node.
func (n *node) passGuards(ctx context.Context) error {
	if !n.awaitsGuards() {
		return nil
	}
	var m *observation.Machine
	var v verdict
	_, err := guard.Wait{
		Since: time.Now(), Poll: checkPolls * n.c.opts.PollInterval, Tell: n.tell,
		OthersAway: func() bool { return n.run.away.othersThan(n) },
		Look: func(ctx context.Context) (_ []guard.Obstacle, err error) {
			if m, v, err = n.lookAtGuards(ctx); err != nil {
				return nil, err
			}
			refusal := n.refusal(preflight.Reinstall, nil, v.Now)
			if refusal == nil || refusal.Code != approval.CodeCheck && refusal.Code != approval.CodeUnhealthy {
				return nil, nil
			}
			return v.obstacles, nil
		},
	}.Await(ctx)
	if err != nil || !m.RunsConfig() {
		return err
	}
	if err := n.authorize(preflight.Reinstall, nil, v); err != nil {
		return err
	}
	if err := n.beginHooks(ctx); err != nil {
		return err
	}
	return n.drain(ctx, m)
}

// lookAtGuards asks all guards once.
func (n *node) lookAtGuards(ctx context.Context) (m *observation.Machine, v verdict, err error) {
	if err := n.mayPower(ctx); err != nil {
		return nil, v, err
	}
	if m, err = n.observe(ctx, observation.Target{}); err != nil {
		return nil, v, err
	}
	if v, err = n.askGuards(ctx, m, preflight.Reinstall); err != nil || !n.owesDrain(m) {
		return m, v, err
	}
	g, _, standing, err := n.survey(ctx, m)
	return m, v.with(standing, g.Timeouts.Gate), err
}

// errMissedTurn sends a working node back to the guards, as when a run is continued or a Node has become Ready.
var errMissedTurn = errors.New("it is in service and must pass the cluster guards again")

// missedTurn returns an error if the node is about to be taken away without its hooks or its drain.
func (n *node) missedTurn(m *observation.Machine) error {
	unguarded := n.owesDrain(m) || m.RunsConfig() && !n.guards.works
	if n.reinstall && n.down() && unguarded && (!n.mustLeaveEtcd() || m.Etcd.Member != observation.No) {
		n.guards.anew = true // an attempt has ended in its old installation, which takes pods or was silent before
	}
	switch {
	case n.manual, !n.needsGuards(m, n.cycleAction()), n.guards.hooked && !n.owesDrain(m):
		return nil
	case n.guards.sentBack:
		return &Failure{Cause: CauseGuard, Hold: true, Err: errors.New("it was not drained, because it is only intermittently reachable"), Hint: "retry; " + noDrainHint}
	}
	n.guards.sentBack, n.guards.works = true, true
	return errMissedTurn
}

// withTurn lets the node of a handler take the turn that it has missed.
func withTurn(h handler) handler {
	return func(ctx context.Context, n *node) (transition, error) {
		next, err := h(ctx, n)
		if !errors.Is(err, errMissedTurn) {
			return next, err
		}
		n.freeCycleSlot()
		return transition{State: Pending, Message: errMissedTurn.Error()}, nil
	}
}

// leaveGuards uncordons the node, ends its hooks, and then lets the next node go.
func (n *node) leaveGuards(ctx context.Context) {
	if n.guards.works {
		returnToService(ctx, n)
	}
	n.run.away.leave(n, n.down() && !n.done())
}

// returnToService uncordons a node and ends its hooks. A second call finds nothing left to do.
func returnToService(ctx context.Context, n *node) {
	n.uncordon(ctx)
	if err := n.c.endHooks(ctx, n.run, n.Name); err != nil {
		n.c.opts.Log.Warn("a hook failed after the node, and will be retried at the end of the run", "node", n.ID(), "error", err)
	}
}

// notePlannedWork is called for each node before a run begins.
func (r *run) notePlannedWork(n *node, p PlanNode) {
	n.guards.works, n.guards.anew = p.works(), p.works() && p.Action == ActionInstall
	r.reinstalls = r.reinstalls || p.Reinstall && p.failure == nil
	if n.guards.works && p.Action == ActionResume && n.countsAsAway() {
		r.away.take(n, math.MaxInt)
	}
}
