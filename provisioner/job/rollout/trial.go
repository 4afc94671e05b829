package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// A trial is a change that the node undoes by itself when a timer ends. The loop only lets it be kept if the node stays
// healthy meanwhile. Otherwise a node that answers gets its previous config at once, and the timer is for silent ones.

const awaitingInterruptedTrial = "waiting for Talos to roll back the interrupted try mode change"

// restarting lets a trial of an earlier process run out, and begins again. Nobody has watched the node since, and a second
// try on top of the first would make that one what the node goes back to.
func restarting(step handler) handler {
	return func(ctx context.Context, n *node) (transition, error) {
		if !n.resumed || n.record.Tried.IsZero() {
			return step(ctx, n)
		}
		if err := n.enterStep(ctx, lifecycle.Step(n.record.Step), awaitingInterruptedTrial+until(n.undone()), nil); err != nil {
			return transition{}, err
		}
		host, err := n.awaitUndo(ctx)
		return transition{
			State: lifecycle.Gated, Message: "retrying the change", Change: func(r *Record) { r.Host, r.Tried, r.TryEnds = host, time.Time{}, time.Time{} },
		}, err
	}
}

// beginTrial stores when the timer begins at the earliest and ends at the latest, and lets the kind change the node.
func beginTrial(ctx context.Context, n *node) (transition, error) {
	length := n.trial.length
	err := n.enterStep(ctx, stepInstalling, fmt.Sprintf("applying in try mode; Talos rolls back after %s unless the change is confirmed", length), func(r *Record) {
		r.Tried = time.Now().UTC()
		r.TryEnds = r.Tried.Add(length + 2*n.r.o.Timeouts.Call) // the node is read, and then gets the config
	})
	if err != nil {
		return transition{}, err
	}
	checking := "checking that it stays healthy at " + cmp.Or(n.record.NewHost, n.record.Host)
	if n.awaitsDiagnostics() {
		checking += "; that takes minutes, because its kubelet cannot be probed, and Talos has to run its diagnostics"
	}
	t, err := apply(lifecycle.Verifying, checking+until(n.record.Tried.Add(length)))(ctx, n)
	if t.State == lifecycle.Verifying {
		t.Change = func(r *Record) { r.TryEnds = time.Now().UTC().Add(length) }
	}
	return t, err
}

// tryTimeout returns the time of the node's timer, or 0 outside of a trial.
func (w *Work) tryTimeout() time.Duration {
	if w.n.trial == nil {
		return 0
	}
	return w.n.trial.length
}

// endTrial keeps the change, or waits until the node has undone it.
func endTrial(ctx context.Context, n *node) (transition, error) {
	host := cmp.Or(n.record.NewHost, n.record.Host)
	n.r.o.Configs.Move(n.record.Node, host)
	var objection error
	err := n.probation(ctx, host)
	if err == nil {
		objection = n.objection(ctx)
	} else if errors.Is(err, ErrWithdrawn) {
		objection, err = err, nil
	}
	if err == nil && objection == nil {
		err = n.r.kind.Verify(ctx, &Work{n: n})
	}
	switch {
	case ctx.Err() != nil:
		return transition{}, ctx.Err()
	case lifecycle.IsStoreError(err):
		return transition{}, err
	case err == nil && objection == nil:
		message := "the change is confirmed"
		if n.trial.broken {
			message = "it keeps the change; whether that repairs it is not verified yet"
		}
		return transition{State: lifecycle.Uncordoned, Message: message, Change: func(r *Record) { r.Host, r.Tried, r.TryEnds = host, time.Time{}, time.Time{} }}, nil
	}
	n.wave.leave(n.record.Node, err != nil)
	left := n.leftovers(ctx, host)
	if errors.Is(err, errUnhealthy) {
		trying, cancel := context.WithDeadline(ctx, n.record.Tried.Add(n.trial.length))
		err = fmt.Errorf("%w%s", err, n.readCauses(trying, host))
		cancel()
	}
	if err := n.enterStep(ctx, stepNone, "waiting for the rollback: "+summarizeFailure(cmp.Or(err, objection))+left+until(n.undone()), nil); err != nil {
		return transition{}, err
	}
	back, errUndo := n.awaitUndo(ctx)
	if f, stranded := errors.AsType[*failure](errUndo); stranded && err != nil {
		f.err = fmt.Errorf("%w; %w", err, f.err)
	}
	switch {
	case errUndo != nil:
		return transition{}, errUndo
	case objection != nil:
		return n.giveBack(ctx, objection)
	case errors.Is(err, errWave):
		t, errGive := n.giveBack(ctx, fmt.Errorf("cluster %s: %w: %s was rolled back, because %w", n.r.o.Cluster, ErrParked, n.record.Node, err))
		t.Message, t.Change = "rolled back, because "+err.Error(), func(r *Record) { r.Tried, r.TryEnds = time.Time{}, time.Time{} }
		return t, errGive
	case errors.Is(err, errUnhealthy):
		return transition{}, n.describeRollback(ctx, err, back, left)
	}
	return transition{}, Failure(VerdictConfig, "confirm its new config: %w", err)
}

