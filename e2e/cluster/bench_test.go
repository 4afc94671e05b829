package cluster_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// BenchmarkKubernetesUpgrade upgrades two equal clusters in turn, with the defaults of each tool.
func BenchmarkKubernetesUpgrade(b *testing.B) {
	taloslab.Run(b, time.Hour, func(l *taloslab.Lab) {
		l.PodNetwork = true
		measure := func(name string, command func(*taloslab.Cluster) string) (took, outage time.Duration) {
			c := l.StartCluster(taloslab.Spec{Name: name, ControlPlanes: 3, Workers: 1})
			defer c.Stop()
			awaitRoles(l, c)
			line := command(c)
			start, stop := time.Now(), probeAPI(b, l, c)
			enter(l, line)
			took, outage = time.Since(start).Round(time.Second), stop().outage
			awaitNewKubernetes(l, c)
			return took, outage
		}
		theirs, theirOutage := measure("talosctl", func(c *taloslab.Cluster) string {
			return "talosctl --talosconfig " + c.Talosconfig + " -n " + c.Nodes[0].Address.String() + " upgrade-k8s --to " + taloslab.NewKubernetes
		})
		ours, ourOutage := measure("provision", func(c *taloslab.Cluster) string {
			adopt(l, c)
			return "sudo provision upgrade --cluster " + c.Name + " --kubernetes " + taloslab.NewKubernetes + " --yes"
		})
		b.Logf("talosctl upgrade-k8s:           %s, API outage %s", theirs, theirOutage)
		b.Logf("provision upgrade --kubernetes: %s, API outage %s", ours, ourOutage)
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(ours.Seconds()/theirs.Seconds(), "x-talosctl")
	})
}

// awaitRoles waits until `talosctl upgrade-k8s` would find every node in its role. It lists the Nodes once, tells
// control planes by their label, and takes the InternalIP of each (NodeIPs in Talos' pkg/kubernetes/kubernetes.go).
// Talos sets that label after the kubelet has registered, so a Ready control plane may still look like a worker.
func awaitRoles(l *taloslab.Lab, c *taloslab.Cluster) {
	client := l.Kubernetes(c.Kubeconfig)
	l.Await(taloslab.StartTimeout, func(ctx context.Context) error {
		var nodes corev1.NodeList
		if err := client.Get().Resource("nodes").Do(ctx).Into(&nodes); err != nil {
			return err
		}
		var controlPlanes, workers int
		for _, n := range nodes.Items {
			if !slices.ContainsFunc(n.Status.Addresses, func(a corev1.NodeAddress) bool { return a.Type == corev1.NodeInternalIP }) {
				return fmt.Errorf("%s has no InternalIP", n.Name)
			}
			if _, labelled := n.Labels[constants.LabelNodeRoleControlPlane]; labelled {
				controlPlanes++
			} else {
				workers++
			}
		}
		if controlPlanes != c.ControlPlanes || workers != c.Workers {
			return fmt.Errorf("the labels show %d control planes and %d workers, want %d and %d", controlPlanes, workers, c.ControlPlanes, c.Workers)
		}
		return nil
	})
}

// BenchmarkRotation rotates the two CAs of two equal clusters in turn, with the defaults of each tool.
func BenchmarkRotation(b *testing.B) {
	taloslab.Run(b, 90*time.Minute, func(l *taloslab.Lab) {
		l.PodNetwork = true
		measure := func(name string, command func(*taloslab.Cluster) string) (took, outage time.Duration) {
			c := l.StartCluster(taloslab.Spec{Name: name, ControlPlanes: 3, Workers: 1})
			defer c.Stop()
			awaitRoles(l, c)
			line := command(c)
			start, stop := time.Now(), probeAPI(b, l, withToken(b, l, c))
			l.Type("export TERM=dumb; "+line, time.Hour, lab.NewUser(""))
			return time.Since(start).Round(time.Second), stop().outage
		}
		theirs, theirOutage := measure("talosctl", func(c *taloslab.Cluster) string {
			n := c.Nodes // the lab has no discovery, so talosctl must be told them
			return fmt.Sprintf("set -o pipefail; talosctl --talosconfig %s -n %s rotate-ca --control-plane-nodes %[2]s,%s,%s --worker-nodes %s --dry-run=false -o rotated-talosconfig | grep -v ' key: '",
				c.Talosconfig, n[0].Address, n[1].Address, n[2].Address, n[3].Address)
		})
		b.Logf("talosctl rotate-ca:       %s, API outage %s", theirs, theirOutage)
		ours, ourOutage := measure("provision", func(c *taloslab.Cluster) string {
			adopt(l, c)
			return "sudo provision cluster rotate " + c.Name + " --secrets talos-ca,kubernetes-ca --yes"
		})
		b.Logf("provision cluster rotate: %s, API outage %s", ours, ourOutage)
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(ours.Seconds()/theirs.Seconds(), "x-talosctl")
	})
}

// withToken returns the cluster with a kubeconfig that outlasts its CA, so that a probe only sees outages. It has the token of a
// service account, and does not verify the server.
func withToken(b *testing.B, l *taloslab.Lab, c *taloslab.Cluster) *taloslab.Cluster {
	b.Helper()
	client := l.Kubernetes(c.Kubeconfig)
	post := func(path, object string) (answer []byte) {
		l.Await(time.Minute, func(ctx context.Context) (err error) {
			answer, err = client.Post().AbsPath(path).SetHeader("Content-Type", "application/yaml").SetHeader("Accept", "application/json").Body([]byte(object)).Do(ctx).Raw()
			return err
		})
		return answer
	}
	post("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: probe},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}, subjects: [{kind: ServiceAccount, name: default, namespace: default}]}`)
	var request struct{ Status struct{ Token string } }
	answer := post("/api/v1/namespaces/default/serviceaccounts/default/token", "{apiVersion: authentication.k8s.io/v1, kind: TokenRequest, spec: {expirationSeconds: 7200}}")
	if err := json.Unmarshal(answer, &request); err != nil {
		b.Fatal(err)
	}
	probed := *c
	probed.Kubeconfig += ".token"
	l.WriteFile(c.Name+"/kubeconfig.token", fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: probe, contexts: [{name: probe, context: {cluster: probe, user: probe}}],
  clusters: [{name: probe, cluster: {server: "https://%s:6443", insecure-skip-tls-verify: true}}], users: [{name: probe, user: {token: %s}}]}`, c.Endpoint, request.Status.Token))
	return &probed
}
