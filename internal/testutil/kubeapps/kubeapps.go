// Package kubeapps runs applications on the API server of package kubeapi. Their controllers are the real ones, and this
// package stands in for the scheduler and the kubelets.
package kubeapps

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/talos-provision/provision/e2e/kubeapi"
)

// State is what the container of a pod does.
type State int

// The states. The kubelet does not report a Silent pod, so it keeps its last status.
const (
	Ready State = iota
	Starting
	Crashing
	Silent
)

// Behaviour decides on a pod whose node has rebooted so many times.
type Behaviour func(pod *corev1.Pod, reboots int) State

// Apps runs the pods whose first container has the name app.
type Apps struct {
	api  *kubeapi.API
	pods cache.Store
	// volumes has the node of each pod of a StatefulSet, which a local volume ties to it.
	volumes map[string]string
	placed  map[types.UID]string

	mu         sync.Mutex
	behaviours map[string]Behaviour
	reboots    map[string]int
}

// Start runs them until the test ends. A Node that stops being Ready counts as rebooted.
func Start(t testing.TB, api *kubeapi.API) *Apps {
	t.Helper()
	api.StartControllerManager(t, "--controllers=deployment-controller,replicaset-controller,statefulset-controller,daemonset-controller,disruption-controller")
	a := &Apps{api: api, volumes: map[string]string{}, placed: map[types.UID]string{}, behaviours: map[string]Behaviour{}, reboots: map[string]int{}}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	ctx := t.Context()
	a.pods = api.Watch(ctx, &running, "pods", &corev1.Pod{}, cache.ResourceEventHandlerFuncs{})
	api.Watch(ctx, &running, "nodes", &corev1.Node{}, cache.ResourceEventHandlerFuncs{UpdateFunc: func(before, after any) {
		old, _ := before.(*corev1.Node)
		node, _ := after.(*corev1.Node)
		if isUp(old) && !isUp(node) {
			a.Reboot(node.Name)
		}
	}})
	running.Go(func() {
		for ctx.Err() == nil {
			a.syncPods(ctx)
			time.Sleep(100 * time.Millisecond)
		}
	})
	return a
}

// Set changes the behaviour of the pods in a namespace. By default they are Ready.
func (a *Apps) Set(namespace string, b Behaviour) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.behaviours[namespace] = b
}

// Reboot gives the pods of a node new containers.
func (a *Apps) Reboot(node string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reboots[node]++
}

// Deploy creates a Deployment, StatefulSet or DaemonSet. podFields is YAML in flow style.
func (a *Apps) Deploy(t testing.TB, kind, namespace, name string, replicas int, podFields string) {
	t.Helper()
	body := fmt.Sprintf(`metadata: {name: %[1]s}
spec: {replicas: %[2]d, selector: {matchLabels: {app: %[1]s}}, template: {metadata: {labels: {app: %[1]s}},
  spec: {containers: [{name: app, image: "example.test/app:1", readinessProbe: {tcpSocket: {port: 80}}}], %[3]s}}}`, name, replicas, podFields)
	request := a.api.Client.AppsV1().RESTClient().Post().Namespace(namespace).Resource(strings.ToLower(kind) + "s")
	if err := request.SetHeader("Content-Type", "application/yaml").Body([]byte(body)).Do(t.Context()).Error(); err != nil {
		t.Fatalf("create the %s %s: %v", kind, name, err)
	}
}

// CountReady returns how many pods of an application serve, or -1.
func (a *Apps) CountReady(ctx context.Context, namespace, name string) int {
	list, err := a.api.Client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: "app=" + name})
	if err != nil {
		return -1
	}
	return len(slices.DeleteFunc(list.Items, func(pod corev1.Pod) bool {
		return pod.DeletionTimestamp != nil || len(pod.Status.ContainerStatuses) == 0 || !pod.Status.ContainerStatuses[0].Ready
	}))
}

