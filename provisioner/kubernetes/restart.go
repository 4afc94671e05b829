package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// RestartOptions are the options of RestartPods.
type RestartOptions struct {
	// Timeout is for each pod, from the previous eviction of its workload. 0 means 5 minutes. Poll is the time between two looks
	// at a workload. 0 means a second.
	Timeout, Poll time.Duration
	// Progress gets a line for each event. There is one call at a time. It may be nil.
	Progress func(string)
	// Skip reports whether the pods of a node are left alone. It may be nil, and must be safe for concurrent use.
	Skip func(node string) bool
	// KubeletsUntrusted means that the kubelets still have serving certificates of a CA that new pods do not get. A metrics-server
	// that verifies them cannot become Ready, so its restart is only begun. A later call without this option finishes it.
	KubeletsUntrusted bool
}

// maxRestarting is the largest number of workloads that lack a pod because of RestartPods.
const maxRestarting = 8

// The order of restarts. After a change of the CA, old pods cannot reach the API, and new pods may not start without them.
const (
	tierNetwork = iota // DaemonSets in the host's network, such as the CNI and kube-proxy
	tierSystem
	tierWebhooks // the namespaces of admission webhooks
	tierOthers
	tiers
)

// RestartPods evicts the pods that StalePods returns, so disruption budgets hold. Workloads go side by side. Each loses one
// Ready pod at a time, and the next only after it is replaced. Pods that are not Ready go at once. It returns the pods that it
// leaves alone, which are unmanaged or on a skipped node. After a failure or a kill, a call with the same time goes on.
func (c *Cluster) RestartPods(ctx context.Context, before time.Time, o RestartOptions) (left []StalePod, err error) {
	o.Timeout, o.Poll = cmp.Or(o.Timeout, defaultDrain), cmp.Or(o.Poll, endPoll)
	if o.Skip == nil {
		o.Skip = func(string) bool { return false }
	}
	s, err := c.staleSnapshot(ctx, before)
	if err != nil {
		return nil, err
	}
	webhooks, err := c.webhookNamespaces(ctx)
	if err != nil {
		return nil, err
	}
	r := &restart{cluster: c, RestartOptions: o, before: before, stale: map[types.UID]bool{}, log: &progress{tell: o.Progress}}
	var metrics []string
	if o.KubeletsUntrusted {
		if metrics, err = c.MetricsPods(ctx); err != nil {
			return nil, err
		}
	}
	var order [tiers][]workload
	seen := map[workload]bool{}
	for i := range s.pods {
		pod := &s.pods[i]
		if stale := s.stalePod(pod); stale.Unmanaged || o.Skip(stale.Node) {
			left = append(left, stale)
			continue
		}
		r.stale[pod.UID] = true
		if w, tier := workloadOf(pod), tierOf(pod, webhooks); !seen[w] {
			seen[w], order[tier] = true, append(order[tier], w)
			if slices.Contains(metrics, nameOf(pod)) {
				r.unawaited = append(r.unawaited, w)
			}
		}
	}
	return left, r.run(ctx, order)
}

func tierOf(pod *corev1.Pod, webhooks map[string]bool) int {
	switch {
	case pod.Spec.HostNetwork && isDaemonSet(metav1.GetControllerOf(pod)):
		return tierNetwork
	case pod.Namespace == metav1.NamespaceSystem:
		return tierSystem
	case webhooks[pod.Namespace]:
		return tierWebhooks
	}
	return tierOthers
}

// webhookNamespaces returns the namespaces of the Services behind admission webhooks.
func (c *Cluster) webhookNamespaces(ctx context.Context) (map[string]bool, error) {
	found := map[string]bool{}
	for _, resource := range []string{"mutatingwebhookconfigurations", "validatingwebhookconfigurations"} {
		// Both kinds have the fields that are read here.
		all, err := kind[admissionv1.ValidatingWebhookConfiguration](admissionv1.SchemeGroupVersion.WithResource(resource)).list(ctx, c, "")
		if err != nil {
			return nil, c.publicFailure(ctx, "list the "+resource, err)
		}
		for i := range all {
			for _, webhook := range all[i].Webhooks {
				if service := webhook.ClientConfig.Service; service != nil {
					found[service.Namespace] = true
				}
			}
		}
	}
	return found, nil
}

// restart is one call of RestartPods.
type restart struct {
	RestartOptions
	cluster *Cluster
	before  time.Time
	stale   map[types.UID]bool // the pods to evict
	log     *progress
	// unawaited are the workloads whose new pods cannot become Ready yet.
	unawaited []workload
}

// run restarts tier after tier. A workload that fails does not stop the others, because they may not work until they are
// restarted. But if new pods do not start at all, the damage is limited: a worker ends with the first workload that stays degraded.
func (r *restart) run(ctx context.Context, order [tiers][]workload) error {
	var (
		mu       sync.Mutex
		failures []error
		degraded int
	)
	for tier, workloads := range order {
		queue := make(chan workload, len(workloads))
		for _, w := range workloads {
			queue <- w
		}
		close(queue)
		var workers sync.WaitGroup
		for range maxRestarting - degraded {
			workers.Go(func() {
				for w := range queue {
					if err := r.restartWorkload(ctx, w); err != nil {
						last := errors.Is(err, errDegraded)
						mu.Lock()
						if failures = append(failures, fmt.Errorf("restart %s: %w", w, err)); last {
							degraded++
						}
						mu.Unlock()
						if last || ctx.Err() != nil {
							return
						}
					}
				}
			})
		}
		workers.Wait()
		if ctx.Err() != nil {
			return fmt.Errorf("restart the pods: interrupted: %w", context.Cause(ctx))
		}
		if tier == tierNetwork && degraded > 0 {
			break
		}
	}
	return errors.Join(failures...)
}
