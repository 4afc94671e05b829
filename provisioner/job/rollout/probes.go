package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

// A node is Ready for as long as its kubelet reports, even if it cannot start a pod. So every change is followed by probes of
// what the node is for (I21). Only those count that passed before the change, or when the rollout began.

// The probes. Their names complete "it can no longer", and are stored in records.
const (
	probeResolve   = "resolve names"
	probePod       = workloads.ProbeName
	probeTraffic   = "pass traffic to a pod"
	probeLookup    = "look up a Service"
	probeKubelet   = "serve its kubelet API"
	probeEvictions = "keep its pods"
	probeAPI       = "reach the Kubernetes API from a pod"
	probeOwnAPI    = probeAPI + " at its own API server"
	// probePull is followed by a registry, probePeer by another node, and probePort by a number.
	probePull = "pull from "
	probePeer = "be reached by "
	probePort = "be reached on port "
)

// probePatience is for how many polls a probe must fail in try mode.
const probePatience = 6

// probes are the active checks of one change on one node.
type probes struct {
	observers []compare.Observer
	timeout   time.Duration
	// passed are the probes that passed before the change.
	passed []string
	// isBaseline is true while those are collected, and confirmed has those that have passed again.
	isBaseline bool
	confirmed  []string
	// restrictsPort may be nil.
	restrictsPort func(port int) bool
	// object is the name of the Node object, and image the last known sandbox image.
	object, image string
	lookupImage   string
	// before is nil if an earlier process has made the change.
	before       *workloads.NodeStatus
	failingSince time.Time
	// lastLoss is the result of the last attempt that the timer has not cut off.
	lastLoss probeResult
	network  networkWatch
	// lostEarlier are the probes that only count because they passed when the rollout began.
	lostEarlier []string
	// podPassedAhead is true if the probe pod has passed while the node was proving that it stays ready.
	podPassedAhead bool
}

// probeResult is the result of one probe.
type probeResult struct {
	name string
	err  error
}

func (p *probes) uses(observer compare.Observer) bool {
	return p != nil && slices.Contains(p.observers, observer)
}

func (p *probes) hasPassed(name string) bool { return p != nil && slices.Contains(p.passed, name) }

// hasWaived reports whether the probe pod has started before the change, and has not passed this probe.
func (p *probes) hasWaived(name string) bool { return p.hasPassed(probePod) && !p.hasPassed(name) }

// newProbes returns the probes of a turn, with the results that its record has.
func (n *node) newProbes(ctx context.Context) *probes {
	p := &probes{timeout: 2 * n.r.o.Timeouts.Call, passed: n.record.Probes, object: n.record.KubernetesName}
	if p.object == "" && !n.r.o.NoDrain { // the only node of a cluster is not cordoned
		if k := n.r.inspect(ctx, n.record.Host).Kubernetes; !k.Unregistered {
			p.object = k.Name
		}
	}
	return p
}

// probeBefore notes what the node can do before its change, and says what cannot be verified.
func (n *node) probeBefore(ctx context.Context, d Drift) error {
	p := n.newProbes(ctx)
	p.observers, p.passed = slices.Collect(maps.Keys(d.Observers)), nil
	p.restrictsPort = d.RestrictsPort
	p.isBaseline = true
	defer func() { p.isBaseline = false }()
	n.probes = p
	if status, err := n.readNodeStatus(ctx); err == nil {
		p.before = &status
	}
	var unverified []string
	names := []string{probeResolve, probeKubelet, probeEvictions}
	if p.uses(compare.ObservePull) || p.uses(compare.ObserveResolver) { // the probe pod only needs one registry
		names = append(names, probePull)
	}
	switch atStart := n.r.passedAtStart[n.record.Node]; {
	case n.interruptsCNI(d):
		unverified = append(unverified, "no probe pod runs, because the CNI may not work until the whole cluster has this change")
	case n.wave != nil && slices.Contains(atStart, probeLookup): // waves follow within minutes, and drain no node
		p.passed = slices.Clone(atStart)
	default:
		names = append(names, probePod)
		if p.uses(compare.ObserveTraffic) {
			names = append(names, probePeer, probePort)
		}
	}
	began := time.Now()
	for result := range n.runProbes(ctx, n.record.Host, names) {
		switch {
		case result.err == nil:
			p.passed = append(p.passed, result.name)
		case errors.Is(result.err, errors.ErrUnsupported), result.name == probeKubelet: // Talos' diagnostic stands in for the latter
		case strings.HasPrefix(result.name, probePeer), strings.HasPrefix(result.name, probePort): // many are closed on purpose
		case n.hasLostInRollout(result): // its own change may cure it
			p.passed = append(p.passed, result.name)
			p.lostEarlier = append(p.lostEarlier, result.name)
		default:
			unverified = append(unverified, fmt.Sprintf("it cannot %s before the change: %v", result.name, result.err))
		}
	}
	if len(unverified) == 0 || p.hasPassed(probePod) {
		p.timeout += 2 * time.Since(began)
	}
	if len(unverified) == 0 || ctx.Err() != nil {
		return ctx.Err()
	}
	return n.r.announce(ctx, []Record{n.record}, "not verified: "+strings.Join(unverified, "; "))
}

