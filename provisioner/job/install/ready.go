package install

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	health "github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// join is the phase in which an installed node becomes a working member of its cluster.
type join struct {
	node      *node
	guards    *serviceGuards
	waiting   *waiting
	etcd      *etcdBootstrap
	manifests *manifestSync

	// obstacle says why the node was not Ready when it was last asked. ailments are the findings of the verdict then.
	obstacle string
	ailments []health.Finding
	pod      firstPod
	// began is when this process has started to wait. Without one, nobody bootstraps etcd.
	began time.Time
	// restsUntil is when a node that responds slowly is asked again.
	restsUntil time.Time
}

// A node rests for restFactor times as long as its last response took, and at most longestRest. A small machine needs its CPU to
// start the control plane, and questions without a pause would take half of it.
const (
	restFactor  = 5
	longestRest = 30 * time.Second
)

// inspect also notes how long the node may rest.
func (jn *join) inspect(ctx context.Context, host string) talos.Running {
	asked := time.Now()
	running := jn.node.admin.Inspect(ctx, host)

	if took := time.Since(asked); running.Reached && took > jn.node.env.opts.PollInterval/2 {
		jn.restsUntil = time.Now().Add(min(restFactor*took, longestRest))
	}

	return running
}

// awaitService only lets a node that was drained become Ready when its workloads are back (I27).
func (jn *join) awaitService(ctx context.Context) (transition, error) {
	jn.began = time.Now()
	next, err := jn.awaitReady(ctx)

	mayBeDrained := jn.guards.works || jn.node.snapshot().Reinstall
	if err != nil || next.State != lifecycle.Ready || !mayBeDrained || jn.node.env.current().Guards == nil {
		return next, err
	}

	return next, workloadGuard{jn.node}.awaitReturn(ctx, jn.guards.returnToService)
}

// awaitReady is the work of Installed. The node joins its cluster, until Talos is running and
// Kubernetes reports it as Ready. In a new cluster, one node bootstraps etcd before.
func (jn *join) awaitReady(ctx context.Context) (transition, error) {
	return jn.node.watch(ctx, jn.readyTimeLeft(), jn.lookReady, func() (transition, error) {
		if jn.readyTimeLeft() > 0 {
			return jn.awaitReady(ctx)
		}
		return jn.readyFailed(ctx)
	})
}

// readyTimeLeft does not count while a control plane waits for a person, because the bootstrap waits for it. Nor does it
// while a bootstrap step runs.
func (jn *join) readyTimeLeft() time.Duration {
	n := jn.node

	since := latest(n.snapshot().Since, jn.began, n.run.steps.lastWork())
	if waited := n.run.waitedForPerson.Load(); waited != nil {
		since = latest(since, *waited)
	}
	return remaining(since, n.env.budgets().ReadyTimeout)
}

func (jn *join) lookReady(ctx context.Context) (transition, error) {
	n := jn.node

	if time.Now().Before(jn.restsUntil) && jn.readyTimeLeft() > 0 {
		return transition{}, nil
	}
	if err := jn.etcd.bootstrap(ctx); err != nil {
		return transition{}, err
	}
	for _, host := range n.hosts() {
		running := jn.inspect(ctx, host)
		if !running.Reached || n.IP == "" && !n.env.fleet.IsNode(n.Node, running.Facts) {
			continue
		}
		if err := jn.manifests.sync(ctx, host, running); err != nil {
			return transition{}, err
		}
		jn.waiting.failures = running.PersistentFailures()
		jn.waiting.stall = running.Stall
		jn.waiting.awaitsKubelet = awaitsKubelet(running)
		jn.waiting.crashes = slices.DeleteFunc(slices.Clone(running.Crashes), func(c talos.Crash) bool { return c.Service == running.Stall.Pull.Service })
		jn.waiting.unregistered = !running.Kubernetes.Registered && !running.Kubernetes.Unregistered
		jn.waiting.nodeNotReady = running.Kubernetes.Registered && !running.Kubernetes.Ready
		if n.run.steps.failure() != nil && jn.awaitsNetwork(running) {
			return transition{State: lifecycle.Installed, Step: stepNoNetwork, Message: "runs as " + running.Kubernetes.Name + " in Kubernetes, and is not Ready: the bootstrap steps have stopped"}, nil
		}
		if n.defaultGoal && jn.awaitsNetwork(running) {
			return transition{State: lifecycle.Installed, Step: stepNoNetwork, Message: fmt.Sprintf("runs as %s in Kubernetes, which has no CNI, as set in the machine configs: install the CNI now, with the kubeconfig of %s", running.Kubernetes.Name, advice.Kubeconfig.Of(n.Cluster).Inline())}, nil
		}
		if jn.obstacle = jn.findObstacle(ctx, host, running); jn.obstacle != "" {
			if err := jn.tellCauses(ctx); err != nil {
				return transition{}, err
			}
			return transition{}, jn.waiting.tell(cmp.Or(jn.etcd.obstacle, jn.obstacle))
		}
		n.rememberAddress(host, running.Version)
		message := "is Ready in Kubernetes as " + running.Kubernetes.Name
		if running.Kubernetes.Unregistered {
			message = "runs its services and registers no Kubernetes node, as set in its machine config"
		}
		if len(jn.waiting.failures) > 0 { // such as a manifest that Talos cannot read
			message += ", but " + jn.waiting.failureText() + "; see " + advice.Health.Of(n.Cluster).Inline()
		}
		if jn.pod.unverified != "" {
			message += "; it is not verified that it starts pods: " + jn.pod.unverified
		}
		return transition{State: lifecycle.Ready, Message: message}, nil
	}
	jn.ailments = nil
	jn.waiting.nodeNotReady = false
	jn.obstacle = "its Talos API does not respond"
	return transition{}, jn.waiting.tell(jn.obstacle)
}

