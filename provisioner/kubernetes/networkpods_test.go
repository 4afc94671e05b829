package kubernetes_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/needs"
)

// networkPod is the only pod of a workload, on a node of its own. At first it is a CNI in a crash loop.
type networkPod struct {
	app      string
	spec     corev1.PodSpec
	status   corev1.ContainerStatus
	exit     *corev1.ContainerStateTerminated
	node     corev1.NodeCondition
	excluded bool
}

func timeAgo(d time.Duration) metav1.Time { return metav1.NewTime(time.Now().Add(-d)) }

func newNetworkPod(name string) *networkPod {
	exit := &corev1.ContainerStateTerminated{ExitCode: 1, Reason: "Error", StartedAt: timeAgo(time.Second), FinishedAt: timeAgo(0)}
	return &networkPod{
		app: name, exit: exit,
		spec: corev1.PodSpec{
			NodeName: name, HostNetwork: true,
			Volumes:    []corev1.Volume{{Name: "host", VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/etc/cni/net.d"}}}},
			Containers: []corev1.Container{{Name: "main", Image: "a", Args: []string{"--key=hunter2"}, VolumeMounts: []corev1.VolumeMount{{Name: "host", MountPath: "/host"}}}},
		},
		status: corev1.ContainerStatus{
			Name: "main", RestartCount: 5, LastTerminationState: corev1.ContainerState{Terminated: exit},
			State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
		},
		node: corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionTrue, LastTransitionTime: timeAgo(time.Hour)},
	}
}

func (p *networkPod) become(app string) {
	p.app = app
	p.spec.Volumes[0].HostPath.Path = "/"
}

func (p *networkPod) mountSecret(terminationMessage string) {
	p.spec.Volumes = append(p.spec.Volumes, corev1.Volume{Name: "tls", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "tls"}}})
	p.exit.Message = terminationMessage
}

func (l lab) addNetworkPod(t *testing.T, p *networkPod, kubelet netip.AddrPort) {
	t.Helper()
	ctx := t.Context()
	node := l.get(t, l.node(t, p.spec.NodeName))
	node.Status = corev1.NodeStatus{Conditions: []corev1.NodeCondition{p.node}, Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: kubelet.Addr().String()}}}
	node.Status.DaemonEndpoints.KubeletEndpoint.Port = int32(kubelet.Port())
	_, err := l.Client.CoreV1().Nodes().UpdateStatus(ctx, node, metav1.UpdateOptions{})
	must(t, err)

	meta := metav1.ObjectMeta{Name: node.Name, Namespace: metav1.NamespaceDefault, Labels: map[string]string{"k8s-app": p.app}}
	selector := &metav1.LabelSelector{MatchLabels: meta.Labels}
	template := corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: meta.Labels}, Spec: p.spec}
	if p.app == "kube-dns" {
		meta.Namespace = metav1.NamespaceSystem
		client := l.Client.AppsV1().RESTClient()
		dns := &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{Selector: selector, Template: template}, Status: appsv1.DeploymentStatus{Replicas: 1}}
		must(t, client.Post().Namespace(meta.Namespace).Resource("deployments").Body(dns).Do(ctx).Error())
		must(t, client.Put().Namespace(meta.Namespace).Resource("deployments").Name(meta.Name).SubResource("status").Body(dns).Do(ctx).Error())
	} else {
		_, err = l.Client.AppsV1().DaemonSets(meta.Namespace).Create(ctx, &appsv1.DaemonSet{ObjectMeta: meta, Spec: appsv1.DaemonSetSpec{Selector: selector, Template: template}}, metav1.CreateOptions{})
		must(t, err)
		until(t, "the status of the DaemonSet", func(ctx context.Context) bool { return l.DegradeDaemonSet(ctx, meta.Namespace, meta.Name) == nil })
	}
	l.addPodWithStatus(t, &corev1.Pod{ObjectMeta: meta, Spec: p.spec}, p.status)
}

func (l lab) addPodWithStatus(t *testing.T, pod *corev1.Pod, status corev1.ContainerStatus) {
	t.Helper()
	client := l.Client.CoreV1().Pods(pod.Namespace)
	pod, err := client.Create(t.Context(), pod, metav1.CreateOptions{})
	must(t, err)
	pod.Status.Phase = corev1.PodRunning
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{status}
	_, err = client.UpdateStatus(t.Context(), pod, metav1.UpdateOptions{})
	must(t, err)
}

