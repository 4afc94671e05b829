package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/clock"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// A running node needs no registry, no name server and no client of its kubelet for a while. So a change of these is probed.

const (
	probePull, probeResolve, probeKubelet = "pull from ", "resolve names", "serve its kubelet API"
	// probeAttempts is how often in a row a probe must fail.
	probeAttempts = 2
)

// probes are the active checks of one change on one node. Only those count that passed before it.
type probes struct {
	observers []machineconfig.Observer
	timeout   time.Duration
	passed    []string
	failures  int
}

// probeBefore notes what the node can do with its old config, and says what cannot be verified.
func (n *node) probeBefore(ctx context.Context, d Drift) error {
	p, began := &probes{observers: slices.Collect(maps.Keys(d.Observers)), timeout: 2 * n.r.o.Timeouts.Call}, time.Now()
	var failed []string
	for name, err := range n.probe(ctx, p, n.record.Host) {
		if err == nil {
			p.passed = append(p.passed, name)
		} else if name != probeKubelet { // Talos' diagnostic stands in for it
			failed = append(failed, name)
		}
	}
	slices.Sort(p.passed)
	slices.Sort(failed)
	if len(failed) == 0 { // otherwise the timeout has set the pace
		p.timeout += 2 * time.Since(began)
	}
	if n.probes = p; len(failed) == 0 {
		return ctx.Err()
	}
	return n.r.announce(ctx, []Record{n.record}, "not verified: it cannot "+strings.Join(failed, " or ")+" with its current config either")
}

func (p *probes) uses(observer machineconfig.Observer) bool {
	return p != nil && slices.Contains(p.observers, observer)
}

// probe runs the probes of the change's observers, and returns their results by name.
func (n *node) probe(ctx context.Context, p *probes, host string) map[string]error {
	results := map[string]error{}
	if p.uses(machineconfig.ObserveResolver) {
		if results[probeResolve] = n.r.talos.ProbeResolver(ctx, host, p.timeout); results[probeResolve] != nil && slices.Contains(p.passed, probeResolve) {
			return results // the pulls would only run into their timeout
		}
	}
	if p.uses(machineconfig.ObservePull) || p.uses(machineconfig.ObserveResolver) {
		pulls, err := n.r.talos.ProbeRegistries(ctx, host, p.timeout)
		for registry, err := range pulls {
			results[probePull+registry] = err
		}
		if err != nil {
			results[probePull+"any registry"] = err
		}
	}
	if p.uses(machineconfig.ObserveKubelet) {
		results[probeKubelet] = n.callKubelet(ctx, host)
	}
	return results
}

func (n *node) callKubelet(ctx context.Context, host string) error {
	seen := n.r.inspect(ctx, host)
	if seen.Kubernetes.Name == "" {
		return cmp.Or(seen.Err, errors.New("it does not report the name of its Node"))
	}
	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call)
	defer cancel()
	return n.r.kubernetes.ProbeKubelet(ctx, seen.Kubernetes.Name)
}

// brokenProbe names what the node could do before its change, and cannot do now. final is true after several failures.
func (n *node) brokenProbe(ctx context.Context, host string) (problem string, final bool) {
	p := n.probes
	if p == nil || len(p.passed) == 0 {
		return "", false
	}
	results := n.probe(ctx, p, host)
	for _, name := range slices.Sorted(maps.Keys(results)) {
		if err := results[name]; err != nil && (slices.Contains(p.passed, name) || name == probePull+"any registry") {
			p.failures++
			return fmt.Sprintf("it can no longer %s: %v", name, err), p.failures >= probeAttempts && name != probeKubelet // an approver may be slow
		}
	}
	p.passed = nil
	return "", false
}

// awaitsDiagnostics reports whether only Talos' diagnostics can tell that the restarted kubelet serves its API.
func (p *probes) awaitsDiagnostics() bool {
	return p.uses(machineconfig.ObserveKubelet) && !slices.Contains(p.passed, probeKubelet)
}

// probeAfterReboot returns a failure if the node has lost something with its staged config.
func (n *node) probeAfterReboot(ctx context.Context) error {
	for deadline := time.Now().Add(n.r.o.Timeouts.Verify); ; {
		switch problem, final := n.brokenProbe(ctx, n.record.Host); {
		case problem == "":
			return nil
		case final || time.Now().After(deadline):
			return cmp.Or(ctx.Err(), Failure(VerdictNotReady, "it has booted its new config, but %s", problem))
		}
		if err := clock.Sleep(ctx, n.r.o.Timeouts.Poll); err != nil {
			return err
		}
	}
}
