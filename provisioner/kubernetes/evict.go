package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/kubernetes/operators"
)

// endPoll is the time between two requests for a pod that is about to end.
const endPoll = time.Second

// eviction is how far the drain has come with one pod.
type eviction struct {
	// pod is as it was when the drain began.
	pod           *corev1.Pod
	granted, gone bool
	// answer is the API server's last refusal. heldFor is why the drain itself does not ask yet.
	answer  error
	heldFor allowance
	// due is the time of the next request, or of the next message about heldFor.
	due time.Time
	// unmoved is the least that its operator has had left to migrate, or 0 before a migration.
	unmoved int
}

// isServing reports whether the workload would lose a Ready pod.
func (e *eviction) isServing() bool { return isReplica(e.pod) && ready(e.pod) }

// explain says why the pod is still there. The API server does not name the budget in a field, so it is looked up.
func (e *eviction) explain(ctx context.Context, s *snapshot, pod *corev1.Pod) Blocker {
	b := Blocker{Pod: nameOf(pod), Node: pod.Spec.NodeName, Why: "it was not evicted before the drain ended"}
	operator := s.evictions.Judge(ctx, pod)
	switch {
	case pod.DeletionTimestamp != nil:
		if stuck, blocked := s.terminating(pod, b); blocked {
			return stuck
		}
		b.Why = describeGracePeriod(pod)
	case operator.Never != "":
		b.Why = operator.Never
	case operator.Setback != "":
		b.Why = operator.Setback
	case e.heldFor.reason != "":
		b.Why = e.heldFor.reason + "; to accept its downtime, run `" + workloadOf(pod).ref().SkipCommand(e.heldFor.ofFlux) + "`"
	case e.answer != nil && !apierrors.HasStatusCause(e.answer, policyv1.DisruptionBudgetCause):
		b.Why = describeRefusal(e.answer)
	default:
		if guarded, blocked := s.guarded(pod, b); blocked {
			guarded.Never = guarded.Never && operator.Operator == "" // that lifts it once the pod may go
			return guarded
		}
	}
	return b
}

// describeGracePeriod is for a deleted pod that may take longer to end than the drain has waited.
func describeGracePeriod(pod *corev1.Pod) string {
	kill := wording.InlineCommand("kubectl", "delete", "pod", "--namespace", pod.Namespace, pod.Name, "--now")

	return fmt.Sprintf("%s and has a grace period of %v: wait for it, raise upgrade.drainTimeout, or kill it with %s",
		describeTermination(pod), readGracePeriod(pod), kill)
}

func describeRefusal(err error) string {
	budget, _ := apierrors.StatusCause(err, policyv1.DisruptionBudgetCause)
	return shorten(cmp.Or(budget.Message, err.Error()))
}

// evictByWorkload moves all workloads at the same time. It returns when each has left the node, or has failed.
func (d *drain) evictByWorkload(ctx context.Context, leaving []*corev1.Pod) error {
	d.left.Store(int64(len(leaving)))

	var groups []*workloadDrain
	for _, pod := range leaving {
		i := slices.IndexFunc(groups, func(wd *workloadDrain) bool { return wd.workload == workloadOf(pod) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, &workloadDrain{drain: d, workload: workloadOf(pod), kinds: newResources(d.cluster)})
		}
		e := &eviction{pod: pod}
		groups[i].evictions = append(groups[i].evictions, e)
		d.all = append(d.all, e)
	}
	failures := make([]error, len(groups))
	var running sync.WaitGroup
	for i, wd := range groups {
		running.Go(func() { failures[i] = wd.evictPods(ctx) })
	}
	running.Wait()
	return errors.Join(failures...)
}

// workloadDrain is the part of a drain that one goroutine does.
type workloadDrain struct {
	*drain
	workload  workload
	kinds     resources
	evictions []*eviction
	// mostPods stands in for the replicas of a custom resource.
	mostPods int
	// sharesVolume is true if its pods can only run on the same node.
	sharesVolume bool
}

func (wd *workloadDrain) evictPods(ctx context.Context) error {
	wd.sharesVolume = wd.findSharedVolume(ctx)
	for {
		if err := wd.requestEvictions(ctx); err != nil {
			return err
		}
		left, err := wd.countLeft(ctx)
		if left == 0 || err != nil {
			return err
		}
		if err := clock.Sleep(ctx, min(endPoll, wd.Retry)); err != nil {
			return err
		}
	}
}

// requestEvictions asks for those that the workload can bear now. Its other pods go after the Ready ones, because a Ready pod
// must not wait for the replacement of one that was broken before.
func (wd *workloadDrain) requestEvictions(ctx context.Context) error {
	var serving, others []*eviction
	for _, e := range wd.evictions {
		switch {
		case e.granted, e.gone:
		case e.isServing():
			serving = append(serving, e)
		default:
			others = append(others, e)
		}
	}
	allowed := allowance{}
	if len(serving) > 0 {
		defer wd.cluster.lockWorkload(wd.workload)()
		var err error
		allowed, err = wd.readAllowance(ctx, serving[0].pod)
		if err != nil {
			return err
		}
	}
	var failures error
	for _, e := range serving {
		if allowed.pods <= 0 {
			wd.hold(e, allowed)
			others = nil
			continue
		}
		failures = errors.Join(failures, wd.request(ctx, e))
		if e.granted {
			allowed.pods--
		}
	}
	for _, e := range others {
		failures = errors.Join(failures, wd.request(ctx, e))
	}
	return failures
}

