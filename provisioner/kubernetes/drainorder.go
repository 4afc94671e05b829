package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// allowance is how many Ready pods of a workload a drain may evict now.
type allowance struct {
	pods int
	// reason says what the others wait for.
	reason string
	ofFlux bool
}

// readAllowance keeps a majority of the workload's pods Ready while replacements are on their way. Slow pods would then
// exhaust the timeout, so its second half only keeps the last Ready pod.
func (wd *workloadDrain) readAllowance(ctx context.Context, next *corev1.Pod) (allowance, error) {
	all := allowance{pods: len(wd.evictions)}
	if wd.sharesVolume {
		return all, nil
	}
	now, err := wd.cluster.replicasOf(ctx, wd.workload, wd.kinds)
	switch {
	case errors.Is(err, ErrForbidden): // the permissions for `kubectl drain` stay enough
		return all, nil
	case err != nil:
		return allowance{}, fmt.Errorf("%s: %w", wd.workload, err)
	case now.deleted, now.isSkipped():
		return all, nil
	}
	if now.desired < 0 {
		wd.mostPods = max(wd.mostPods, len(now.pods))
		now.desired = wd.mostPods
	}
	serving := now.count(ready)
	starting := slices.DeleteFunc(slices.Clone(now.pods), func(pod corev1.Pod) bool { return !wd.isStartingElsewhere(&pod, next) })
	if slices.ContainsFunc(starting, mayBecomeReady) {
		wd.clock.Excuse(wd.startTimeout)
	}
	awaited := now.missing()
	if now.count(isUnschedulable) > 0 { // a StatefulSet creates no further pod while one is pending
		awaited = 0
	}
	// An operator may never replace a pod while its node is cordoned.
	lacksReplacement := awaited > 0 && wd.hasEvictedReadyPod() && !wd.workload.isCustom()
	hasReplacement := slices.ContainsFunc(starting, func(pod corev1.Pod) bool { return !pod.CreationTimestamp.Time.Before(wd.cordoned) })
	keep := 0
	switch {
	case time.Since(wd.began) < wd.Timeout/2:
		expected := serving + len(starting) + awaited
		keep = min(expected/2+1, expected-1)
	case wd.takesLastPod:
	case serving > 1, lacksReplacement, hasReplacement:
		keep = 1
	}
	if keep <= 0 {
		return all, nil
	}
	reason := fmt.Sprintf("%s needs it until its other pods are replaced", wd.workload)
	if len(starting) > 0 {
		reason = fmt.Sprintf("%s needs it until the pod %s is Ready: %s", wd.workload, starting[0].Name, unreadyReason(&starting[0]))
	}
	return allowance{pods: serving - keep, reason: reason, ofFlux: now.isOfFlux()}, nil
}

// mayBecomeReady is false once a container of the pod has failed.
func mayBecomeReady(pod corev1.Pod) bool {
	_, crash := findCrashedContainer(&pod)
	containers := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)

	return crash == nil && !hasRestarted(&pod) && !slices.ContainsFunc(containers, lacksImage)
}

// findSharedVolume reports whether two of the pods have a volume that only one node can attach. No replacement starts until
// both have left.
func (wd *workloadDrain) findSharedVolume(ctx context.Context) bool {
	var claims []string
	for _, e := range wd.evictions {
		for _, name := range claimsOf(e.pod) {
			if slices.Contains(claims, name) && wd.cluster.isSingleNodeClaim(ctx, e.pod.Namespace, name) {
				return true
			}
		}
		claims = append(claims, claimsOf(e.pod)...)
	}

	return false
}

// isStartingElsewhere is false for a pod that was broken before, and for one of another revision than the pod that
// would wait for it. Those may never become Ready, and the drain is not the cause.
func (d *drain) isStartingElsewhere(pod, waiting *corev1.Pod) bool {
	since := d.cordoned.Add(-d.Timeout) // it may replace a pod of another node that is drained
	if _, crash := findCrashedContainer(pod); crash != nil || hasRestarted(pod) {
		since = d.cordoned
	}
	isNew := !pod.CreationTimestamp.Time.Before(since)
	canRunElsewhere := pod.Spec.NodeName != d.node && !isUnschedulable(pod)
	return !ready(pod) && isNew && canRunElsewhere && revisionOf(pod) == revisionOf(waiting)
}

func isUnschedulable(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodScheduled && c.Reason == corev1.PodReasonUnschedulable
	})
}

// readCordonTime lets a drain that is resumed recognize the replacements of the pods that it has evicted before. The node
// lifecycle controller dates the taint of a cordon (kubernetes, pkg/controller/util/node: SwapNodeControllerTaint).
func (c *Cluster) readCordonTime(ctx context.Context, name string) time.Time {
	if node, err := nodes.get(ctx, c, "", name); err == nil && cordonedByUs(node) {
		for _, taint := range node.Spec.Taints {
			if taint.Key == corev1.TaintNodeUnschedulable && taint.TimeAdded != nil {
				return taint.TimeAdded.Add(-time.Second) // the first evictions may be quicker than the controller
			}
		}
	}
	return c.readClock(ctx)
}
