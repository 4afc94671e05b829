package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

var errUnhealthy = errors.New("it was not healthy with the new config")

// The length of a probation, in polls. Kubernetes needs almost a minute to notice a kubelet that it has lost. Talos runs its
// diagnostics once a minute, and needs up to three minutes to report one (controllers/runtime/diagnostics.go).
const usualProbation, diagnosticsProbation = 12, 40

// mayEndEarly is true for a change that another node has proven, or that a rotation has generated, if a pod can confirm it.
// While the Kubernetes CA switches, the new static pods stand in for that pod.
func (n *node) mayEndEarly(d Drift) bool {
	generated := n.r.o.Rotation != nil && !d.BesidesSecrets
	startsPods := n.probes.hasPassed(probePod) || generated && n.interruptsCNI(d)
	return (n.task.proven || generated) && startsPods && !n.awaitsDiagnostics()
}

func (n *node) probationLength() time.Duration {
	limits := n.r.o.Timeouts
	if n.awaitsDiagnostics() {
		return min(diagnosticsProbation*limits.Poll, n.trial.length/2)
	}
	return min(usualProbation*limits.Poll, limits.Try/3)
}

// probation is how far a node in try mode has come.
type probation struct {
	// The node must be healthy for needed, counted from since, and before the deadline.
	needed          time.Duration
	since, deadline time.Time
	passed          bool
	nextLook        time.Time
}

// probation returns nil when the node has shown that it is healthy, and its cluster and its wave are too. It returns an
// ErrWithdrawn if the inventory takes back a change that has a problem.
func (n *node) probation(ctx context.Context, host string) error {
	p := &probation{needed: n.probationLength(), deadline: n.record.Tried.Add(n.trial.length), since: time.Now()}
	for last := "try mode timed out"; ; {
		problem, final, err := n.checkProbation(ctx, host, p)
		if err != nil {
			return err
		}
		last = cmp.Or(problem, last) // the timer may have cured it just now
		late := !time.Now().Before(p.deadline)
		switch confirmed, failure := n.wave.report(n.record.Node, p.passed && !late); {
		case confirmed:
			return nil
		case final, !p.passed && (late || problem != "" && p.since.Add(p.needed).After(p.deadline)), late && n.wave == nil:
			return fmt.Errorf("%w: %s", errUnhealthy, last)
		case failure != nil, late:
			return cmp.Or(failure, errWave)
		case problem != "" && n.r.isReverted(ctx, n.record):
			return fmt.Errorf("cluster %s: %w: %w", n.r.o.Cluster, ErrWithdrawn, ErrReverted)
		}
		if err := n.announceWait(ctx, problem, p.deadline); err != nil {
			return err
		}
		if err := clock.Sleep(ctx, time.Until(p.nextLook)); err != nil {
			return err
		}
	}
}

// checkProbation looks at the node once, and runs the probes that are due. final is true if waiting would not help.
func (n *node) checkProbation(ctx context.Context, host string, p *probation) (problem string, final bool, err error) {
	d := n.observeTrial(ctx, host)
	p.nextLook = time.Now().Add(n.r.o.Timeouts.Poll) // an early probe does not prolong the probation
	problem = cmp.Or(d.crash, d.problem)
	if problem != "" {
		p.since = time.Now()
		p.passed = false
		n.probes.network = networkWatch{}
		return problem, d.crash != "", nil
	}
	if p.passed || !time.Now().Before(p.deadline) {
		return "", false, nil
	}
	served := time.Since(p.since) >= p.needed
	if served || n.trial.hasEvidence {
		problem, final, err = n.lastChecks(ctx, host, d, p.deadline)
		p.passed = problem == ""
		p.nextLook = time.Now().Add(n.r.o.Timeouts.Poll)
	}
	if served || p.passed || err != nil {
		return problem, final, err
	}
	n.probes.failingSince = time.Time{} // an early attempt at the last checks can only confirm
	loss, final := n.watchPodNetwork(ctx, host)
	return cmp.Or(loss, problem), final, nil
}

// observeTrial is one look at the node in Talos and in Kubernetes. An eviction ends the trial at once, because more would follow.
func (n *node) observeTrial(ctx context.Context, host string) diagnosis {
	t, d := n.trial, n.ailment(ctx, host)
	status, _ := n.readNodeStatus(ctx) // the API server may be restarting, and the last checks ask again
	if err := n.findEvictions(status); err != nil && n.probes.hasPassed(probeEvictions) && !t.broken {
		d.crash = probeResult{probeEvictions, err}.describeLoss()
	}
	d.problem += t.explainSilence(d, status.LeaseRenewed)
	settled := d.crash == "" && d.problem == ""
	t.countFailures(d, settled)
	if !settled || t.lease.IsZero() {
		t.lease = status.LeaseRenewed
	}
	t.hasEvidence = t.mayEndEarly && settled && status.LeaseRenewed.After(t.lease)
	return d
}

// explainSilence tells a node that has only lost its Talos API from one that has lost its network.
func (t *trial) explainSilence(d diagnosis, lease time.Time) string {
	if d.answers {
		t.silentLease = time.Time{}
		return ""
	}
	t.silentLease = cmp.Or(t.silentLease, lease)
	if !lease.After(t.silentLease) {
		return ""
	}
	return "; its kubelet still reaches Kubernetes, so check that its firewall and routes let this host connect to port 50000"
}

// lastChecks ends the probation of a node that has stayed healthy. final is true if waiting would not help.
func (n *node) lastChecks(ctx context.Context, host string, d diagnosis, deadline time.Time) (problem string, final bool, _ error) {
	found, err := n.unhealthy(ctx, n.record.Node)
	found = slices.DeleteFunc(found, func(f finding.Finding) bool {
		return f.Node == n.record.Node && (f.Code == finding.CodeFailing || f.Code == finding.CodeRetrying)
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
	if lost := n.findLostWorkloads(ctx, host); lost != "" {
		return lost, false, nil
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
		case f.Accepted, inherited && !f.Outdated:
		case t.broken && f.Transient: // the Kubernetes API may only come back with the repair of the next control plane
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
		return old.Source == f.Source && (old.BootTask || old.Attempts > 1) && (!old.Transient || old.SinceBoot || f.Transient)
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
