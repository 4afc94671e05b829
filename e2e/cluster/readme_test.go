package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

func TestTheReadmeTakesRealTalosFromPoweredOffToReady(t *testing.T) {
	slow(t)
	t.Parallel()
	commands := lab.ReadmeCommands(t, "../../README.md", false)
	taloslab.RunWithFlannel(t, 30*time.Minute, func(l *taloslab.Lab) {
		rack := l.StartRack(4)
		for _, command := range commands {
			enter(l, command)
			fitToTheLab(l, command, taloslab.NewKubernetes)
		}

		// The run has said Ready, so Kubernetes must agree without a wait.
		var nodes corev1.NodeList
		if err := l.Kubernetes(lab.Folder + "/k8s-prod.kubeconfig").Get().Resource("nodes").Do(t.Context()).Into(&nodes); err != nil {
			t.Fatal(err)
		}
		type result struct {
			Address         string
			Ready           bool
			PowerOns, Boots int
		}
		got, want := map[string]result{}, map[string]result{}
		for i, node := range nodes.Items {
			got[node.Name] = result{node.Status.Addresses[0].Address, taloslab.NodeReady(node), rack.Oracle().Machines[i].PowerOns, rack.Nodes[i].Boots()}
		}
		for _, n := range rack.Nodes {
			want[n.Name] = result{n.Address.String(), true, 1, 2} // from the network, and from the disk
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("the nodes (-want +got):\n%s", diff)
		}
		l.AwaitReady(lab.Folder+"/k8s-prod.kubeconfig", 3, 1)
		awaitControlPlanes(l, "node-01", "node-02", "node-03")
		enter(l, "kubectl --kubeconfig k8s-prod.kubeconfig -n kube-system rollout status --timeout 3m daemonset/kube-flannel deployment/coredns")
		enter(l, "provision cluster health k8s-prod")
		enter(l, "provision config diff --cluster k8s-prod")
		reinstallWorker(t, l, rack.Nodes[3])
	})
}

// awaitControlPlanes waits, because Talos labels a Node at some time after it has registered.
func awaitControlPlanes(l *taloslab.Lab, want ...string) {
	client := l.Kubernetes(lab.Folder + "/k8s-prod.kubeconfig")
	l.Await(3*time.Minute, func(ctx context.Context) error {
		var nodes corev1.NodeList
		if err := client.Get().Resource("nodes").Param("labelSelector", "node-role.kubernetes.io/control-plane").Do(ctx).Into(&nodes); err != nil {
			return err
		}
		if !slices.EqualFunc(nodes.Items, want, func(n corev1.Node, name string) bool { return n.Name == name }) {
			return fmt.Errorf("%d nodes have the label of a control plane, want %q", len(nodes.Items), want)
		}
		return nil
	})
}

// onlyPod runs on the only worker, because it tolerates no taint of a control plane.
const onlyPod = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: only}
spec:
  selector: {matchLabels: {app: only}}
  template:
    metadata: {labels: {app: only}}
    spec:
      automountServiceAccountToken: false
      containers: [{name: only, image: "` + taloslab.WorkloadImage + `"}]
`

// reinstallWorker shows that the worker is drained before its wipe, and takes pods again afterwards.
func reinstallWorker(t *testing.T, l *taloslab.Lab, worker *taloslab.Node) {
	t.Helper()
	client := l.Kubernetes(lab.Folder + "/k8s-prod.kubeconfig")
	create(t, client, "/apis/apps/v1/namespaces/default/deployments", onlyPod)
	before := awaitServing(l, client, 1)

	boots := worker.Boots()
	enter(l, "sudo -E provision install --cluster k8s-prod --node "+worker.Name+" --reinstall "+worker.Name)
	if worker.Boots() != boots+2 {
		t.Errorf("Talos has started %d times, want once from the network and once from the disk", worker.Boots()-boots)
	}
	// A kubelet starts a pod that was not evicted again, under its old name.
	if after := awaitServing(l, client, 1); after[0] == before[0] {
		t.Errorf("the pod %s was not evicted", before[0])
	}
}

// fitToTheLab makes the edits after a command that real servers do not need.
func fitToTheLab(l *taloslab.Lab, command, kubernetes string) {
	if strings.HasPrefix(command, "provision cluster init") {
		patches := l.Patches(l.Contract())
		l.WriteFile("configs/k8s-prod/all/lab.yaml", patches.Container)
		if patches.ControlPlane != "" {
			l.WriteFile("configs/k8s-prod/controlplane/lab.yaml", patches.ControlPlane)
		}
		if !l.NoCNI {
			l.WriteFile("configs/k8s-prod/controlplane/lab-cni.yaml", patches.CNI)
		}
		// Without interface, a generated config selects its NIC by the permanent MAC, which a veth lacks.
		l.SetKeys("nodes/k8s-prod/_defaults.yaml", "kubernetesVersion: "+kubernetes+"\ninterface: "+taloslab.NIC+"\n")
	}
}
