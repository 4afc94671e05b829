package cli_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/internal/standins"
	"github.com/talos-provision/provision/e2e/support/kubeapps"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

const unknownOperator = `{{crd "queues.example.test" "v1" "Broker" "Namespaced"}}
---
{apiVersion: queues.example.test/v1, kind: Broker, metadata: {name: orders}}
---
apiVersion: v1
kind: Pod
metadata:
  name: orders-0
  ownerReferences: [{apiVersion: queues.example.test/v1, kind: Broker, name: orders, uid: OWNER_UID, controller: true}]
spec: {restartPolicy: Never, nodeSelector: {kubernetes.io/hostname: node-02}, {{template "probed"}}}
`

// workflows has the pods of two of Argo's, of which one has finished.
const workflows = `{{crd "argoproj.io" "v1alpha1" "Workflow" "Namespaced"}}
{{define "workflow"}}
---
{apiVersion: argoproj.io/v1alpha1, kind: Workflow, metadata: {name: {{.}}}}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{.}}
  labels: {workflows.argoproj.io/workflow: {{.}}}
  ownerReferences: [{apiVersion: argoproj.io/v1alpha1, kind: Workflow, name: {{.}}, uid: OWNER_UID, controller: true}]
spec: {restartPolicy: Never, nodeName: node-02, {{template "unprobed"}}}
{{end}}
{{template "workflow" "finished"}}
{{template "workflow" "running"}}
`

func (s operatorSite) startWorkflows() {
	s.Apps.Set("argo", func(pod *corev1.Pod, _ int) kubeapps.State {
		if pod.Name == "finished" {
			return kubeapps.Completed
		}

		return kubeapps.Ready
	})
	s.Apply(s.t, "argo", workflows)
	s.AwaitReady(s.t, "argo", 1)
}

// breakAtReboot lets no pod of a namespace start on a node that the test has rebooted.
func (s operatorSite) breakAtReboot(namespace string) {
	s.Apps.Set(namespace, func(pod *corev1.Pod, _ int) kubeapps.State {
		if s.countReboots(pod.Spec.NodeName) > 0 {
			return kubeapps.Crashing
		}

		return kubeapps.Ready
	})
}

func TestI27ARolloutStopsAtAReplacedPodThatDoesNotStartWhateverItsRestartPolicy(t *testing.T) {
	t.Parallel()
	site := newOperatorSite(t, 3, standins.Options{})
	notReady := string(rollout.VerdictWorkloads)

	// The VMs of the first node start on the others. Those of the second go to the first, which is empty and broken.
	site.test("VMs", func(t *testing.T, s operatorSite) {
		vms := make([]standins.VM, 0, 6)
		for _, node := range threeWorkers() {
			vms = append(vms, standins.VM{Name: "a-of-" + node, Node: node}, standins.VM{Name: "b-of-" + node, Node: node})
		}
		kubevirt := s.StartKubeVirt(t, 0, vms...)
		s.breakAtReboot(standins.VMNamespace)

		s.planReboot("node-[02-04]").wantNamed(finding.CodeDowntime, "a-of-node-02", "b-of-node-04")
		s.reboot("node-[02-04]", "--verify-timeout", "20s").failure().says(t, exitFailed, notReady, "-of-node-0")
		s.wantRebooted("node-02", "node-03")
		if stopped := kubevirt.ShutDown(); slices.Contains(stopped, "a-of-node-04") || kubevirt.Running() < 2 {
			t.Errorf("%d VMs run, and %v were shut down", kubevirt.Running(), stopped)
		}
	})

	site.test("the instance manager of Longhorn", func(t *testing.T, s operatorSite) {
		longhorn := s.StartLonghorn(t, threeWorkers(), standins.Volume{Name: "pvc-three", Nodes: threeWorkers()})
		s.breakAtReboot(standins.LonghornNamespace)

		failed := s.reboot("node-[02-04]", "--verify-timeout", "20s", "--drain-timeout", "20s")
		failed.failure().says(t, exitFailed, notReady, longhorn.NameManager("node-02"))
		s.wantRebooted("node-02")
		wantCopies(t, "Longhorn", longhorn.Data("pvc-three"), 2, 2)
	})

	site.test("the pod of an unknown operator", func(t *testing.T, s operatorSite) {
		s.Maintain(t, "queues", unknownOperator)
		s.AwaitReady(t, "queues", 1)
		s.breakAtReboot("queues")

		s.reboot("node-[02-03]", "--verify-timeout", shortTimeout.String()).failure().says(t, exitFailed, notReady, "orders-0")
		s.wantRebooted("node-02")
	})

	site.test("but not at a workflow, whose pods nobody replaces", func(t *testing.T, s operatorSite) {
		s.startWorkflows()

		s.reboot("node-02").says(t, exitDone)
		s.wantRebooted("node-02")
	})

	site.test("and advises an annotation that Flux keeps", func(t *testing.T, s operatorSite) {
		const ofFlux = "{name: shop, labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system}}"
		manifest := deployment("shop", 1, "nodeSelector: {kubernetes.io/hostname: node-02}")
		s.Apply(t, "shop", strings.Replace(manifest, "{name: shop}", ofFlux, 1))
		s.AwaitReady(t, "shop", 1)
		s.breakAtReboot("shop")

		failed := s.reboot("node-02", "--verify-timeout", shortTimeout.String())
		failed.failure().says(t, exitFailed, notReady, "shop/shop")
		s.runPrintedKubectl(failed, "annotate")

		var shop metav1.PartialObjectMetadata
		s.getObject("/apis/apps/v1/namespaces/shop/deployments/shop", &shop)
		if !slices.ContainsFunc(shop.ManagedFields, func(f metav1.ManagedFieldsEntry) bool { return f.Manager == "flux-client-side-apply" }) {
			t.Errorf("Flux would remove the annotation: %s", failed.out+failed.err)
		}
	})
}
