package kubernetes

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// comparison is one look at the workloads of a baseline. Its requests depend only on these, and not on the cluster's size.
type comparison struct {
	cluster *Cluster
	kinds   resources
	before  workloads.Baseline
	node    *corev1.Node
	// local are all pods of the node.
	local []corev1.Pod
	rule  availability
	found workloads.Comparison
}

func (u workloadClient) Compare(ctx context.Context, before workloads.Baseline, rebooted bool) (workloads.Comparison, error) {
	c := u.Cluster
	node, err := nodes.get(ctx, c, "", before.Node)
	if apierrors.IsNotFound(err) {
		node = &corev1.Node{}
	} else if err != nil {
		return workloads.Comparison{}, c.publicFailure(ctx, "read the Node object "+before.Node, err)
	}
	local, err := c.listPodsOn(ctx, before.Node)
	if err != nil {
		return workloads.Comparison{}, err
	}
	look := &comparison{
		cluster: c, kinds: newResources(c), before: before, node: node, local: local,
		rule:  availability{now: c.readClock(ctx), since: before.Taken},
		found: workloads.Comparison{Node: before.Node, NodeReady: nodeOf(node).Ready, Cordoned: node.Spec.Unschedulable},
	}
	if rebooted {
		look.rule.previousBoot = before.Containers
	}
	for _, count := range before.Workloads {
		if err := look.compareWorkload(ctx, count); err != nil {
			return workloads.Comparison{}, fmt.Errorf("%s: %w", count.Ref, err)
		}
	}
	return look.found, nil
}

func (c *comparison) compareWorkload(ctx context.Context, before workloads.Count) error {
	w := workloadFromRef(before.Ref)
	local := replicas{pods: slices.DeleteFunc(slices.Clone(c.local), func(pod corev1.Pod) bool { return workloadOf(&pod) != w || !isActive(&pod) })}
	lost := before.OnNode - local.count(c.rule.isAvailable)
	staysOnNode := c.before.KeepsPods || w.isKind("DaemonSet")
	if staysOnNode && lost <= 0 {
		return nil
	}
	read := c.cluster.replicasOf
	if w.isKind("DaemonSet") {
		read = c.cluster.readOwner
	}
	now, err := read(ctx, w, c.kinds)
	if err != nil || now.deleted {
		return err
	}
	// A pod that does not restart fails for good, so it stands for its owner's attempts until there is a further one.
	if len(now.pods) == 0 && now.failed != nil && c.isNew(now.failed) {
		now.pods = []corev1.Pod{*now.failed}
	}
	rule := c.rule
	rule.minReady = time.Duration(now.number("spec", "minReadySeconds")) * time.Second
	var want int
	switch {
	case before.MayEnd:
		now.pods = slices.DeleteFunc(now.pods, func(pod corev1.Pod) bool { return !c.isNew(&pod) })
		want = min(len(now.pods), before.OnNode)
	case w.isKind("DaemonSet"):
		now.pods = local.pods
		want = c.countWantedDaemonPods(w, now)
	case c.before.KeepsPods:
		// The pods on other nodes were not counted. So only those are missed that this node has lost, and nothing has replaced.
		affected := now.count(func(pod *corev1.Pod) bool { return !rule.isAvailable(pod) && c.rankSuspect(pod) > 0 })
		before.Ready = now.count(rule.isAvailable) + min(lost, affected+now.missing())
		want = countWanted(w, before, now)
	default:
		want = countWanted(w, before, now)
	}
	switch available := now.count(rule.isAvailable); {
	case available >= want:
	case now.isSkipped():
		c.found.Skipped = append(c.found.Skipped, before.Ref)
	default:
		c.addShortage(ctx, workloads.Shortage{Ref: before.Ref, Ready: available, Want: want, OfFlux: now.isOfFlux()}, now, rule)
	}
	return nil
}

func (c *comparison) isNew(pod *corev1.Pod) bool {
	return !pod.CreationTimestamp.Time.Before(c.before.Taken)
}

