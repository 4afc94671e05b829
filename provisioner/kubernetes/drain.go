package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// DrainOptions are the options of Drain. A drain never evicts static pods and pods of a DaemonSet, and
// never violates a PodDisruptionBudget.
type DrainOptions struct {
	// Timeout is for the whole drain. 0 means 5 minutes, as for talosctl.
	Timeout time.Duration
	// GracePeriod is the time that a pod gets to end. 0 means the grace period of the pod.
	GracePeriod time.Duration
	// KeepEmptyDir refuses to drain a node that has pods with emptyDir volumes, because their data is
	// lost with the pod. talosctl and `kubectl drain --delete-emptydir-data` evict them.
	KeepEmptyDir bool
	// Bare also evicts pods without a controller. Nothing creates them again.
	Bare bool
	// AskOperators refuses to drain a node with a pod whose operator will never allow its eviction, such as the only
	// instance of a CloudNativePG cluster. DrainChecks then also refuses a pod whose budget has no owner, and cannot open.
	AskOperators bool
	// Retry is the time until the next attempt after a budget forbade an eviction. 0 means 5 seconds, as
	// for kubectl.
	Retry time.Duration
	// Progress gets a line for each event. There is one call at a time. It may be nil.
	Progress func(string)
}

const (
	defaultDrain = 5 * time.Minute
	defaultRetry = 5 * time.Second
	// explainTimeout limits the search for the pods that prevented a drain.
	explainTimeout = 15 * time.Second
)

// Drain evicts the pods of a node and waits until they are gone. If a PodDisruptionBudget forbids an
// eviction, Drain tries again until the timeout (siderolabs/talos#9882). The last Ready pod of a workload
// stays until the others are replaced, if they can run elsewhere. The node should be cordoned before. If
// pods are left, the error is a *DrainError.
func (c *Cluster) Drain(ctx context.Context, node string, o DrainOptions) error {
	o.Timeout = cmp.Or(o.Timeout, defaultDrain)
	d := &drain{cluster: c, node: node, DrainOptions: o, clock: workloads.StartDrainClock(o.Timeout), jobTimeout: o.Timeout / 2}

	limited, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()

	return d.run(ctx, limited)
}

// drain is one call of Drain.
type drain struct {
	DrainOptions
	cluster *Cluster
	node    string
	// takesLastPod means that no workload can make the drain fail.
	takesLastPod bool

	clock *workloads.DrainClock
	// Without progress, a replacement may take startTimeout to become Ready, and a CI job or a migration jobTimeout to end.
	startTimeout, jobTimeout time.Duration
	// left counts the pods that must still leave.
	left atomic.Int64

	log *progress
	// began is by our clock, and cordoned by that of the cluster.
	began, cordoned time.Time
	all             []*eviction
}

// run works until limited ends, and then uses ctx to explain why.
func (d *drain) run(ctx, limited context.Context) error {
	d.Retry = cmp.Or(d.Retry, defaultRetry)
	d.log = &progress{tell: d.Progress}
	d.cordoned = d.cluster.readCordonTime(limited, d.node)
	for _, again := range []bool{false, true} { // a pod may have been bound to the node just before its cordon
		s, err := d.awaitCIJobs(limited)
		if err != nil {
			return fmt.Errorf("drain the node %s: %w", d.node, err)
		}
		leaving := s.leaving()
		if again {
			leaving = d.omitReturned(leaving)
		}
		d.began = time.Now()
		if refused := s.findRefusals(limited, leaving, d.DrainOptions); len(refused) > 0 {
			return &DrainError{Node: d.node, Pods: refused, Err: errRefused}
		}
		if err := d.evictByWorkload(limited, leaving); err != nil {
			return d.explain(ctx, err)
		}
	}
	return nil
}

// errRefused means that Drain has evicted no pod.
var errRefused = errors.New("pods would be lost")

// leaving returns the pods to evict.
func (s *snapshot) leaving() (leaving []*corev1.Pod) {
	for i := range s.pods {
		if pod := &s.pods[i]; !s.stays(pod) {
			leaving = append(leaving, pod)
		}
	}
	return leaving
}

