package cluster_test

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/e2e/needs"
)

// The first patch is that of Talos' guide "Deploy the Metrics Server". The lab has no Services, so the API server calls the pods.
const (
	servingCertificates = "apiVersion: v1alpha1\nkind: KubeletConfig\nextraArgs: {rotate-server-certificates: 'true'}\n"
	aggregatorRouting   = "apiVersion: v1alpha1\nkind: KubeAPIServerConfig\nextraArgs: {enable-aggregator-routing: 'true'}\n"
)

// metricsServer verifies the kubelets. It runs on the control plane, which is faster than the VM.
const metricsServer = `---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: metrics}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: metrics}
roleRef: {kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, namespace: kube-system, name: metrics}]
---
{apiVersion: v1, kind: Service, metadata: {name: metrics}, spec: {selector: {app: metrics}, ports: [{port: 443, targetPort: 4443}]}}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1beta1.metrics.k8s.io}
spec: {group: metrics.k8s.io, version: v1beta1, service: {namespace: kube-system, name: metrics}, insecureSkipTLSVerify: true, groupPriorityMinimum: 100, versionPriority: 100}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: metrics}
spec:
  selector: {matchLabels: {app: metrics}}
  template:
    metadata: {labels: {app: metrics}}
    spec:
      serviceAccountName: metrics
      nodeSelector: {kubernetes.io/hostname: node-01}
      hostNetwork: true
      tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      containers:
      - name: metrics-server
        image: registry.k8s.io/metrics-server/metrics-server:v0.8.1
        args: [--cert-dir=/tmp, --secure-port=4443, --kubelet-preferred-address-types=InternalIP, --metric-resolution=15s]
        env: [{name: KUBERNETES_SERVICE_HOST, value: 10.40.0.11}, {name: KUBERNETES_SERVICE_PORT, value: "6443"}]
        ports: [{containerPort: 4443}]
        readinessProbe: {httpGet: {path: /readyz, port: 4443, scheme: HTTPS}, timeoutSeconds: 5}
`

// withApprover runs a command while the kubelets' certificate requests are approved.
const withApprover = `while sleep 8; do ./kubectl get csr -o name | xargs -r ./kubectl certificate approve; done >/dev/null 2>&1 & trap "kill $!" EXIT; `

// This needs the VM, because a kubelet in a container reports no memory, and metrics-server then never becomes ready.
func TestAVirtualMachineHasMetricsAfterARotationOfTheKubernetesCA(t *testing.T) {
	runVM(t, taloslab.VMSpec{Talos: taloslab.TalosVersion}, func(s *vmSite) {
		s.patches = map[string]string{"node/" + vmName + "/metrics.yaml": servingCertificates, "controlplane/metrics.yaml": aggregatorRouting}
		s.followReadme(func() {})
		s.deployMetricsServer()
		before := s.awaitMetrics()
		s.enter("until provision cluster health k8s-prod; do sleep 5; done") // Talos has a diagnostic until the first approval
		s.awaitSteady()
		const rotate = "provision cluster rotate k8s-prod --yes --secrets kubernetes-ca --no-snapshot --single-node"
		s.lab.Type("export TERM=dumb; "+withApprover+rotate, 45*time.Minute, lab.NewUser(""))
		if s.awaitMetrics() == before {
			s.Errorf("%s was not restarted", before)
		}
	})
}

func (s *vmSite) deployMetricsServer() {
	l, kubectl := s.lab, needs.Cached(s.T, "kubectl")+" -n kube-system"
	l.WriteFile("metrics.yaml", metricsServer)
	s.enter(kubectl + " --kubeconfig k8s-prod.kubeconfig apply -f metrics.yaml")
	// A token outlasts this rotation, and a client certificate does not.
	token := shell(l, kubectl+" --kubeconfig k8s-prod.kubeconfig create token metrics --duration 3h")
	l.WriteFile("kubectl", "#!/bin/sh\nexec "+kubectl+" --request-timeout 20s -s https://10.40.0.11:6443 --insecure-skip-tls-verify --token "+token+` "$@"`)
	s.enter("chmod +x kubectl")
}

// awaitMetrics waits until the Metrics API has the VM, and returns the pod that serves it.
func (s *vmSite) awaitMetrics() string {
	s.enter(withApprover + "until ./kubectl top node " + vmName + "; do sleep 5; done")
	return shell(s.lab, "./kubectl get pods -l app=metrics -o name")
}