func (n *node) describeRollback(ctx context.Context, cause error, host, leftovers string) *failure {
	kept := n.describeKeptSettings(ctx, host)
	err := fmt.Errorf("%w; it has rolled back to its previous config, and responds at %s%s%s", cause, host, leftovers, kept)
	f := &failure{verdict: VerdictUndone, err: err, hint: remedies[VerdictUndone].hint}

	if leftovers != "" {
		f.hint = advice.Format("%s; %s", f.hint, leftoversHint)
	}
	if kept != "" {
		reboot := advice.Reboot.Of(n.r.o.Cluster, n.record.Node)
		f.hint = advice.Format("%s; to end what its kernel keeps, run %s", f.hint, advice.Text(reboot.Inline()))
	}

	return f
}

// summarizeFailure leaves the quoted logs to the result of the node.
func summarizeFailure(err error) string {
	const mostWords = 20
	problem, unhealthy := strings.CutPrefix(err.Error(), errUnhealthy.Error()+": ")
	if words := strings.Fields(problem); unhealthy && len(words) > mostWords {
		return strings.Join(words[:mostWords], " ") + " …"
	}
	return problem
}

// undone returns when the timer of the trial has certainly run out. The records of released versions lack its end.
func (n *node) undone() time.Time {
	return cmp.Or(n.record.TryEnds, n.record.Tried.Add(n.r.o.Timeouts.Try)).Add(n.r.o.Timeouts.Poll)
}

// hosts returns where the node may answer during its trial.
func (n *node) hosts() []string {
	return slices.Compact([]string{cmp.Or(n.record.NewHost, n.record.Host), n.record.Host})
}

// restore sends the node its previous config, unless it runs that. It returns errors.ErrUnsupported if only the timer may
// change the node.
func (n *node) restore(ctx context.Context, host string) error {
	if n.r.o.Configs == nil || n.record.Previous == "" || n.r.requireNotHeld(ctx, n.record.Node) != nil {
		return errors.ErrUnsupported
	}
	return n.r.o.Configs.Restore(ctx, n.record, host)
}

// takeBackTrial reports whether the node of an interrupted turn runs the config from before its trial, so that no timer matters.
func (r *Runner) takeBackTrial(ctx context.Context, record Record) bool {
	if record.TryEnds.IsZero() {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, 2*r.o.Timeouts.Call+r.o.Timeouts.Poll)
	defer cancel()

	n := &node{r: r, record: record}
	isRestored := func(host string) bool { return n.restore(ctx, host) == nil }

	if slices.ContainsFunc(n.hosts(), isRestored) {
		return true
	}

	// An MTU is set back in a step of its own.
	return clock.Sleep(ctx, r.o.Timeouts.Poll) == nil && slices.ContainsFunc(n.hosts(), isRestored)
}

// inheritTrial lets the first record of a turn know the timer that an interrupted turn has left running.
func (r *Record) inheritTrial(earlier Record) {
	if earlier.State != lifecycle.Failed && time.Now().Before(earlier.TryEnds) {
		r.TryEnds = earlier.TryEnds
		r.Previous = earlier.Previous
	}
}