// findObstacle says why a node that responds is not Ready yet, or returns "".
func (jn *join) findObstacle(ctx context.Context, host string, running talos.Running) string {
	jn.ailments = findAilments(jn.node.Node, running)
	if obstacle := cmp.Or(notReady(running), describeFindings(jn.ailments)); obstacle != "" {
		return obstacle
	}
	return jn.startPod(ctx, host, running)
}

// findAilments returns what the cluster's verdict has against a node (I23). Talos calls it ready before its static pods have a status.
func findAilments(n inventory.Node, r talos.Running) []health.Finding {
	return health.Node{Name: n.Name, Talos: health.AcceptFailures(n, r)}.Ailments(n.Cluster)
}

func describeFindings(found []health.Finding) string {
	texts := make([]string, 0, len(found))
	for _, f := range found {
		texts = append(texts, f.Text)
	}
	return strings.Join(texts, "; ")
}

// describeUnready says why a plan waits for an installed node, or returns "". The ailments of one that has been Ready are left to
// the diagnosis.
func describeUnready(m *observation.Machine) string {
	text := notReady(m.Running)
	if text != "" || installingOn(m.Known) == nil {
		return text
	}
	if text = describeFindings(findAilments(m.Node, m.Running)); text == "" && api.Cause(m.Record.Cause) == api.CauseNotReady {
		return "it has not been seen Ready yet" // only a run starts a pod
	}
	return text
}

// notReady says why Talos itself does not call a running node ready, or returns "".
func notReady(r talos.Running) string {
	switch {
	case r.Stage != "running" || !r.Ready:
		reason := fmt.Sprintf("Talos is in stage %q", r.Stage)
		if len(r.Unmet) > 0 {
			reason += ", unmet: " + strings.Join(r.Unmet, ", ")
		}
		return reason
	case r.Kubernetes.Unregistered: // its config says so, and Talos does not wait for Kubernetes either
		return ""
	case !r.Kubernetes.Registered:
		return "Talos is running, but the node has not registered with Kubernetes yet"
	case !r.Kubernetes.Ready:
		return "Talos is running, but Kubernetes reports that the node " + r.Kubernetes.Name + " is not Ready"
	}
	return ""
}

// awaitsNetwork reports whether only a network plug-in is missing, which a person must install
// after the cluster is up.
func (jn *join) awaitsNetwork(r talos.Running) bool {
	n := jn.node

	unmet := talos.ParseUnmet(r.Unmet)
	others := slices.ContainsFunc(unmet, func(c talos.Condition) bool { return c.Name != talos.ConditionNodeReady })
	return stageInstalled[r.Stage] && r.Kubernetes.Registered && !r.Kubernetes.Ready && !others && !n.run.steps.bringCNI() && !n.env.bringsNetwork(n.Cluster)
}

// bringsNetwork reports whether the machine configs of a cluster install a network plug-in, or
// manifests that may contain one.
func (env *environment) bringsNetwork(cluster string) bool {
	for _, n := range env.current().of(cluster) {
		if config, has, err := env.configOf(n); err != nil || has && config.BringsNetwork() {
			return true
		}
	}
	return false
}