// revertedConfig has none of the values with which a pod was started.
type revertedConfig struct{}

func (revertedConfig) Redact(_ context.Context, _, message string) (string, error) {
	return message, nil
}

func TestOnlyACrashLoopOfANetworkPodIsAFault(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.72.0.141")
	kubelet := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "E0102 10:00:00.000000 1 main.go:1] bad key hunter2\nI0102 10:00:00.000000 1 main.go:2] exiting\n")
	}))
	defer kubelet.Close()
	onNodes := map[string]bool{}
	for name, change := range map[string]func(*networkPod){
		"cni":         func(*networkPod) {},
		"just-exited": func(p *networkPod) { p.status.State = p.status.LastTerminationState },
		"proxy":       func(p *networkPod) { p.become("kube-proxy") },
		"dns":         func(p *networkPod) { p.become("kube-dns") },
		"secret":      func(p *networkPod) { p.mountSecret("") },
		"own-message": func(p *networkPod) { p.mountSecret(`level=fatal msg="no device"`) },
		"secret-variable": func(p *networkPod) {
			p.exit.Message = "the password"
			p.spec.Containers[0].EnvFrom = []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: "a"}}}}
		},

		"monitoring":            func(p *networkPod) { p.become("node-exporter") },
		"scanner":               func(p *networkPod) { p.spec.Containers[0].VolumeMounts[0].ReadOnly = true },
		"excluded":              func(p *networkPod) { p.excluded = true },
		"node-down":             func(p *networkPod) { p.node.Status = corev1.ConditionUnknown },
		"just-booted":           func(p *networkPod) { p.node.LastTransitionTime = timeAgo(40 * time.Second) },
		"ended-by-reboot":       func(p *networkPod) { p.exit.Reason = "Unknown" },
		"rolling-update":        func(p *networkPod) { p.status.RestartCount = 1 },
		"one-exit-for-a-new-ca": func(p *networkPod) { p.exit.StartedAt = timeAgo(time.Hour) },
		"recovered":             func(p *networkPod) { p.status.Ready = true },
	} {
		p := newNetworkPod(name)
		change(p)
		l.addNetworkPod(t, p, netip.MustParseAddrPort(strings.TrimPrefix(kubelet.URL, "https://")))
		onNodes[name] = !p.excluded
	}
	faults, err := l.cluster.FindNetworkFaults(t.Context(), onNodes)
	must(t, err)
	got := map[string]string{}
	for _, fault := range faults {
		fault.ReadLastError(t.Context(), revertedConfig{}, "")
		got[fault.Node] = fault.LastError
	}
	const logged = "bad key [hidden]"
	want := map[string]string{"cni": logged, "just-exited": logged, "proxy": logged, "dns": logged, "secret": "", "own-message": "no device", "secret-variable": ""}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}

	home := t.TempDir()
	kubeconfig, err := l.Kubeconfig()
	must(t, err)
	must(t, os.WriteFile(filepath.Join(home, "config"), kubeconfig, 0o600))
	kubectl := exec.CommandContext(t.Context(), needs.Cached(t, "kubectl"), strings.Fields(faults[0].Command())[1:]...)
	kubectl.Env = []string{"HOME=" + home, "KUBECONFIG=" + filepath.Join(home, "config")}
	if out, err := kubectl.CombinedOutput(); err != nil || !strings.Contains(string(out), "hunter2") {
		t.Errorf("%s: %v: %s", faults[0].Command(), err, out)
	}

	p := newNetworkPod("cni")
	for i := range 30 {
		meta := metav1.ObjectMeta{Name: fmt.Sprint("cni-", i), Namespace: metav1.NamespaceDefault, Labels: map[string]string{"k8s-app": p.app}}
		l.addPodWithStatus(t, &corev1.Pod{ObjectMeta: meta, Spec: p.spec}, p.status)
	}
	faults, err = l.cluster.FindNetworkFaults(t.Context(), map[string]bool{"cni": true})
	if err != nil || len(faults) != 20 {
		t.Errorf("%d pods of one DaemonSet were examined: %v", len(faults), err)
	}
}
