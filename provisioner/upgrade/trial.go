package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/provisioner/clock"
	"github.com/talos-provision/provision/provisioner/lifecycle"
)

// A trial is a change that the node undoes by itself after Timeouts.Try. The loop only lets it be kept if the node
// stays healthy meanwhile. Whatever else happens, it waits for the timer.

// restarting lets a trial of an earlier process run out, and begins again. Nobody has watched the node since, and a second
// try on top of the first would make that one what the node goes back to.
func restarting(step handler) handler {
	return func(ctx context.Context, n *node) (transition, error) {
		if !n.resumed || n.record.Tried.IsZero() {
			return step(ctx, n)
		}
		if err := n.enterStep(ctx, lifecycle.Step(n.record.Step), "waits until Talos has undone the interrupted trial"+until(n.undone()), nil); err != nil {
			return transition{}, err
		}
		host, err := n.awaitUndo(ctx)
		return transition{State: Gated, Message: "its change is tried again", Change: func(r *Record) { r.Host, r.Tried = host, time.Time{} }}, err
	}
}

// beginTrial stores when the timer begins at the earliest, and lets the kind change the node.
func beginTrial(ctx context.Context, n *node) (transition, error) {
	message := fmt.Sprintf("tries the change, which undoes itself after %s unless it is kept", n.r.o.Timeouts.Try)
	if err := n.enterStep(ctx, stepInstalling, message, func(r *Record) { r.Tried = time.Now().UTC() }); err != nil {
		return transition{}, err
	}
	return apply(Verifying, "waits whether it stays healthy at "+cmp.Or(n.record.NewHost, n.record.Host)+until(n.undone()))(ctx, n)
}

// endTrial keeps the change, or waits until the node has undone it.
func endTrial(ctx context.Context, n *node) (transition, error) {
	host := cmp.Or(n.record.NewHost, n.record.Host)
	n.r.o.Configs.Move(n.record.Node, host)
	var objection error
	err := n.probation(ctx, host)
	if err == nil {
		objection = n.objection(ctx)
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
		return transition{State: Uncordoned, Message: "it keeps the change", Change: func(r *Record) { r.Host, r.Tried = host, time.Time{} }}, nil
	}
	if err := n.enterStep(ctx, stepNone, fmt.Sprintf("waits until it has undone the change: %v%s", cmp.Or(err, objection), until(n.undone())), nil); err != nil {
		return transition{}, err
	}
	back, errUndo := n.awaitUndo(ctx)
	switch {
	case errUndo != nil:
		return transition{}, errUndo
	case objection != nil:
		return n.giveBack(ctx, objection)
	case errors.Is(err, errUnhealthy):
		return transition{}, Failure(VerdictUndone, "%w; it has gone back to its previous config, and answers at %s", err, back)
	}
	return transition{}, Failure(VerdictConfig, "keep its new config: %w", err)
}

var errUnhealthy = errors.New("it was not healthy with the new config")

// probation returns nil when the node has been healthy for a while, and its cluster is too. Kubernetes needs almost a
// minute to notice a kubelet that it has lost.
func (n *node) probation(ctx context.Context, host string) error {
	limits := n.r.o.Timeouts
	needed, deadline := min(12*limits.Poll, limits.Try/3), n.record.Tried.Add(limits.Try)
	for since := time.Now(); ; {
		problem := n.ailment(ctx, host)
		if problem != "" {
			since = time.Now()
		} else if time.Since(since) >= needed {
			found, err := n.r.unhealthy(ctx, n.record.Node)
			if err != nil || len(found) == 0 && time.Now().Before(deadline) {
				return err
			}
			problem = textOf(found)
		}
		if time.Now().After(deadline) || problem != "" && since.Add(needed).After(deadline) {
			return fmt.Errorf("%w: %s", errUnhealthy, cmp.Or(problem, "the time of its trial ran out"))
		}
		if err := clock.Sleep(ctx, limits.Poll); err != nil {
			return err
		}
	}
}

// ailment looks at the node over a new connection, and says what is wrong with it.
func (n *node) ailment(ctx context.Context, host string) string {
	seen := n.r.inspect(ctx, host)
	switch {
	case !seen.Reached:
		return fmt.Sprintf("it does not answer at %s", host)
	case n.record.UUID != "" && seen.Facts.UUID != "" && !sameUUID(n.record.UUID, seen.Facts.UUID):
		return "another machine answers at " + host
	case unready(seen) != "":
		return unready(seen)
	case seen.Kubernetes.Registered && !seen.Kubernetes.Ready:
		return "it is not Ready in Kubernetes"
	}
	return ""
}

// undone returns when the timer of the trial has certainly run out.
func (n *node) undone() time.Time {
	return n.record.Tried.Add(n.r.o.Timeouts.Try + n.r.o.Timeouts.Poll)
}

// awaitUndo waits until the timer has run out, and returns where the node answers then. That is its new address only if
// the change was kept.
func (n *node) awaitUndo(ctx context.Context) (host string, err error) {
	limits := n.r.o.Timeouts
	if err := clock.Sleep(ctx, time.Until(n.undone())); err != nil {
		return "", err
	}
	for deadline := time.Now().Add(limits.Verify); ; {
		var problem string
		for _, host := range []string{cmp.Or(n.record.NewHost, n.record.Host), n.record.Host} {
			n.r.o.Configs.Move(n.record.Node, host)
			if problem = n.ailment(ctx, host); problem == "" {
				return host, nil
			}
		}
		if time.Now().After(deadline) {
			return "", Failure(VerdictStranded, "it should have gone back to its previous config, but %s", problem)
		}
		if err := clock.Sleep(ctx, limits.Poll); err != nil {
			return "", err
		}
	}
}