// countWanted returns how many Ready pods a workload must have: as many as before, unless it wants fewer itself.
func countWanted(w workload, before workloads.Count, now replicas) int {
	if now.desired < 0 {
		if now.owner.GetGeneration() > before.Generation { // only its pods tell whether the new spec has fewer
			return min(before.Ready, len(now.pods))
		}
		return before.Ready
	}
	// A scale-down may have removed Ready pods, and kept one that was not Ready before.
	want := before.Ready - max(before.Desired-now.desired, 0)
	if w.isKind("Deployment") && now.isUpdating() {
		want = min(want, now.desired-readMaxUnavailable(now))
	}
	return min(max(want, 1), before.Ready, now.desired)
}

func readMaxUnavailable(now replicas) int {
	deployment, err := kind[appsv1.Deployment]{}.typed(&now.owner, nil)
	if err != nil || deployment.Spec.Strategy.RollingUpdate == nil {
		return 0
	}
	n, _ := intstr.GetScaledValueFromIntOrPercent(deployment.Spec.Strategy.RollingUpdate.MaxUnavailable, now.desired, false) // the API has validated it
	return n
}

// countWantedDaemonPods returns 0 if a DaemonSet no longer selects the node, and otherwise 1. Its controller also passes over
// a node that still has the taints of its reboot.
func (c *comparison) countWantedDaemonPods(w workload, now replicas) int {
	hasPod := slices.ContainsFunc(c.local, func(pod corev1.Pod) bool { return workloadOf(&pod) == w })
	lacksPods := now.number("status", "currentNumberScheduled") < now.desired
	recovers := slices.ContainsFunc(c.node.Spec.Taints, func(t corev1.Taint) bool {
		return t.Key == corev1.TaintNodeNotReady || t.Key == corev1.TaintNodeUnreachable || t.Key == corev1.TaintNodeNetworkUnavailable
	})
	if hasPod || lacksPods || recovers {
		return 1
	}
	return 0
}

// rankSuspect is highest for a new pod on the node, and 0 for a pod that the change has not touched.
func (c *comparison) rankSuspect(pod *corev1.Pod) (rank int) {
	if pod.Spec.NodeName == c.before.Node {
		rank += 2
	}
	if c.isNew(pod) {
		rank++
	}
	return rank
}

func (c *comparison) addShortage(ctx context.Context, short workloads.Shortage, now replicas, rule availability) {
	if now.isUpdating() {
		short.Updated = now.number("status", "updatedReplicas")
	}
	var pod *corev1.Pod
	if unready := slices.DeleteFunc(now.pods, func(pod corev1.Pod) bool { return rule.isAvailable(&pod) }); len(unready) > 0 {
		pod = new(slices.MaxFunc(unready, func(a, b corev1.Pod) int { return cmp.Compare(c.rankSuspect(&a), c.rankSuspect(&b)) }))
		short.Pod = pod.Name
		short.PodNode = pod.Spec.NodeName
		short.Crashed, _ = findCrashedContainer(pod)
	}
	switch {
	case len(c.found.Shortages) >= workloads.MostExplained:
	case pod == nil:
		short.Reason = c.explainMissingPod(ctx, now)
	case ready(pod):
		short.Reason = rule.findDoubt(pod)
	default:
		short.Reason = c.cluster.explainUnready(ctx, pod)
	}
	c.found.Shortages = append(c.found.Shortages, short)
}

// explainMissingPod returns why admission refuses the pod. A Deployment has that as a condition, and other kinds as an event.
func (c *comparison) explainMissingPod(ctx context.Context, now replicas) string {
	if deployment, err := (kind[appsv1.Deployment]{}).typed(&now.owner, nil); err == nil {
		for _, condition := range deployment.Status.Conditions {
			if condition.Type == appsv1.DeploymentReplicaFailure {
				return shorten(condition.Message)
			}
		}
	}
	if now.owner.GetUID() == "" {
		return ""
	}
	return c.cluster.readLastWarning(ctx, now.owner.GetNamespace(), now.owner.GetUID())
}
