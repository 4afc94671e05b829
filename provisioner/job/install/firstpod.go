package install

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	health "github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/talos"
)

// A Node is Ready as soon as a CNI has written its config, even if that CNI crashes. So an installation ends with the probe pod
// of a rollout (I21).

// Pods is the Kubernetes API of a cluster.
type Pods interface {
	health.NetworkAPI
	// RunProbePod returns a *workloads.ProbeError unless a new pod starts on the node.
	RunProbePod(ctx context.Context, pod workloads.ProbePod) error
}

const (
	// podTimeout limits one attempt. Further ones follow until budgets.readyTimeout.
	podTimeout = 30 * time.Second
	// podLooks is how often the pod is read in one PollInterval, because it starts within seconds.
	podLooks = 10
	// apiPolls is for how many polls a node waits for a Kubernetes API that this host may never reach.
	apiPolls = 2
)

// podsOfRun lets all nodes of a run share one connection.
type podsOfRun struct {
	run *run

	mu  sync.Mutex
	api Pods
}

// podsOf gives each run a new one, because the cluster may have another endpoint or CA by then.
func (an *activeNodes) podsOf(r *run) *podsOfRun {
	an.mu.Lock()
	defer an.mu.Unlock()

	if last := an.pods[r.Cluster]; last == nil || last.run != r {
		an.pods[r.Cluster] = &podsOfRun{run: r}
	}

	return an.pods[r.Cluster]
}

func (p *podsOfRun) connect(ctx context.Context, n *node) (Pods, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.api != nil {
		return p.api, nil
	}

	api, err := n.env.current().Pods(ctx, n.Cluster)
	if err == nil {
		p.api = api
	}

	return api, err
}

// firstPod is what a node has shown of its ability to start a pod.
type firstPod struct {
	// failsOn is the node as it was when a pod last did not start on it, or nil.
	failsOn *talos.Running
	// unaskedSince is when the first attempt began that could not create a pod.
	unaskedSince time.Time
	// unverified says why the node is Ready without a pod.
	unverified string
}

// startPod returns why the node is not Ready yet, or "". Only a pod that exists and does not start counts against it for long.
func (jn *join) startPod(ctx context.Context, host string, running talos.Running) (obstacle string) {
	n, pod := jn.node, &jn.pod
	began := time.Now()

	err := jn.runProbePod(ctx, host, running)
	if err == nil || errors.Is(err, errors.ErrUnsupported) {
		return ""
	}

	problem := err.Error()

	failed, isOfPod := errors.AsType[*workloads.ProbeError](err)
	if isOfPod && failed.Message != "" {
		if redacted, err := n.admin.Redact(ctx, host, failed.Message); err == nil { // otherwise it is left out (I9)
			problem += ": " + redacted
		}
	}

	if isOfPod && !failed.NotCreated {
		pod.failsOn = &running

		return "it cannot start a pod: " + problem
	}

	pod.unaskedSince = cmp.Or(pod.unaskedSince, began)
	if pod.failsOn != nil || time.Since(pod.unaskedSince) < apiPolls*n.env.opts.PollInterval {
		return "it has not started a pod: " + problem
	}

	pod.unverified = problem

	return ""
}

// runProbePod returns errors.ErrUnsupported if the job does without the pod.
func (jn *join) runProbePod(ctx context.Context, host string, running talos.Running) error {
	n := jn.node

	// A job that gives up its cluster drains nothing either, but its new cluster has an API.
	avoidsAPI := slices.Contains(n.run.approval().Accepted, approval.NoDrain) && !n.run.AcceptDataLoss
	if avoidsAPI || running.Kubernetes.Unregistered || n.env.current().Pods == nil {
		return errors.ErrUnsupported
	}

	image, err := jn.findSandboxImage(ctx, host)
	if err != nil {
		return err
	}

	api, err := n.env.active.podsOf(n.run).connect(ctx, n)
	if err != nil {
		return err
	}

	pod := workloads.ProbePod{Node: running.Kubernetes.Name, Image: image, Timeout: podTimeout, Poll: n.env.opts.PollInterval / podLooks}

	return api.RunProbePod(ctx, pod)
}

// findSandboxImage asks the control planes if the node runs no pod at all, which may be its very fault.
func (jn *join) findSandboxImage(ctx context.Context, host string) (string, error) {
	n := jn.node

	image, failure := n.admin.SandboxImage(ctx, host)
	if failure == nil || errors.Is(failure, errors.ErrUnsupported) {
		return image, failure
	}

	for other, host := range n.env.controlPlaneHosts(ctx, n.run.observer, n.Cluster) {
		if image, err := n.env.adminOf(other).SandboxImage(ctx, host); err == nil {
			return image, nil
		}
	}

	return "", failure
}

// readNetworkFaults quotes the pods of the CNI that keep failing on a node that starts no pod.
func (jn *join) readNetworkFaults(ctx context.Context) (causes []string) {
	n, running := jn.node, jn.pod.failsOn
	if running == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, podTimeout)
	defer cancel()

	api, err := n.env.active.podsOf(n.run).connect(ctx, n)
	if err != nil {
		return nil
	}

	seen := health.Observation{Nodes: []health.Node{{Talos: *running, Object: &health.Object{Name: running.Kubernetes.Name}}}}

	for other, host := range n.env.controlPlaneHosts(ctx, n.run.observer, n.Cluster) {
		admin := n.env.adminOf(other)
		if admin.Inspect(ctx, host).Role != "controlplane" { // only such a config has all values to redact (I9)
			continue
		}

		for _, fault := range seen.SurveyNetwork(ctx, api, admin, host).Faults {
			causes = append(causes, fault.Error())
		}

		break
	}

	return causes
}
