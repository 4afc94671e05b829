package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// The reinstallation of a working node passes the guards of a removal: maintenance windows, the cluster's health, the
// user's checks and hooks, maxUnavailable, and a drain (I17). They protect work, so they do not delay a silent node.

// checksLast is how long passed checks count. They are not repeated at once, because a hook or the next node may make
// one fail on purpose.
const checksLast = time.Minute

// checkPolls is after how many polls of a node its checks run again.
const checkPolls = 5

// guardsOf returns the guards of a run's cluster in the newest inventory. It must have any.
func (env *environment) guardsOf(ctx context.Context, r store.Run) (guard.Reinstall, error) {
	g, err := env.current().Guards(ctx, guard.ReinstallQuery{Cluster: r.Cluster, Run: r.ID, Reload: !r.Daemon})
	if err != nil {
		return g, held(api.CauseGuard, "read the checks and hooks of %s: %w", r.Cluster, err)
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
	// isGated means that a control plane is among them, which no flag for the drain waives.
	isGated bool
}

// ask looks at the windows, and runs the checks if any nodes are given.
func askGuards(ctx context.Context, g guard.Reinstall, nodes ...string) (v verdict) {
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
func (v verdict) with(s guard.Standing, patience time.Duration) verdict {
	v.obstacles = slices.Clone(v.obstacles)
	for _, f := range s.Findings {
		if f.Blocks == finding.ScopeNote {
			continue
		}

		obstacle := guard.Obstacle{Text: f.Text, Patience: patience}
		if f.Code == finding.CodeStorageDegraded {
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
	f := &Failure{Cause: api.CauseGuard, Err: refusal, Hint: guardHints[refusal.Code], Hold: true}
	others := slices.Concat(v.Unhealthy, v.FailedChecks)
	if refusal.Code == approval.CodeUnhealthy {
		if v.isGated {
			f.Hint = ""
		}
		others, f.Hint = v.FailedChecks, advice.JoinHints(append(slices.Clone(v.hints), f.Hint)...)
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
	return p.Reinstall && (p.Action == api.ActionInstall && p.configured != nil || p.Action == api.ActionResume && (p.configured != nil || p.record.FormerSystem != ""))
}

// serviceGuards takes a working node out of service, and gives it back. Only the node's goroutine uses it.
type serviceGuards struct {
	node *node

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
func (sg *serviceGuards) noteOff() {
	sg.node.begun, sg.anew, sg.idle, sg.sentBack = true, false, false, false
}

// down reports whether the run has taken the node down. It must go on then, or the machine would stay off, or empty.
func (sg *serviceGuards) down() bool { return sg.node.begun && !sg.anew }

// awaitsGuards reports whether the node must pass the guards in its turn.
func (sg *serviceGuards) awaitsGuards() bool {
	return sg.works && !sg.down() && sg.node.env.current().Guards != nil
}

// leavesEtcd reports whether the node may have been removed from etcd already.
func (sg *serviceGuards) leavesEtcd() bool {
	n := sg.node

	return n.mustLeaveEtcd() && n.State() == lifecycle.Armed && step(n.snapshot().Step) != stepNone
}

// needsGuards reports whether a step would take a working node away. One that has left etcd must go on.
func (sg *serviceGuards) needsGuards(m *observation.Machine, action preflight.Action) bool {
	leftEtcd := sg.leavesEtcd() && m.Etcd.Member == observation.No
	return action == preflight.Reinstall && m.RunsConfig() && !sg.down() && !leftEtcd && !sg.node.beforeEtcd && sg.node.env.current().Guards != nil
}

// ask returns what the guards say about a step now. As in a rollout, the checks are not repeated after the drain,
// which may fail them on purpose.
func (sg *serviceGuards) ask(ctx context.Context, m *observation.Machine, action preflight.Action) (verdict, error) {
	n := sg.node

	if !sg.needsGuards(m, action) {
		return verdict{}, nil
	}
	g, err := n.env.guardsOf(ctx, n.run.Run)
	if err != nil {
		return verdict{}, err
	}
	if sg.drained || time.Since(sg.checked) < checksLast {
		return sg.askGate(ctx, m, askGuards(ctx, g), g.Timeouts.Gate)
	}
	v, err := sg.askGate(ctx, m, askGuards(ctx, g, n.Name), g.Timeouts.Gate)
	return v, cmp.Or(ctx.Err(), err)
}

// passGuards waits until the cluster is healthy and the user's checks pass. Then it runs the hooks, and drains the node.
func (idn *identification) passGuards(ctx context.Context) error {
	n := idn.node

	if !idn.guards.awaitsGuards() {
		return nil
	}
	var m *observation.Machine
	var v verdict
	_, err := guard.Wait{
		Since: time.Now(), Poll: checkPolls * n.env.opts.PollInterval, Tell: n.tell,
		OthersAway: func() bool { return n.run.away.othersThan(n) },
		Look: func(ctx context.Context) (_ []guard.Obstacle, err error) {
			if m, v, err = idn.guards.lookAtGuards(ctx); err != nil {
				return nil, err
			}
			refusal := idn.permits.refusal(preflight.Reinstall, nil, v.Now)
			if refusal == nil || refusal.Code != approval.CodeCheck && refusal.Code != approval.CodeUnhealthy {
				return nil, nil
			}
			return v.obstacles, nil
		},
	}.Await(ctx)
	if err != nil || !m.RunsConfig() {
		return err
	}
	if err := idn.permits.authorize(preflight.Reinstall, nil, v); err != nil {
		return err
	}
	if err := idn.guards.beginHooks(ctx); err != nil {
		return err
	}
	return idn.drain(ctx, m)
}

// lookAtGuards asks all guards once.
func (sg *serviceGuards) lookAtGuards(ctx context.Context) (m *observation.Machine, v verdict, err error) {
	if err := sg.node.mayPower(ctx); err != nil {
		return nil, v, err
	}
	if m, err = sg.node.observe(ctx, observation.Target{}); err != nil {
		return nil, v, err
	}
	if v, err = sg.ask(ctx, m, preflight.Reinstall); err != nil || !sg.owesDrain(m) {
		return m, v, err
	}
	g, _, standing, err := sg.survey(ctx, m)
	return m, v.with(standing, g.Timeouts.Gate), err
}

// errMissedTurn sends a working node back to the guards, as when a run is continued or a Node has become Ready.
var errMissedTurn = errors.New("it is in service and must pass the cluster guards again")

// missedTurn returns an error if the node is about to be taken away without its hooks or its drain.
func (sg *serviceGuards) missedTurn(m *observation.Machine) error {
	n := sg.node

	unguarded := sg.owesDrain(m) || m.RunsConfig() && !sg.works
	if n.reinstall && sg.down() && unguarded && (!n.mustLeaveEtcd() || m.Etcd.Member != observation.No) {
		sg.anew = true // an attempt has ended in its old installation, which takes pods or was silent before
	}
	switch {
	case n.manual, !sg.needsGuards(m, n.cycleAction()), sg.hooked && !sg.owesDrain(m):
		return nil
	case sg.sentBack:
		return &Failure{
			Cause: api.CauseGuard, Hold: true, Err: errors.New("it was not drained, because it is only intermittently reachable"), Hint: "retry; " + noDrainHint,
		}
	}
	sg.sentBack, sg.works = true, true
	return errMissedTurn
}

// leave uncordons the node, ends its hooks, and then lets the next node go.
func (sg *serviceGuards) leave(ctx context.Context) {
	n := sg.node

	if sg.works {
		sg.returnToService(ctx)
	}
	n.run.away.leave(n, sg.down() && !n.done())
}

// returnToService uncordons a node and ends its hooks. A second call finds nothing left to do.
func (sg *serviceGuards) returnToService(ctx context.Context) {
	n := sg.node

	sg.uncordon(ctx)
	if err := n.env.endHooks(ctx, n.run, n.Name); err != nil {
		n.env.opts.Log.Warn("a hook failed after the node, and will be retried at the end of the run", "node", n.ID(), "error", err)
	}
}

// notePlannedWork is called for each node before a run begins.
func (r *run) notePlannedWork(n *node, p PlanNode) {
	r.reinstalls = r.reinstalls || p.Reinstall && p.failure == nil
	if p.works() && p.Action == api.ActionResume && n.countsAsAway() {
		r.away.take(n, math.MaxInt)
	}
}
