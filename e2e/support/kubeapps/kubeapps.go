// Package kubeapps runs applications on the API server of package kubeapi. Their controllers are the real ones, and this
// package stands in for the kubelets, and for the scheduler unless a test asks for the real one.
package kubeapps

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/talos-provision/provision/e2e/kubeapi"
)

// State is what the container of a pod does.
type State int

// The states. The kubelet does not report a Silent pod, so it keeps its last status. A Creating pod has no container yet.
// A Crashing pod whose restartPolicy is Never fails.
const (
	Ready State = iota
	Starting
	Crashing
	Silent
	Creating
	Completed
)

// Behaviour decides on a pod whose node has rebooted so many times.
type Behaviour func(pod *corev1.Pod, reboots int) State

// Apps runs pods.
type Apps struct {
	api         *kubeapi.API
	pods, nodes cache.Store
	// countReboots is nil unless the nodes are machines.
	countReboots func(node string) int
	// addresses is how many pods have got an address.
	addresses int
	// volumes has the node of each pod of a StatefulSet, which a local volume ties to it.
	volumes map[string]string
	placed  map[types.UID]string

	mu         sync.Mutex
	behaviours map[string]Behaviour
	reboots    map[string]int
}

const (
	workloadControllers = "--controllers=deployment-controller,replicaset-controller,statefulset-controller,daemonset-controller,disruption-controller"
	otherControllers    = ",garbage-collector-controller,endpoints-controller,endpointslice-controller,persistentvolume-binder-controller," +
		"persistentvolume-attach-detach-controller,persistentvolume-protection-controller,persistentvolumeclaim-protection-controller"
)

// Start runs the pods whose first container has the name app, until the test ends. A Node that stops being Ready counts as rebooted.
func Start(t testing.TB, api *kubeapi.API) *Apps {
	t.Helper()
	api.StartControllerManager(t, workloadControllers)

	return start(t, api, nil)
}

// StartOnMachines runs all pods, with the real scheduler and with the controllers of garbage, endpoints and volumes.
// It asks the machines for their reboots, because an emulated one can be over before the Node stops being Ready.
func StartOnMachines(t testing.TB, api *kubeapi.API, countReboots func(node string) int) *Apps {
	t.Helper()
	api.StartControllerManager(t, workloadControllers+otherControllers)
	api.StartScheduler(t)

	return start(t, api, countReboots)
}

func start(t testing.TB, api *kubeapi.API, countReboots func(node string) int) *Apps {
	a := &Apps{
		api: api, countReboots: countReboots,
		volumes: map[string]string{}, placed: map[types.UID]string{}, behaviours: map[string]Behaviour{}, reboots: map[string]int{},
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	ctx := t.Context()
	a.pods = api.Watch(ctx, &running, "pods", &corev1.Pod{}, cache.ResourceEventHandlerFuncs{})
	a.nodes = api.Watch(ctx, &running, "nodes", &corev1.Node{}, cache.ResourceEventHandlerFuncs{UpdateFunc: func(before, after any) {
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
		case pod.DeletionTimestamp != nil:
		case a.countReboots != nil:
			a.reportOnMachine(ctx, pod)
		case pod.Spec.Containers[0].Name != "app":
		case pod.Spec.NodeName == "":
			a.schedulePod(ctx, pod.DeepCopy())
		default:
			a.reportPod(ctx, pod)
		}
	}
}