// lockWorkload keeps the drains of two nodes from each counting on the other's pod.
func (c *Cluster) lockWorkload(w workload) (unlock func()) {
	entry, _ := c.evicting.LoadOrStore(w, new(sync.Mutex))
	mu, _ := entry.(*sync.Mutex)
	mu.Lock()
	return mu.Unlock
}

func (wd *workloadDrain) hasEvictedReadyPod() bool {
	return slices.ContainsFunc(wd.evictions, func(e *eviction) bool { return e.granted && e.isServing() })
}

func (d *drain) hold(e *eviction, why allowance) {
	e.heldFor = why
	if time.Now().After(e.due) {
		e.due = time.Now().Add(d.Retry)
		d.log.add("pod %s is not evicted yet: %s", nameOf(e.pod), why.reason)
	}
}

// request returns an error unless the eviction is granted, or may be granted later.
func (d *drain) request(ctx context.Context, e *eviction) error {
	e.heldFor = allowance{}
	if e.answer == nil {
		d.log.add("evicting pod %s", nameOf(e.pod))
	} else if time.Now().Before(e.due) {
		return nil
	}
	err := d.cluster.requestEviction(ctx, e.pod, d.GracePeriod)
	switch {
	case err == nil, apierrors.IsNotFound(err):
		e.granted = true
		return nil
	case ctx.Err() != nil, isTimeout(err) && e.answer != nil: // the end of the drain must not replace the last answer
		return err
	}
	e.answer = err
	e.due = time.Now().Add(d.Retry)

	why := describeRefusal(err)
	if migration := operators.FindMigration(ctx, newOperatorReader(d.cluster), e.pod); migration.Left > 0 {
		why = migration.Text
		d.allowMigration(e, migration)
	}
	d.log.add("pod %s cannot be evicted yet; retrying in %v: %s", nameOf(e.pod), d.Retry, why)

	// A budget forbids the eviction, a new pod has the name, or the whole namespace is being deleted.
	if apierrors.IsTooManyRequests(err) || apierrors.IsConflict(err) || apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		return nil
	}
	return fmt.Errorf("evict the pod %s: %w", nameOf(e.pod), err)
}

// allowMigration gives each part of a migration the time of a job, because the replicas of a whole node may take far longer.
func (d *drain) allowMigration(e *eviction, migration operators.Migration) {
	if migration.Left < e.unmoved {
		d.clock.Restart()
	}
	e.unmoved = min(cmp.Or(e.unmoved, migration.Left), migration.Left)

	d.clock.Excuse(d.jobTimeout)
}

func (wd *workloadDrain) countLeft(ctx context.Context) (left int, err error) {
	for _, e := range wd.evictions {
		if e.gone {
			continue
		}
		e.gone, err = wd.cluster.gone(ctx, e.pod)
		switch {
		case err != nil:
			return 0, fmt.Errorf("evict the pod %s: %w", nameOf(e.pod), err)
		case e.gone:
			wd.clock.NoteLeft(int(wd.left.Add(-1)))
			wd.log.add("pod %s is gone", nameOf(e.pod))
		default:
			left++
		}
	}
	return left, nil
}

// requestEviction requests an eviction. The API server refuses it if a PodDisruptionBudget forbids it.
func (c *Cluster) requestEviction(ctx context.Context, pod *corev1.Pod, grace time.Duration) error {
	request := &policyv1.Eviction{
		TypeMeta:   metav1.TypeMeta{APIVersion: policyv1.SchemeGroupVersion.String(), Kind: "Eviction"},
		ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name},
		// A StatefulSet may have replaced the pod with one of the same name.
		DeleteOptions: metav1.NewPreconditionDeleteOptions(string(pod.UID)),
	}
	if grace > 0 { // otherwise the grace period of the pod counts
		request.DeleteOptions.GracePeriodSeconds = new(int64(math.Ceil(grace.Seconds())))
	}
	body, err := kind[policyv1.Eviction](pods).untyped(request)
	if err != nil {
		return err
	}
	_, err = pods.in(c, pod.Namespace).Create(ctx, body, metav1.CreateOptions{}, "eviction")
	return err
}

// gone reports whether the pod does not exist any more. A new pod may have its name, because a
// StatefulSet creates it again on another node.
func (c *Cluster) gone(ctx context.Context, pod *corev1.Pod) (bool, error) {
	seen, err := pods.get(ctx, c, pod.Namespace, pod.Name)
	if apierrors.IsNotFound(err) {
		return true, nil
	}
	return err == nil && seen.UID != pod.UID, err
}
