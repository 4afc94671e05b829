package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/clock"
	"github.com/talos-provision/provision/provisioner/talos"
)

var errUnhealthy = errors.New("it was not healthy with the new config")

// The length of a probation, in polls. Kubernetes needs almost a minute to notice a kubelet that it has lost. Talos runs its
// diagnostics once a minute, and needs up to three minutes to report one (controllers/runtime/diagnostics.go).
const usualProbation, diagnosticsProbation = 12, 40

// probation returns nil when the node has been healthy for a while, and its cluster and its wave are too.
func (n *node) probation(ctx context.Context, host string) error {
	limits := n.r.o.Timeouts
	needed, deadline := min(usualProbation*limits.Poll, limits.Try/3), n.record.Tried.Add(n.trial.length)
	if n.probes.awaitsDiagnostics() {
		needed = min(diagnosticsProbation*limits.Poll, n.trial.length/2)
	}
	passed := false
	for since, last := time.Now(), "try mode timed out"; ; {
		d := n.ailment(ctx, host)
		problem, final := cmp.Or(d.crash, d.problem), d.crash != ""
		n.trial.countFailures(d, problem == "")
		if problem != "" {
			since, passed = time.Now(), false
		} else if time.Since(since) >= needed && !passed && time.Now().Before(deadline) {
			var err error
			if problem, final, err = n.lastChecks(ctx, host, d, deadline); err != nil {
				return err
			}
			passed = problem == ""
		}
		last = cmp.Or(problem, last) // the timer may have cured it just now
		late := !time.Now().Before(deadline)
		switch confirmed, failure := n.wave.report(n.record.Node, passed && !late); {
		case confirmed:
			return nil
		case final, !passed && (late || problem != "" && since.Add(needed).After(deadline)), late && n.wave == nil:
			return fmt.Errorf("%w: %s", errUnhealthy, last)
		case failure != nil, late:
			return cmp.Or(failure, errWave)
		}
		if err := n.bide(ctx, problem, deadline); err != nil {
			return err
		}
	}
}

// quietPolls is the least distance between two events of a probation.
const quietPolls = 6

// bide says what a probation waits for, if that is news, and sleeps until the next look.
func (n *node) bide(ctx context.Context, problem string, deadline time.Time) error {
	t, poll := n.trial, n.r.o.Timeouts.Poll
	if problem != "" && problem != t.told && time.Since(t.toldAt) >= quietPolls*poll {
		t.told, t.toldAt = problem, time.Now()
		if err := n.r.announce(ctx, []Record{n.record}, "waiting: "+problem+until(deadline)); err != nil {
			return err
		}
	}
	return clock.Sleep(ctx, poll)
}

// lastChecks ends the probation of a node that has stayed healthy. final is true if waiting would not help.
func (n *node) lastChecks(ctx context.Context, host string, d diagnosis, deadline time.Time) (problem string, final bool, _ error) {
	found, err := n.unhealthy(ctx, n.record.Node)
	found = slices.DeleteFunc(found, func(f Finding) bool {
		return f.Node == n.record.Node && (f.Code == CodeFailing || f.Code == CodeRetrying)
	})
	if problem = textOf(found); err != nil || problem != "" { // the node's controllers may only fail because of it
		return problem, false, err
	}
	if problem, final = n.trial.failingController(d); problem != "" {
		return problem, final, nil
	}
	probing, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	if problem, final = n.brokenProbe(probing, host); problem != "" {
		return problem, final, nil
	}
	problem, final = n.brokenChecks(ctx)
	return problem, final, nil
}

// settledFailures is how often a controller must fail on a node that is otherwise healthy. Once is enough after manyAttempts,
// when each further one takes a minute.
const settledFailures, manyAttempts = 2, 8

// provesFailing reports whether a controller has failed often enough since the node has settled.
func (c failureCount) provesFailing(f talos.Failure) bool {
	return !f.Transient && (c.count >= settledFailures || c.count > 0 && f.Attempts >= manyAttempts)
}

// failureCount is how often a controller has failed since the node has settled, and when it last did.
type failureCount struct {
	count int
	last  time.Time
}

// countFailures notes each further failure of a controller. Those during a restart of the kubelet or the API server are normal.
func (t *trial) countFailures(d diagnosis, settled bool) {
	for _, f := range d.failures {
		c, known := t.failures[f.Source]
		if known && f.Last.After(c.last) {
			c.count++
		}
		t.failures[f.Source] = failureCount{c.count, f.Last}
	}
	if !settled {
		clear(t.failures)
	}
}

// failingController names a controller that has not carried out the config yet. One that failed before the trial only has to
// retry, because its old error is not the fault of this config.
func (t *trial) failingController(d diagnosis) (problem string, final bool) {
	for _, f := range d.failures {
		switch inherited := t.inherits(f); {
		case inherited && !f.Outdated:
		case f.Outdated:
			problem = cmp.Or(problem, "its controller "+f.Source+" has not retried with the new config")
		case t.failures[f.Source].provesFailing(f):
			return f.String(), true
		default:
			problem = f.String()
		}
	}
	return problem, false
}

// inherits reports whether a controller failed like this before the trial. Noise of that time excuses only noise.
func (t *trial) inherits(f talos.Failure) bool {
	return slices.ContainsFunc(t.seen.Failures, func(old talos.Failure) bool {
		return old.Source == f.Source && (old.BootTask || old.Attempts > 1) && (!old.Transient || f.Transient)
	})
}

// newDiagnostic names a diagnostic that the node did not have before the trial. Talos has watched it for a minute already.
func (t *trial) newDiagnostic(seen talos.Running) string {
	for _, d := range seen.Diagnostics {
		if !slices.ContainsFunc(t.seen.Diagnostics, func(old talos.Diagnostic) bool { return old.ID == d.ID }) {
			return "Talos reports the diagnostic " + d.ID + ": " + d.Message
		}
	}
	return ""
}
