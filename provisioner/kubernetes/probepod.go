package kubernetes

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

const (
	labelName      = "app.kubernetes.io/name"
	probeName      = "provision-probe"
	probeNamespace = metav1.NamespaceSystem
)

// RunProbePod lets the cluster start a pod on a node, and removes it again. The pod belongs to a Job, so that it never
// blocks a drain, and Kubernetes removes it if this process is killed.
func (u Upgrader) RunProbePod(ctx context.Context, p workloads.ProbePod) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	c := u.Cluster
	var noLookup error
	if p.LookupImage != "" && !p.HostNetwork {
		noLookup = c.checkDNSEndpoints(ctx)
	}
	if noLookup != nil {
		p.LookupImage = ""
	}
	object := newProbeJob(p)
	// The Job controller would only report a refused pod in an event, and keep trying.
	if err := c.admitProbe(ctx, object); err != nil || p.DryRun {
		return describeCreation(err)
	}
	defer func() {
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		_, _ = job{cluster: c, namespace: probeNamespace, name: object.Name}.remove(cleanup) // otherwise its deadline removes it
	}()
	if _, err := jobs.create(ctx, c, probeNamespace, object); err != nil {
		return describeCreation(err)
	}
	pod, err := c.awaitProbePod(ctx, object.Name, p.Poll)
	if err != nil {
		return err
	}
	if p.Connect {
		err = c.connectToPod(ctx, pod.Name)
	}
	return errors.Join(err, noLookup, readLookup(pod), readPaths(pod, p.Paths))
}

// connectToPod sends traffic through the pod network. The pause container has no open port, so a refusal is its answer.
func (c *Cluster) connectToPod(ctx context.Context, name string) error {
	const timeout = 4 * time.Second // TCP repeats a lost SYN after one second, and after three
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answer, err := c.requests.Get().AbsPath("/api/v1/namespaces", probeNamespace, "pods", name, "proxy/probe").MaxRetries(0).DoRaw(ctx)
	if err != nil && !strings.Contains(string(answer), "connection refused") {
		return workloads.ErrProbeUnreachable
	}
	return nil
}

func newProbeJob(p workloads.ProbePod) *batchv1.Job {
	labels := map[string]string{labelName: probeName}
	return &batchv1.Job{
		TypeMeta:   metav1.TypeMeta{APIVersion: batchv1.SchemeGroupVersion.String(), Kind: "Job"},
		ObjectMeta: metav1.ObjectMeta{Name: probeName + "-" + strings.ToLower(rand.Text()[:8]), Labels: labels},
		Spec: batchv1.JobSpec{
			BackoffLimit:            new(int32(0)),
			ActiveDeadlineSeconds:   new(int64(2*p.Timeout/time.Second) + 1),
			TTLSecondsAfterFinished: new(int32(30)), // a failed pod must stay until it has been read
			Template:                corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: newProbePodSpec(p)},
		},
	}
}

// newProbePodSpec passes the restricted Pod Security level, unless it is in the host's network. It has an affinity, because a nodeName would bypass the scheduler.
//
// It has no requests, so that it fits on a busy node, and is not deleted by force. Otherwise kubelet 1.33 may take the deletion
// for a resize, on which it panics without cgroupsPerQOS (doPodResizeAction in pkg/kubelet/kuberuntime).
func newProbePodSpec(p workloads.ProbePod) corev1.PodSpec {
	const pauseUser = 65535
	onNode := corev1.NodeSelectorTerm{
		MatchFields: []corev1.NodeSelectorRequirement{{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpIn, Values: []string{p.Node}}},
	}
	spec := corev1.PodSpec{
		Affinity: &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{
			RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{onNode}},
		}},
		Tolerations:                   []corev1.Toleration{{Operator: corev1.TolerationOpExists}}, // the node may be cordoned or dedicated
		RestartPolicy:                 corev1.RestartPolicyNever,
		TerminationGracePeriodSeconds: new(int64(1)),
		AutomountServiceAccountToken:  new(false),
		EnableServiceLinks:            new(false),
		HostNetwork:                   p.HostNetwork,
		Containers: []corev1.Container{{
			Name: "pause", Image: p.Image, ImagePullPolicy: corev1.PullAlways,
			SecurityContext: &corev1.SecurityContext{
				RunAsNonRoot: new(true), RunAsUser: new(int64(pauseUser)), AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
				Capabilities:   &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			},
		}},
	}
	if p.LookupImage != "" {
		addLookup(&spec, p)
	}
	return spec
}

