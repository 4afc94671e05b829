package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/e2e/needs"
)

// The first patch is that of Talos' guide "Deploy the Metrics Server". The lab has no Services, so the API server calls the pods.
const (
	servingCertificates = "machine: {kubelet: {extraArgs: {rotate-server-certificates: 'true'}}}"
	aggregatorRouting   = "cluster: {apiServer: {extraArgs: {enable-aggregator-routing: 'true'}}}"
)

// metricsServer verifies the kubelets, and has two replicas with a disruption budget.
const metricsServer = `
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
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: metrics}, spec: {minAvailable: 1, selector: {matchLabels: {app: metrics}}}}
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
  replicas: 2
  selector: {matchLabels: {app: metrics}}
  template:
    metadata: {labels: {app: metrics}}
    spec:
      serviceAccountName: metrics
      hostNetwork: true
      tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      containers:
      - name: metrics-server
        image: registry.k8s.io/metrics-server/metrics-server:v0.8.1
        args: [--cert-dir=/tmp, --secure-port=4443, --kubelet-preferred-address-types=InternalIP, --metric-resolution=15s]
        env: [{name: KUBERNETES_SERVICE_HOST, value: "%s"}, {name: KUBERNETES_SERVICE_PORT, value: "6443"}]
        ports: [{containerPort: 4443}]
        readinessProbe: {httpGet: {path: /readyz, port: 4443, scheme: HTTPS}, timeoutSeconds: 5}
`

// withApprover runs a command while the kubelets' certificate requests are approved.
const withApprover = `while sleep 3; do ./kubectl get csr -o name | xargs -r ./kubectl certificate approve; done >/dev/null 2>&1 & trap "kill $!" EXIT; `

func TestARotationOfTheKubernetesCAPassesWithAMetricsServerThatVerifiesTheKubelets(t *testing.T) {
	slow(t)
	t.Parallel()
	kubectl := needs.Cached(t, "kubectl")
	taloslab.Run(t, 45*time.Minute, func(l *taloslab.Lab) {
		c := l.StartCluster(taloslab.Spec{
			Name: "prod", ControlPlanes: 1, Workers: 1, Contract: taloslab.PreviousContract, Patch: servingCertificates, ControlPlanePatch: aggregatorRouting,
		})
		l.WriteFile("metrics.yaml", fmt.Sprintf(metricsServer, c.Endpoint))
		admin := kubectl + " -n kube-system --kubeconfig " + c.Kubeconfig
		enter(l, admin+" apply -f metrics.yaml")
		// A token outlasts this rotation, and a client certificate does not.
		token := shell(l, admin+" create token metrics")
		l.WriteFile("kubectl", fmt.Sprintf("#!/bin/sh\nexec %s -n kube-system --request-timeout 20s -s https://%s:6443 --insecure-skip-tls-verify --token %s \"$@\"\n", kubectl, c.Endpoint, token))
		enter(l, "chmod +x kubectl")
		before := awaitMetrics(l)
		adopt(l, c)

		l.Type("export TERM=dumb; "+withApprover+rotateProd+" --secrets kubernetes-ca --no-snapshot --single-node", 30*time.Minute, lab.NewUser(""))

		for _, pod := range awaitMetrics(l) {
			if slices.Contains(before, pod) {
				t.Errorf("%s was not restarted", pod)
			}
		}
	})
}

// awaitMetrics waits until both pods are ready and both nodes have metrics, and returns the pods.
func awaitMetrics(l *taloslab.Lab) []string {
	enter(l, withApprover+`until ./kubectl wait --for=jsonpath={.status.readyReplicas}=2 deployment/metrics && [ "$(./kubectl top nodes | grep -c Mi)" = 2 ]; do
		./kubectl logs -l app=metrics --tail 3; sleep 5
	done`)
	return strings.Fields(shell(l, "./kubectl get pods -l app=metrics -o name"))
}