// interruptsCNI reports whether a change takes the CA, the tokens or the endpoint away that the pods of a CNI use.
func (n *node) interruptsCNI(d Drift) bool {
	return n.record.Role == ControlPlane && n.r.switchesCA.Load() || len(d.Breaks) > 0 && n.r.o.Rotation == nil
}

// runProbes runs some probes in the order in which one failure explains the next.
func (n *node) runProbes(ctx context.Context, host string, names []string) iter.Seq[probeResult] {
	return func(yield func(probeResult) bool) {
		for _, kind := range []string{probeResolve, probePull, probePod, probePeer, probePort, probeKubelet, probeEvictions} {
			if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, kind) }) {
				continue
			}
			for _, result := range n.runProbe(ctx, host, kind) {
				if !yield(result) {
					return
				}
			}
		}
	}
}

func (n *node) runProbe(ctx context.Context, host, kind string) []probeResult {
	var err error
	switch kind {
	case probePull:
		return n.pullFromRegistries(ctx, host)
	case probeResolve:
		err = n.resolveName(ctx, host)
	case probePod:
		return n.probeWithPod(ctx, host)
	case probePeer:
		return n.probeFromPeers(ctx, host)
	case probePort:
		return n.probePorts(ctx, host)
	case probeKubelet:
		err = n.callKubelet(ctx)
	case probeEvictions:
		err = n.checkEvictions(ctx)
	}
	return []probeResult{{kind, err}}
}

func (n *node) pullFromRegistries(ctx context.Context, host string) (results []probeResult) {
	pulls, err := n.r.o.Talos.ProbeRegistries(ctx, host, n.probes.timeout)
	if err != nil {
		return []probeResult{{probePull + "any registry", err}}
	}
	for _, registry := range slices.Sorted(maps.Keys(pulls)) {
		results = append(results, probeResult{probePull + registry, pulls[registry]})
	}
	return append(results, probeResult{probePull + "any registry", nil})
}

func (n *node) resolveName(ctx context.Context, host string) error {
	timeout := n.probes.timeout
	if !n.probes.hasPassed(probeResolve) && !n.probes.uses(compare.ObserveResolver) {
		timeout = n.r.o.Timeouts.Call / 3 // a site without a name server waits this long for every node
	}
	return n.r.o.Talos.ProbeResolver(ctx, host, timeout)
}

func (n *node) callKubelet(ctx context.Context) error {
	if n.probes.object == "" {
		return errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call)
	defer cancel()
	return n.r.o.Kubernetes.ProbeKubelet(ctx, n.probes.object)
}

// findLoss returns the first probe that passed before the change and fails now, or the zero value.
func (n *node) findLoss(ctx context.Context, host string) probeResult {
	names := n.probes.passed
	if n.probes.podPassedAhead {
		names = namesExcept(names, []string{probePod})
	}
	for result := range n.runProbes(ctx, host, names) {
		if loss := n.probes.judge(result); loss.err != nil {
			return loss
		}
	}
	return probeResult{}
}

// judge is asLoss for a result that may end the probes.
func (p *probes) judge(result probeResult) probeResult {
	if result.err == nil && !slices.Contains(p.confirmed, result.name) {
		p.confirmed = append(p.confirmed, result.name)
	}

	return p.asLoss(result)
}

// asLoss returns the zero value unless a result counts against the node. The Service for DNS only goes when somebody removes it.
func (p *probes) asLoss(result probeResult) probeResult {
	switch {
	case result.err == nil, !p.hasPassed(result.name), errors.Is(result.err, errors.ErrUnsupported), errors.Is(result.err, workloads.ErrNoDNS):
		return probeResult{}
	case slices.Contains(p.lostEarlier, result.name):
		result.err = fmt.Errorf("%w (this began earlier in the rollout, before the node's own change)", result.err)
	}
	return result
}

func (r probeResult) describeLoss() string {
	return fmt.Sprintf("it can no longer %s: %v", r.name, r.err)
}