// admitProbe creates a Job and its pod as a dry run.
func (c *Cluster) admitProbe(ctx context.Context, object *batchv1.Job) error {
	if _, err := jobs.create(ctx, c, probeNamespace, object, metav1.DryRunAll); err != nil {
		return err
	}
	pod := &corev1.Pod{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}, ObjectMeta: object.ObjectMeta, Spec: object.Spec.Template.Spec}
	_, err := pods.create(ctx, c, probeNamespace, pod, metav1.DryRunAll)
	return err
}

func describeCreation(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(*apierrors.StatusError)):
		return &workloads.ProbeError{Problem: "the API server refuses the probe pod", Message: err.Error(), NotCreated: true}
	}
	return &workloads.ProbeError{Problem: "the API server does not respond", Message: err.Error(), NotCreated: true}
}

// awaitProbePod returns at the first failure, because a new pod tries again sooner than the kubelet's backoff.
func (c *Cluster) awaitProbePod(ctx context.Context, job string, poll time.Duration) (running *corev1.Pod, _ error) {
	last := &workloads.ProbeError{Problem: "the controller manager has not created the probe pod"}
	err := wait.PollUntilContextCancel(ctx, poll, true, func(ctx context.Context) (bool, error) {
		found, err := pods.listIn(ctx, c, probeNamespace, metav1.ListOptions{LabelSelector: batchv1.JobNameLabel + "=" + job})
		if err != nil && ctx.Err() == nil {
			last = &workloads.ProbeError{Problem: "the probe pod cannot be read", Message: err.Error()}
		}
		if len(found) == 0 {
			return false, nil
		}
		pod := &found[0]
		if pod.Status.Phase == corev1.PodRunning {
			running = pod
			last = &workloads.ProbeError{Problem: "the probe pod has not finished its lookups"}
			return !isLookingUp(pod), nil
		}
		if last = c.describeProbePod(ctx, pod); last.Message != "" {
			return false, last
		}
		return false, nil
	})
	if err != nil {
		return nil, last
	}
	return running, nil
}

// describeProbePod has a Message if Kubernetes has reported a failure.
func (c *Cluster) describeProbePod(ctx context.Context, pod *corev1.Pod) *workloads.ProbeError {
	if pod.Spec.NodeName == "" {
		problem := &workloads.ProbeError{Problem: "default-scheduler has not scheduled the probe pod"}
		for _, condition := range pod.Status.Conditions {
			if condition.Reason == corev1.PodReasonUnschedulable {
				problem.Message = condition.Message
			}
		}
		return problem
	}
	message := pod.Status.Message
	for _, container := range pod.Status.ContainerStatuses {
		if waiting := container.State.Waiting; waiting != nil {
			message = cmp.Or(message, waiting.Message)
		}
		if end := container.State.Terminated; end != nil && container.Name != lookupContainer {
			message = cmp.Or(message, end.Message, fmt.Sprintf("%s with exit code %d", end.Reason, end.ExitCode))
		}
	}
	if message == "" {
		message = c.readSandboxFailure(ctx, pod)
	}
	return &workloads.ProbeError{Problem: "the kubelet has not started the probe pod", Message: message}
}

// readSandboxFailure asks the events, because the status of a pod without a sandbox only says ContainerCreating.
func (c *Cluster) readSandboxFailure(ctx context.Context, pod *corev1.Pod) string {
	options := metav1.ListOptions{FieldSelector: "type=Warning,involvedObject.uid=" + string(pod.UID)}
	warnings, _ := events.listIn(ctx, c, probeNamespace, options) // without them, the probe runs into its timeout
	for i := range warnings {
		if slices.Contains([]string{"FailedCreatePodSandBox", "FailedCreatePodContainer", "NetworkNotReady"}, warnings[i].Reason) {
			return warnings[i].Message
		}
	}
	return ""
}
