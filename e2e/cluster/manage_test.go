package cluster_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

func TestAnAdoptedClusterIsConfiguredUpgradedRebootedAndShrunk(t *testing.T) {
	slow(t)
	t.Parallel()
	runSteps(t, taloslab.Spec{Name: "prod", ControlPlanes: 3, Workers: 1}, changeSysctl, upgradeKubernetes, rebootUnderBudget, removeControlPlane)
}

func changeSysctl(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	boots := c.Nodes[0].Boots()
	l.WriteFile("configs/prod/all/50-sysctl.yaml", sysctlPatch)
	enter(l, "sudo provision config apply --cluster prod && provision config diff --cluster prod")
	for _, n := range c.Nodes {
		if !hasSysctl(c, n) || n.Boots() != boots {
			t.Errorf("%s must have the sysctl without a reboot, and has booted %d times", n.Name, n.Boots())
		}
	}
}

func upgradeKubernetes(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	enter(l, "provision upgrade --cluster prod --kubernetes "+taloslab.NewKubernetes)
	awaitNewKubernetes(l, c)
}

// awaitNewKubernetes waits, because the mirror pod of a static pod lags behind it.
func awaitNewKubernetes(l *taloslab.Lab, c *taloslab.Cluster) {
	client := l.Kubernetes(c.Kubeconfig)
	l.Await(3*time.Minute, func(ctx context.Context) error {
		var nodes corev1.NodeList
		var pods corev1.PodList
		if err := client.Get().Resource("nodes").Do(ctx).Into(&nodes); err != nil {
			return err
		}
		if err := client.Get().Namespace("kube-system").Resource("pods").Do(ctx).Into(&pods); err != nil {
			return err
		}
		versions := map[string]int{}
		for _, node := range nodes.Items {
			versions[node.Status.NodeInfo.KubeletVersion]++
		}
		for _, pod := range pods.Items {
			_, tag, _ := strings.Cut(pod.Spec.Containers[0].Image, ":")
			versions[tag]++
		}
		// Each node has a kubelet and kube-proxy, and a control plane three static pods.
		if want := map[string]int{taloslab.NewKubernetes: 2*len(c.Nodes) + 3*c.ControlPlanes}; !maps.Equal(versions, want) {
			return fmt.Errorf("the components have the versions %v, want %v", versions, want)
		}
		return nil
	})
}

// web has two pods on different nodes, and a budget that allows the loss of one.
var web = map[string]string{
	"/apis/apps/v1/namespaces/default/deployments": `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      automountServiceAccountToken: false
      tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      containers: [{name: web, image: "` + taloslab.WorkloadImage + `"}]
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}
`,
	"/apis/policy/v1/namespaces/default/poddisruptionbudgets": `
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}
`,
}

func create(t *testing.T, client *rest.RESTClient, path, object string) {
	t.Helper()
	if err := client.Post().AbsPath(path).SetHeader("Content-Type", "application/yaml").Body([]byte(object)).Do(t.Context()).Error(); err != nil {
		t.Fatal(err)
	}
}

// serving names the ready pods of the default namespace.
func serving(ctx context.Context, client *rest.RESTClient) (names []string, err error) {
	var pods corev1.PodList
	err = client.Get().Namespace("default").Resource("pods").Do(ctx).Into(&pods)
	for _, pod := range pods.Items {
		if taloslab.PodReady(pod) && pod.DeletionTimestamp == nil {
			names = append(names, pod.Name)
		}
	}
	return names, err
}

func awaitServing(l *taloslab.Lab, client *rest.RESTClient, pods int) (names []string) {
	l.Await(3*time.Minute, func(ctx context.Context) (err error) {
		if names, err = serving(ctx, client); err == nil && len(names) != pods {
			err = fmt.Errorf("the ready pods are %q, want %d", names, pods)
		}
		return err
	})
	return names
}

func rebootUnderBudget(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	client := l.Kubernetes(c.Kubeconfig)
	for path, object := range web {
		create(t, client, path, object)
	}
	before := awaitServing(l, client, 2)

	stop := sample(t, func(ctx context.Context) {
		if names, err := serving(ctx, client); err == nil && len(names) == 0 {
			t.Error("no pod of the budget is ready")
		}
		if up := apiServersUp(ctx, c); up < c.ControlPlanes-1 && ctx.Err() == nil {
			t.Errorf("only %d API servers listen", up)
		}
	})
	enter(l, "provision reboot --cluster prod")
	stop()

	if up := apiServersUp(t.Context(), c); up != c.ControlPlanes {
		t.Errorf("the reboot has ended with %d API servers", up)
	}
	nodes := nodesOf(t, l, c)
	for _, n := range c.Nodes {
		if node := nodes[n.Name]; n.Boots() != 2 || !taloslab.NodeReady(node) || node.Spec.Unschedulable || !hasSysctl(c, n) {
			t.Errorf("%s has booted %d times, want twice, and must be Ready and uncordoned, with its sysctl: %+v", n.Name, n.Boots(), node.Spec)
		}
	}
	if after, err := serving(t.Context(), client); err != nil || slices.ContainsFunc(before, func(name string) bool { return slices.Contains(after, name) }) {
		t.Errorf("the pods %q must have been evicted, and %q run (%v)", before, after, err)
	}
}

func vipHolder(t *testing.T, c *taloslab.Cluster) int {
	t.Helper()
	holder := slices.IndexFunc(c.Nodes, func(n *taloslab.Node) bool {
		return strings.Contains(c.Type("talosctl -n "+n.Address.String()+" get addresses", time.Minute), c.Endpoint.String()+"/32")
	})
	if holder < 0 {
		t.Fatal("no node holds the VIP")
	}
	return holder
}

// removeControlPlane takes the one that holds the VIP, which is the hardest to lose.
func removeControlPlane(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	holder := vipHolder(t, c)
	gone, stays := c.Nodes[holder], c.Nodes[(holder+1)%c.ControlPlanes]
	stop := probeAPI(t, l, c)
	enter(l, "provision remove "+gone.Name+" --cluster prod")
	l.AwaitReady(c.Kubeconfig, c.ControlPlanes-1, c.Workers)
	t.Logf("the API endpoint failed for %s", stop().outage)

	members := c.Type(fmt.Sprintf("talosctl -e %s -n %[1]s etcd members", stays.Address), time.Minute)
	if strings.Count(members, ":2380") != c.ControlPlanes-1 || strings.Contains(members, gone.Name) {
		t.Errorf("etcd must have all members but %s", gone.Name)
	}
	l.Await(time.Minute, func(context.Context) error {
		if c.Rack.Machines()[holder].Powered() || gone.Config() != nil {
			return fmt.Errorf("%s is not wiped and off", gone.Name)
		}
		return nil
	})
}

func nodesOf(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) map[string]corev1.Node {
	t.Helper()
	var nodes corev1.NodeList
	if err := l.Kubernetes(c.Kubeconfig).Get().Resource("nodes").Do(t.Context()).Into(&nodes); err != nil {
		t.Fatal(err)
	}
	byName := map[string]corev1.Node{}
	for _, node := range nodes.Items {
		byName[node.Name] = node
	}
	return byName
}
