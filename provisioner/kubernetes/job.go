package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/talos-provision/provision/internal/wording"
)

const (
	// An error has at most logLines lines and logBytes bytes from the log of the failed Job.
	logLines = "5"
	logBytes = "4096"
	// cleanupTimeout limits the time to read the log of a Job, and to remove the Job.
	cleanupTimeout = 30 * time.Second
)

// errJobFailed means that Kubernetes has given up the Job.
var errJobFailed = errors.New("it failed")

type job struct {
	cluster         *Cluster
	manifest        Manifest
	namespace, name string
}

// RunJob creates a Job, waits until it has succeeded, and removes it. First it removes an existing Job
// of the same name, because an earlier process left it behind. It waits for the API if that does not
// answer, because control planes may reboot. If the Job is public and uses no Secret, an error has the last lines of
// its log. Any other Job that has failed stays until the next call, so that kubectl can show its log (I9).
func (c *Cluster) RunJob(ctx context.Context, m Manifest, poll time.Duration) error {
	// Kubernetes could remove a finished Job before we have seen how it ended. We remove it ourselves.
	m.Object = m.Object.DeepCopy()
	unstructured.RemoveNestedField(m.Object.Object, "spec", "ttlSecondsAfterFinished")
	j := job{c, m, cmp.Or(m.Object.GetNamespace(), metav1.NamespaceDefault), m.Object.GetName()}
	var err error
	for _, step := range []func(context.Context) (bool, error){j.remove, j.create, j.succeeded} {
		if err = repeat(ctx, poll, step); err != nil {
			break
		}
	}
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	if errors.Is(err, errJobFailed) && !j.hasPublicLog() {
		logs := wording.InlineCommand("kubectl", "logs", "--namespace", j.namespace, "--all-containers", "job/"+j.name)
		return fmt.Errorf("run the Job %s/%s: %w; its log may contain secrets: read it with %s", j.namespace, j.name, err, logs)
	}
	if err != nil {
		err = fmt.Errorf("run the Job %s/%s: %w%s", j.namespace, j.name, err, j.output(cleanup))
	}
	_, _ = j.remove(cleanup) // if this fails, the next call removes it
	return err
}

func (j job) hasPublicLog() bool {
	return j.manifest.quotable() && !usesSecret(j.manifest.Object.Object["spec"])
}

// usesSecret reports whether a part of a spec hands a Secret to a container, in a variable or a volume. A CSI volume may
// come from a secret store.
func usesSecret(value any) bool {
	switch v := value.(type) {
	case []any:
		return slices.ContainsFunc(v, usesSecret)
	case map[string]any:
		for key, child := range v {
			if slices.Contains([]string{"secret", "secretRef", "secretKeyRef", "csi"}, key) || usesSecret(child) {
				return true
			}
		}
	}
	return false
}

// repeat calls a step until it is done, or the API refuses it.
func repeat(ctx context.Context, poll time.Duration, step func(context.Context) (bool, error)) error {
	var last error
	err := wait.PollUntilContextCancel(ctx, poll, true, func(ctx context.Context) (done bool, err error) {
		done, last = step(ctx)
		status := apierrors.APIStatus(nil)
		refused := errors.As(last, &status) && status.Status().Code < 500 && !apierrors.IsTooManyRequests(last)
		if refused || errors.Is(last, errJobFailed) {
			return false, last
		}
		return done, nil
	})
	if ctx.Err() != nil {
		return fmt.Errorf("it timed out: %w", cmp.Or(last, ctx.Err()))
	}
	return err
}

func (j job) remove(ctx context.Context) (bool, error) {
	withPods := metav1.DeletePropagationBackground
	err := jobs.in(j.cluster, j.namespace).Delete(ctx, j.name, metav1.DeleteOptions{PropagationPolicy: &withPods})
	if apierrors.IsNotFound(err) {
		err = nil
	}
	return err == nil, err
}

func (j job) create(ctx context.Context) (bool, error) {
	_, err := jobs.in(j.cluster, j.namespace).Create(ctx, j.manifest.Object, metav1.CreateOptions{FieldManager: manager})
	if apierrors.IsAlreadyExists(err) { // the answer to an earlier attempt was lost
		err = nil
	}
	return err == nil, describeAnswer(err, j.manifest.quotable())
}

// succeeded reports whether the Job has succeeded. These conditions are final, because Kubernetes never
// changes them.
func (j job) succeeded(ctx context.Context) (bool, error) {
	seen, err := jobs.get(ctx, j.cluster, j.namespace, j.name)
	if err != nil {
		return false, err
	}
	for _, c := range seen.Status.Conditions {
		switch {
		case c.Status != corev1.ConditionTrue:
		case c.Type == batchv1.JobComplete:
			return true, nil
		case c.Type == batchv1.JobFailed:
			return false, fmt.Errorf("%w: %s", errJobFailed, cmp.Or(c.Message, c.Reason))
		}
	}
	return false, nil
}

// output returns the last lines of the log of the Job's newest pod, or the reason why there is no log.
// The text continues an error.
func (j job) output(ctx context.Context) string {
	selector := labels.SelectorFromSet(labels.Set{batchv1.JobNameLabel: j.name}).String()
	list, err := pods.in(j.cluster, j.namespace).List(ctx, metav1.ListOptions{LabelSelector: selector, Limit: pageSize})
	if err != nil || len(list.Items) == 0 {
		return ""
	}
	newest := slices.MaxFunc(list.Items, func(a, b unstructured.Unstructured) int {
		return a.GetCreationTimestamp().Compare(b.GetCreationTimestamp().Time)
	})
	pod, err := pods.typed(&newest, nil)
	if err != nil {
		return ""
	}
	container := ""
	for _, s := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		switch {
		case s.State.Waiting != nil && s.State.Waiting.Message != "" && !j.manifest.quotable():
			return fmt.Sprintf("; the container %s is waiting: %s", s.Name, s.State.Waiting.Reason)
		case s.State.Waiting != nil && s.State.Waiting.Message != "":
			return fmt.Sprintf("; the container %s is waiting: %s: %s", s.Name, s.State.Waiting.Reason, s.State.Waiting.Message)
		case container == "" || s.State.Terminated != nil && s.State.Terminated.ExitCode != 0:
			container = s.Name
		}
	}
	if !j.hasPublicLog() {
		return ""
	}
	log, err := j.cluster.requests.Get().AbsPath("/api/v1/namespaces", j.namespace, "pods", pod.Name, "log").
		Param("container", container).Param("tailLines", logLines).Param("limitBytes", logBytes).Do(ctx).Raw()
	text := strings.ReplaceAll(strings.TrimSpace(string(log)), "\n", "; ")
	if err != nil || text == "" {
		return ""
	}
	return "; output: " + text
}