// findRefusals returns the pods because of which a drain does not begin.
func (s *snapshot) findRefusals(ctx context.Context, leaving []*corev1.Pod, o DrainOptions) (refused []Blocker) {
	for _, pod := range leaving {
		if why := s.refusal(ctx, pod, o); why != "" {
			refused = append(refused, Blocker{Pod: nameOf(pod), Node: pod.Spec.NodeName, Why: why, Never: true})
		}
	}
	return refused
}

// omitReturned leaves out the pods that would come back after every eviction, such as those with a nodeName.
func (d *drain) omitReturned(arrived []*corev1.Pod) (leaving []*corev1.Pod) {
	for _, pod := range arrived {
		isReplacement := slices.ContainsFunc(d.all, func(e *eviction) bool { return workloadOf(e.pod) == workloadOf(pod) })
		if isReplacement || toleratesCordon(pod) {
			d.log.add("leaving pod %s, which came to the node in spite of the cordon", nameOf(pod))
			continue
		}
		leaving = append(leaving, pod)
	}
	return leaving
}

// toleratesCordon reports whether the pod may start on a cordoned node.
func toleratesCordon(pod *corev1.Pod) bool {
	cordon := corev1.Taint{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule}
	return slices.ContainsFunc(pod.Spec.Tolerations, func(t corev1.Toleration) bool {
		exists := t.Operator == corev1.TolerationOpExists || t.Value == ""
		return (t.Key == "" || t.Key == cordon.Key) && exists && (t.Effect == "" || t.Effect == cordon.Effect)
	})
}

// progress makes the calls of DrainOptions.Progress for several goroutines.
type progress struct {
	mu   sync.Mutex
	tell func(string)
}

func (p *progress) add(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tell != nil {
		p.tell(fmt.Sprintf(format, args...))
	}
}

// DrainError means that a drain has failed.
type DrainError struct {
	Node string
	// Pods are the pods that are left on the node.
	Pods []Blocker
	// Err is the error that ended the drain.
	Err error
}

// maxNamed is the largest number of objects in the text of an error.
const maxNamed = 10

// Error returns the pods that are left, and the reasons.
func (e *DrainError) Error() string {
	if len(e.Pods) == 0 {
		return fmt.Sprintf("drain the node %s: %v", e.Node, e.Err)
	}
	text := fmt.Sprintf("pods left on %s: %s", e.Node, joinFirst(e.Pods, "; "))
	switch i := slices.IndexFunc(e.Pods, func(b Blocker) bool { return b.Budget != "" }); {
	case i < 0:
		return text
	case e.Pods[i].Never:
		return text + "; if an operator such as Rook or Longhorn manages the budget, " + waitForData +
			"; otherwise waiting does not help, and the application's owner must make room for one disruption, such as with another replica"
	}
	return text + "; " + waitForData
}

const waitForData = "it may be protecting data: wait until the application has recovered, raise upgrade.drainTimeout, or add a check to upgrade.checks"

// joinFirst joins up to maxNamed items, and counts the others.
func joinFirst[T any](items []T, separator string) string {
	texts := make([]string, 0, maxNamed+1)
	for _, item := range items[:min(len(items), maxNamed)] {
		texts = append(texts, fmt.Sprint(item))
	}
	if more := len(items) - maxNamed; more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(texts, separator)
}

// Unwrap returns the error that ended the drain.
func (e *DrainError) Unwrap() error { return e.Err }

// explain returns the error of a failed drain, with the pods that are still on the node.
func (d *drain) explain(ctx context.Context, cause error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("drain the node %s: interrupted: %w", d.node, context.Cause(ctx))
	}
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	s, err := d.cluster.snapshotWithBudgets(ctx, d.node)
	if err != nil {
		return fmt.Errorf("drain the node %s: %w (%w)", d.node, cause, err)
	}
	failed := &DrainError{Node: d.node, Err: cause}
	for _, pod := range s.leaving() {
		if i := slices.IndexFunc(d.all, func(e *eviction) bool { return e.pod.UID == pod.UID }); i >= 0 {
			failed.Pods = append(failed.Pods, d.all[i].explain(ctx, s, pod))
		}
	}
	return failed
}

func nameOf(object metav1.Object) string { return object.GetNamespace() + "/" + object.GetName() }
