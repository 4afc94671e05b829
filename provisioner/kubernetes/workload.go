package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/internal/wording"
)

// errDegraded means that a workload lacks a Ready pod.
var errDegraded = errors.New("find the cause with `kubectl describe`, fix it, and retry")

// workloadRestart is the restart of one workload.
type workloadRestart struct {
	*restart
	workload workload
	kinds    resources
	// want is the number of Ready pods before and after each eviction of a Ready pod, or -1 before the first look.
	want     int
	deadline time.Time
	evicted  string // the last pod
}

// restartWorkload returns when all its stale pods are replaced. It retries after errors of the API, because API servers and
// webhooks restart at this time too.
func (r *restart) restartWorkload(ctx context.Context, w workload) error {
	wr := &workloadRestart{restart: r, workload: w, kinds: newResources(r.cluster), want: -1, deadline: time.Now().Add(r.Timeout)}
	for told := ""; ; {
		done, obstacle := wr.advance(ctx)
		switch {
		case done:
			r.log.add("restarted %s", w)
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(obstacle, ErrUnauthorized):
			return obstacle
		case obstacle != nil && slices.Contains(r.unawaited, w):
			r.log.add("not waiting for %s, which may need the kubelets' new certificates: %s", w, obstacle)
			return nil
		case obstacle != nil && time.Now().After(wr.deadline):
			return fmt.Errorf("timed out after %v: %w", r.Timeout, wr.explain(ctx, obstacle))
		case obstacle != nil && obstacle.Error() != told:
			told = obstacle.Error()
			r.log.add("waiting for %s: %s", w, told)
		}
		if err := clock.Sleep(ctx, r.Poll); err != nil {
			return err
		}
	}
}

// advance looks at the workload once, and evicts what may go now. The error says what it waits for.
func (wr *workloadRestart) advance(ctx context.Context) (done bool, obstacle error) {
	now, err := wr.cluster.replicasOf(ctx, wr.workload, wr.kinds)
	if err != nil {
		return false, err
	}
	var serving, broken []*corev1.Pod // stale pods
	short := &shortage{after: wr.evicted}
	for i := range now.pods {
		pod := &now.pods[i]
		switch {
		case ready(pod):
			if short.ready++; wr.stale[pod.UID] {
				serving = append(serving, pod)
			}
		case wr.stale[pod.UID]:
			broken = append(broken, pod)
		case !pod.CreationTimestamp.Time.Before(wr.before) && !wr.Skip(pod.Spec.NodeName):
			short.starting = append(short.starting, nameOf(pod))
		}
	}
	if wr.want < 0 {
		// Pods that are new or missing count too. They may replace one that an earlier call has evicted, and each retry
		// would take another pod away.
		wr.want = short.ready + len(short.starting) + now.missing()
	}
	if short.want = wr.want; now.desired >= 0 {
		short.want = min(wr.want, now.desired) // it may have been scaled down
	}
	switch {
	case len(broken) > 0:
		for _, pod := range broken {
			obstacle = cmp.Or(obstacle, wr.evict(ctx, pod))
		}
		return false, obstacle
	case short.ready < short.want:
		return false, short
	case len(serving) > 0:
		return false, wr.evict(ctx, serving[0])
	}
	return true, nil
}

func (wr *workloadRestart) evict(ctx context.Context, pod *corev1.Pod) error {
	if err := wr.cluster.requestEviction(ctx, pod, 0); err != nil { // if the pod is gone, the next look shows that
		return &refusedEviction{pod: pod, error: wr.cluster.publicFailure(ctx, "evict the pod "+nameOf(pod), err)}
	}
	wr.log.add("evicted pod %s", nameOf(pod))
	wr.evicted, wr.deadline = nameOf(pod), time.Now().Add(wr.Timeout)
	return nil
}

// explain replaces the API server's refusal of an eviction with the budget that is its cause.
func (wr *workloadRestart) explain(ctx context.Context, obstacle error) error {
	if _, short := errors.AsType[*shortage](obstacle); short {
		return fmt.Errorf("%w: %w", obstacle, errDegraded)
	}
	refused, is := errors.AsType[*refusedEviction](obstacle)
	if !is {
		return obstacle
	}
	pod := refused.pod
	all, err := budgets.listIn(ctx, wr.cluster, pod.Namespace, metav1.ListOptions{})
	if blocker, blocked := (&snapshot{budgets: all}).guarded(pod, Blocker{Pod: nameOf(pod)}); err == nil && blocked {
		deletion := wording.InlineCommand("kubectl", "delete", "pod", "--namespace", pod.Namespace, pod.Name)
		return fmt.Errorf("cannot evict the pod %s; to restart it in spite of that, run %s, and retry", blocker, deletion)
	}
	return obstacle
}

// refusedEviction is the error of an eviction.
type refusedEviction struct {
	error
	pod *corev1.Pod
}

func (e *refusedEviction) Unwrap() error { return e.error }

// shortage means that a workload has too few Ready pods.
type shortage struct {
	ready, want int
	after       string // the pod that was evicted last, or ""
	starting    []string
}

func (s *shortage) Error() string {
	text := fmt.Sprintf("%d of %d pods are Ready", s.ready, s.want)
	if s.after != "" {
		text += " after the eviction of " + s.after
	}
	if len(s.starting) > 0 {
		text += " (not Ready: " + joinFirst(s.starting, ", ") + ")"
	}
	return text
}