func (jn *join) readyFailed(ctx context.Context) (transition, error) {
	n := jn.node

	timeout := n.env.budgets().ReadyTimeout
	if n.env.active.clusterGrows(n.Cluster, timeout) {
		return transition{}, nil
	}
	if jn.waiting.stall.HasCause() {
		return transition{}, jn.explainStall(timeout)
	}
	if waits := jn.etcd.obstacle; waits != "" {
		failure := failed(api.CauseBootstrap, "etcd was not bootstrapped within %s: %s", timeout, jn.waiting.withCrashes(waits))
		if jn.waiting.awaitsKubelet {
			failure.Hint = "check kubernetesVersion, its time servers, the kubelet's flags, and that it can pull " +
				cmp.Or(n.config.Images()[talos.Kubelet], "the kubelet") + "; then " + advice.Install.Of(n.Cluster).Inline() + " continues"
		}

		return transition{}, failure
	}
	failure := failed(api.CauseNotReady, "after %s %s", timeout, appendClause(jn.waiting.withCrashes(jn.obstacle), jn.manifests.obstacle))
	if causes := jn.readCauses(ctx); causes != "" {
		failure.Err = fmt.Errorf("%w; %s", failure.Err, causes)
	}

	talosctl := func(words ...string) string { return advice.Talosctl(words...).For(advice.Subject{Host: n.host()}) }

	switch crashes := jn.waiting.crashes; {
	case len(crashes) > 0 && crashes[0].Service == "kubelet": // Talos has no log of it before its image is pulled
		failure.Hint = "check kubernetesVersion and the kubelet's settings for the error that Talos reports; " + talosctl("dmesg") +
			" has more; after a correction, " + advice.Install.Of(n.Cluster).Inline() + " continues"
	case len(crashes) > 0:
		failure.Hint = "check the machine config for the error that Talos reports; " + talosctl("logs", crashes[0].Service) +
			" has the whole log; retry to continue waiting"
	case len(jn.waiting.failures) > 0:
		failure.Hint = "fix the machine config for the error that Talos reports; " + talosctl("logs", "controller-runtime") +
			" has the whole log; retry to continue waiting"
	case !jn.waiting.unregistered && slices.ContainsFunc(jn.ailments, isAboutStaticPod):
		failure.Hint = health.RepairHint.For(advice.Subject{Cluster: n.Cluster, Node: n.Name}) + "; retry to continue waiting"
	case jn.pod.failsOn != nil && len(jn.ailments) == 0:
		failure.Hint = "check its CNI and its pod CIDR with " + advice.Health.Of(n.Cluster).Inline() + "; after a correction, " +
			advice.Install.Of(n.Cluster).Inline() + " continues"
	case jn.waiting.unregistered:
		failure.Hint = "it has not registered with Kubernetes: check that it can pull " + cmp.Or(n.config.Images()[talos.Kubelet], "the kubelet") +
			", its time servers, the cluster's endpoint and the flags of the API server; " +
			talosctl("logs", "controller-runtime") + " has Talos' errors; after a correction, " +
			advice.Install.Of(n.Cluster).Inline() + " continues"
	case jn.waiting.nodeNotReady || len(jn.ailments) == 0:
		failure.Hint = jn.adviseOnCNI()
	}
	return transition{}, failure
}

// adviseOnCNI returns "" if the cluster's configs install their own.
func (jn *join) adviseOnCNI() string {
	n := jn.node

	switch {
	case !n.env.bringsNetwork(n.Cluster) && n.run.steps.mayBringCNI:
		return "the machine configs leave the CNI to the bootstrap steps: see " + advice.Bootstrap.Of(n.Cluster).With("--dry-run").Inline() + ", check the CNI's pods and retry"
	case !n.env.bringsNetwork(n.Cluster):
		return "the machine configs install no CNI, without which no node is Ready: install one, with the kubeconfig of " +
			advice.Kubeconfig.Of(n.Cluster).Inline() + " and retry"
	case n.config.NetworkFromManifests() && jn.waiting.nodeNotReady:
		return "the CNI may be missing, because the machine config leaves it to its manifests: look for its pods with the kubeconfig of " +
			advice.Kubeconfig.Of(n.Cluster).Inline() + " and retry"
	}

	return ""
}

func isAboutStaticPod(f health.Finding) bool { return health.IsAboutStaticPod(f.Code, f.Subject) }

// explainStall names only what Talos has named, because the unmet conditions follow from that.
func (jn *join) explainStall(timeout time.Duration) *Failure {
	stall := jn.waiting.stall

	f := failed(api.CauseNotReady, "after %s, %s", timeout, stall.Describe())
	if jn.etcd.obstacle != "" {
		f.Cause = api.CauseBootstrap
	}

	work := "make the registry or its mirror reachable from the node, or correct them in the machine config"
	if stall.Pull.IsUnknownImage() {
		work = "correct the version in that image's name, such as kubernetesVersion, or add the image to your mirror"
	}

	if stall.IsAtVolume() {
		work = "reattach or replace the disk of that volume, or correct the volume in the machine config"
	}

	f.Hint = work + "; then " + advice.Install.Of(jn.node.Cluster).Inline() + " continues"

	return f
}

// clusterGrows reports whether a control plane of the run is not installed yet, or was installed
// less than timeout ago. Before all of them are installed, etcd is not bootstrapped, and no node of
// the cluster can be Ready.
func (an *activeNodes) clusterGrows(cluster string, timeout time.Duration) bool {
	an.mu.Lock()
	defer an.mu.Unlock()
	for _, n := range an.nodes {
		if n.Cluster != cluster || !n.config.ControlPlane() {
			continue
		}
		record := n.snapshot()
		state := lifecycle.State(record.State)
		underway := !state.GivenUp() && !n.done() && state.Rank() < lifecycle.Installed.Rank()
		endedWait := state == lifecycle.Installed || api.Cause(record.Cause) == api.CauseNotInstalled
		fresh := endedWait && time.Since(record.Since) < timeout
		if underway || fresh {
			return true
		}
	}
	return false
}