func isUp(node *corev1.Node) bool {
	return slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// syncPods ignores errors, because the next round repeats what has failed.
func (a *Apps) syncPods(ctx context.Context) {
	for _, object := range a.pods.List() {
		switch pod, _ := object.(*corev1.Pod); {
		case pod.Spec.Containers[0].Name != "app", pod.DeletionTimestamp != nil:
		case pod.Spec.NodeName == "":
			a.schedulePod(ctx, pod.DeepCopy())
		default:
			a.reportPod(ctx, pod.DeepCopy())
		}
	}
}

// schedulePod spreads the pods of an application. Its failure is that of Kubernetes' pkg/scheduler/schedule_one.go.
func (a *Apps) schedulePod(ctx context.Context, pod *corev1.Pod) {
	client := a.api.Client.CoreV1().Pods(pod.Namespace)
	node := cmp.Or(a.placed[pod.UID], a.chooseNode(ctx, pod))
	switch {
	case node != "":
		a.placed[pod.UID] = node
		a.volumes[pod.Namespace+"/"+pod.Name] = node
		binding := &corev1.Binding{ObjectMeta: metav1.ObjectMeta{Name: pod.Name, UID: pod.UID}, Target: corev1.ObjectReference{Name: node}}
		_ = a.api.Client.CoreV1().RESTClient().Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("binding").Body(binding).Do(ctx)
	case len(pod.Status.Conditions) == 0:
		pod.Status.Conditions = []corev1.PodCondition{{
			Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "1 node(s) were unschedulable.",
		}}
		_, _ = client.UpdateStatus(ctx, pod, metav1.UpdateOptions{})
	}
}

func (a *Apps) chooseNode(ctx context.Context, pod *corev1.Pod) (best string) {
	if affinity := pod.Spec.Affinity; affinity != nil { // that of a DaemonSet
		return affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0].MatchFields[0].Values[0]
	}
	siblings := map[string]int{}
	for _, object := range a.pods.List() {
		if other, _ := object.(*corev1.Pod); other.Namespace == pod.Namespace && other.Labels["app"] == pod.Labels["app"] {
			siblings[a.placed[other.UID]]++
		}
	}
	nodes, err := a.api.Client.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: labels.Set(pod.Spec.NodeSelector).String()})
	if err != nil {
		return ""
	}
	for i := range nodes.Items {
		node := &nodes.Items[i]
		_, isControlPlane := node.Labels["node-role.kubernetes.io/control-plane"]
		hasVolume := cmp.Or(a.volumes[pod.Namespace+"/"+pod.Name], node.Name) == node.Name
		isBetter := best == "" || siblings[node.Name] < siblings[best]
		if isUp(node) && !node.Spec.Unschedulable && !isControlPlane && hasVolume && isBetter {
			best = node.Name
		}
	}
	return best
}

// reportPod follows Kubernetes' pkg/kubelet/kubelet_pods.go, convertToAPIContainerStatuses.
func (a *Apps) reportPod(ctx context.Context, pod *corev1.Pod) {
	a.mu.Lock()
	defer a.mu.Unlock()
	reboots := a.reboots[pod.Spec.NodeName]
	state := Ready
	if behave := a.behaviours[pod.Namespace]; behave != nil {
		state = behave(pod, reboots)
	}
	status := corev1.ContainerStatus{Name: "app", Ready: state == Ready, ContainerID: fmt.Sprintf("containerd://%s%d%d", pod.UID, reboots, state)}
	isKnown := slices.ContainsFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.ContainerID == status.ContainerID })
	if state == Silent || isKnown {
		return
	}
	condition := corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionFalse}
	if status.Ready {
		condition.Status = corev1.ConditionTrue
	}
	if state == Crashing {
		status.State.Waiting = &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}
		status.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1, Reason: "Error"}
	} else {
		status.State.Running = &corev1.ContainerStateRunning{StartedAt: metav1.Now()}
	}
	pod.Status.Phase = corev1.PodRunning
	pod.Status.Conditions = []corev1.PodCondition{condition}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{status}
	_, _ = a.api.Client.CoreV1().Pods(pod.Namespace).UpdateStatus(ctx, pod, metav1.UpdateOptions{})
}