// endInheritedTrial comes before a new trial, because Talos would roll that back to the config of the earlier one.
func (n *node) endInheritedTrial(ctx context.Context) error {
	if n.record.TryEnds.IsZero() {
		return nil
	}

	if time.Now().Before(n.undone()) && !n.r.takeBackTrial(ctx, n.record) {
		if err := n.enterStep(ctx, step(n.record.Step), awaitingInterruptedTrial+until(n.undone()), nil); err != nil {
			return err
		}

		if err := clock.Sleep(ctx, time.Until(n.undone())); err != nil {
			return err
		}
	}

	return n.enterStep(ctx, step(n.record.Step), "the interrupted try mode change is rolled back", func(r *Record) { r.TryEnds = time.Time{} })
}

// rollBack returns when the node has taken its previous config, or else when the timer has run out.
func (n *node) rollBack(ctx context.Context) error {
	for time.Now().Before(n.undone()) {
		for _, host := range n.hosts() {
			n.r.o.Configs.Move(n.record.Node, host)
			if n.restore(ctx, host) == nil {
				message := "it runs its previous config; waiting until it is healthy" + until(time.Now().Add(n.r.o.Timeouts.Verify))
				return n.enterStep(ctx, step(n.record.Step), message, func(r *Record) { r.TryEnds = time.Now().UTC() })
			}
		}
		if err := clock.Sleep(ctx, min(n.r.o.Timeouts.Poll, time.Until(n.undone()))); err != nil {
			return err
		}
	}
	return nil
}

// awaitUndo ends the trial, and returns where the node is healthy then. That is its new address only if an earlier
// process has kept the change. A control plane must stay so for longer than Talos needs to notice a sick etcd.
func (n *node) awaitUndo(ctx context.Context) (string, error) {
	if err := n.rollBack(ctx); err != nil {
		return "", err
	}
	limits, settle := n.r.o.Timeouts, time.Duration(0)
	if n.record.Role == ControlPlane {
		settle = 5 * limits.Poll
	}
	for since, deadline := time.Now(), time.Now().Add(limits.Verify); ; {
		switch host, problem := n.locate(ctx); {
		case problem == "" && time.Now().Before(deadline) && n.isAPIDown(ctx):
			// The outage may have another cause, so it does not fail a healthy node at the deadline.
			since = time.Now()
		case problem == "" && time.Since(since) >= settle:
			return host, nil
		case problem == "":
		case time.Now().After(deadline):
			return "", Failure(VerdictStranded, "it should have rolled back to its previous config, but %s", problem)
		default:
			since = time.Now()
		}
		if err := clock.Sleep(ctx, limits.Poll); err != nil {
			return "", err
		}
	}
}

// locate returns where the node answers after its trial, and what is wrong with it. A rollback that Talos has refused may
// have stopped the timer, so it is repeated.
func (n *node) locate(ctx context.Context) (host, problem string) {
	var d diagnosis
	for _, host = range n.hosts() {
		n.r.o.Configs.Move(n.record.Node, host)
		if d = n.ailment(ctx, host); d.answers {
			break
		}
	}
	if d.answers && n.trial != nil {
		if err := n.restore(ctx, host); err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return host, err.Error()
		}
	}
	if i := slices.IndexFunc(d.failures, func(f talos.Failure) bool { return f.Outdated && f.Persistent() }); i >= 0 && d.problem == "" {
		return host, "its controller " + d.failures[i].Source + " has not retried with that config"
	}
	if d.problem == "" && n.isObjectNotReady(ctx, d.object) {
		return host, "its Node object is not Ready"
	}
	return host, d.problem
}

// isObjectNotReady asks Kubernetes itself, because Talos keeps the last status that it saw while its API server was down.
// The next plan would refuse such a node. It is false if Kubernetes cannot tell.
func (n *node) isObjectNotReady(ctx context.Context, name string) bool {
	if n.r.o.NoDrain || n.record.Repair {
		return false
	}
	object, err := n.r.nodeObject(ctx, name)
	return err == nil && !object.Ready
}

// isAPIDown asks Kubernetes after the rollback of a control plane, because an API server without probes is a ready pod before
// it serves. The run could not release its Lease then, and the plan of the revert would be refused (I24).
func (n *node) isAPIDown(ctx context.Context) bool {
	if n.record.Role != ControlPlane || n.r.o.NoDrain || n.record.Repair {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call)
	defer cancel()
	_, err := n.r.o.Kubernetes.Nodes(ctx)
	return err != nil
}