// brokenProbe names what the node has lost in try mode. final is true once that has lasted.
func (n *node) brokenProbe(ctx context.Context, host string) (problem string, final bool) {
	p, began := n.probes, time.Now()
	loss := n.findLoss(ctx, host)
	if loss.err == nil {
		p.failingSince = time.Time{}
		p.lastLoss = probeResult{}
		return "", false
	}
	if ctx.Err() != nil && p.lastLoss.err != nil { // the end of try mode fails whichever probe is running
		return p.lastLoss.describeLoss(), false
	}
	p.lastLoss = loss
	p.failingSince = cmp.Or(p.failingSince, began)
	lasts := began.Sub(p.failingSince) >= probePatience*n.r.o.Timeouts.Poll
	awaitsApprover := loss.name == probeKubelet && (p.uses(compare.ObserveKubelet) || p.uses(compare.ObserveAddresses))
	return loss.describeLoss(), lasts && !awaitsApprover
}

// awaitsDiagnostics reports whether only Talos' diagnostics can tell that the restarted kubelet serves its API.
func (n *node) awaitsDiagnostics() bool {
	return n.probes.uses(compare.ObserveKubelet) && !n.probes.hasPassed(probeKubelet) && !n.record.Repair
}

// isProbed is false for tasks that leave the work of their node alone, and for an API server, whose node has a further task.
func (n *node) isProbed() bool {
	r := n.record
	if r.Disruption == DisruptionReboot {
		return !r.Relieves
	}
	return r.Component == ComponentManifests || n.r.o.Software == SoftwareKubernetes && r.Component != string(talos.APIServer)
}

// recordProbes runs the probes before a change that cannot undo itself. The record keeps the result, so that neither a retry nor
// a repair takes a broken node for its usual self.
func (n *node) recordProbes(ctx context.Context) error {
	r := n.record
	if !n.isProbed() || r.Repair || r.Probes != nil {
		return nil
	}
	var drift Drift
	switch {
	case r.Component == componentStaged:
		drift = n.r.o.Configs.Drift(ctx, r.Node, r.Host, r.Target.String())
	case r.Component == ComponentManifests && n.r.o.Software.kind().Configures: // they have kube-proxy and the CNI
		drift.Observers = map[compare.Observer][]string{compare.ObserveTraffic: nil}
	}
	if err := n.probeBefore(ctx, drift); err != nil {
		return err
	}
	n.record.Probes = n.probes.passed
	return nil
}

// thenProbe is for the drain, which makes room for the pod on a full node.
func thenProbe(step handler) handler {
	return func(ctx context.Context, n *node) (transition, error) {
		t, err := step(ctx, n)
		if err != nil || n.over {
			return t, err
		}
		return t, n.recordProbes(ctx)
	}
}

// probeFirst is for a step that commits the node to its change. No time may pass after its guards (I18).
func probeFirst(step handler) handler {
	return func(ctx context.Context, n *node) (transition, error) {
		if err := n.recordProbes(ctx); err != nil {
			return transition{}, err
		}
		return step(ctx, n)
	}
}

// probePodAhead uses the pauses between the looks at a rebooted node for the slowest probe. The result only counts while the
// node stays ready.
func (n *node) probePodAhead(ctx context.Context, isReady bool) {
	p := n.probes
	switch {
	case !p.hasPassed(probePod):
	case !isReady:
		p.podPassedAhead = false
	case !p.podPassedAhead:
		isLoss := func(result probeResult) bool { return p.judge(result).err != nil }
		p.podPassedAhead = !slices.ContainsFunc(n.probeWithPod(ctx, n.record.Host), isLoss)
	}
}

// awaitProbes waits until the node can do what it could before its change. A CNI may need minutes after a reboot.
func (n *node) awaitProbes(ctx context.Context) error {
	if len(n.record.Probes) == 0 {
		return nil
	}
	if n.probes == nil {
		n.probes = n.newProbes(ctx)
	}
	limits := n.r.o.Timeouts
	for deadline := time.Now().Add(limits.Verify); ; {
		loss := n.findLoss(ctx, n.record.Host)
		switch {
		case loss.err == nil, ctx.Err() != nil:
			return ctx.Err()
		case time.Now().After(deadline):
			return &failure{verdict: VerdictNotReady, err: errors.New("the change was applied, but " + loss.describeLoss()), hint: probeHint}
		}
		n.deleteShutDownPods(ctx)
		if err := n.bide(ctx, loss.describeLoss(), deadline); err != nil {
			return err
		}
	}
}

var probeHint = advice.Format("%s probes it again", finding.ResumeHint)
