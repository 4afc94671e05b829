package rollout

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

// Nodes share the pod network. A change on one can cut off another, and applications lose requests for as long as that lasts.
// So it is also probed when the rollout begins, and from the start of a probation.

// isNetworkFailure reports whether packets of a running probe pod are lost. DNS without a Ready pod is none, because a drain
// may have evicted that pod.
func (r probeResult) isNetworkFailure() bool {
	return errors.Is(r.err, workloads.ErrProbeUnreachable) || errors.Is(r.err, workloads.ErrLookupFailed)
}

// probeWorkers notes, once, which probes the workers pass whose turns follow the first one. In a large cluster, it only gets to some.
func (r *Runner) probeWorkers(ctx context.Context, plan Plan) (probed bool) {
	if r.passedAtStart != nil || r.o.Rotation != nil {
		return false
	}
	r.passedAtStart = map[string][]string{}
	ctx, cancel := context.WithTimeout(ctx, 2*r.o.Timeouts.Call)
	defer cancel()
	const atOnce = 20 // their polls stay within the rate limit of the Kubernetes client
	var probing errgroup.Group
	probing.SetLimit(atOnce)
	var mu sync.Mutex
	for _, p := range plan.Nodes {
		followsFirst := p.Position > 0 && p.Node != plan.tasks[0].Record.Node
		if p.Role != Worker || !followsFirst || ctx.Err() != nil {
			continue
		}
		probing.Go(func() error {
			n := &node{r: r, record: Record{Node: p.Node, Host: p.Host, Role: p.Role}}
			n.probes = n.newProbes(ctx)
			results := n.probeWithPod(ctx, p.Host)
			mu.Lock()
			defer mu.Unlock()
			for _, result := range results {
				if result.err == nil {
					r.passedAtStart[p.Node] = append(r.passedAtStart[p.Node], result.name)
				}
			}
			return nil
		})
	}
	_ = probing.Wait() // a node's own turn reports what it cannot do
	return true
}

// hasLostInRollout reports whether a probe that fails before the node's change has passed when the rollout began.
func (n *node) hasLostInRollout(result probeResult) bool {
	return result.isNetworkFailure() && !n.record.Repair && slices.Contains(n.r.passedAtStart[n.record.Node], result.name)
}

// networkWatch is what the probe pod has found since a node in try mode has settled.
type networkWatch struct {
	works        bool
	failingSince time.Time
}

// watchPodNetwork probes a node on probation until its pod network has worked once. final is true once a loss has lasted.
// Any other failure is left to the end of the probation.
func (n *node) watchPodNetwork(ctx context.Context, host string) (problem string, final bool) {
	p := n.probes
	switch {
	case p.network.works, !p.hasPassed(probeTraffic) && !p.hasPassed(probeLookup):
		return "", false
	case n.trial.mayEndEarly && !n.trial.hasEvidence: // all probes follow within seconds
		return "", false
	case p.uses(compare.ObserveAddresses): // a CNI gets the whole probation to follow a new address
		return "", false
	}
	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call) // nothing else watches the node meanwhile
	defer cancel()
	began := time.Now()
	for _, result := range n.probeWithPod(ctx, host) {
		switch loss := p.asLoss(result); {
		case loss.isNetworkFailure() && ctx.Err() == nil:
			p.network.failingSince = cmp.Or(p.network.failingSince, began)
			return loss.describeLoss(), time.Since(p.network.failingSince) >= probePatience*n.r.o.Timeouts.Poll
		case loss.err != nil:
			return "", false
		}
	}
	p.network.works = true
	return "", false
}
