package cluster_test

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

const (
	// slowStart is how long an application takes to become Ready.
	slowStart     = 30 * time.Second
	rebootWorkers = "sudo provision reboot --cluster prod --node 'node-[02-04]' --yes"
	// wrongClusterDNS is the address of k3s. Running pods keep the right one, and stay Ready.
	wrongClusterDNS = "apiVersion: v1alpha1\nkind: KubeletConfig\nclusterDNS: [10.43.0.10]\n"
)

func startThreeWorkers(l *taloslab.Lab) *taloslab.Cluster {
	c := l.StartCluster(taloslab.Spec{Name: "prod", ControlPlanes: 1, Workers: 3})
	adopt(l, c)
	return c
}

func TestI27ARolloutKeepsApplicationsUpAndStopsAtTheFirstNodeThatBreaksOne(t *testing.T) {
	slow(t)
	t.Parallel()
	taloslab.RunWithServices(t, 50*time.Minute, func(l *taloslab.Lab) {
		c := startThreeWorkers(l)
		traffic := c.StartTraffic(slowStart)
		wantRebootWithoutOutage(t, l, c, traffic)
		enter(l, "! provision events | grep 'not verified'")
		wantRollback(t, l, c.Nodes[1], wrongClusterDNS, workloads.ErrLookupFailed.Error())
		wantStopAtBrokenApplication(t, l, c, traffic)
	})
}

func wantRebootWithoutOutage(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster, traffic *taloslab.Traffic) {
	t.Helper()
	gatherDNS(c, traffic, c.Nodes[1])
	seen := traffic.Measure(func() {
		enter(l, rebootWorkers)
		traffic.AwaitReady()
	})
	wantNoOutage(t, seen)
	for _, service := range []string{taloslab.StatefulSet, taloslab.DaemonSet} {
		if lost := seen[service].NoMajority; lost > 0 {
			t.Errorf("%s had no majority for %s", service, lost)
		}
	}
}

func wantNoOutage(t *testing.T, seen map[string]*taloslab.Availability) {
	t.Helper()
	for service, a := range seen {
		t.Logf("%s: %+v", service, *a)
		if a.NoPod > 0 {
			t.Errorf("%s had no Ready pod for %s", service, a.NoPod)
		}
		// No drain moves the pod of a DaemonSet, so its endpoint outlasts it.
		if a.Failed > 0 && service != taloslab.DaemonSet {
			t.Errorf("%s has lost %d of %d requests", service, a.Failed, a.Requests)
		}
	}
}

// gatherDNS puts both pods of CoreDNS on one node, as a bootstrap does.
func gatherDNS(c *taloslab.Cluster, traffic *taloslab.Traffic, n *taloslab.Node) {
	others := "-l 'kubernetes.io/hostname!=" + n.Name + "'"
	c.Kubectl("cordon " + others)
	c.Kubectl("-n kube-system delete pods -l k8s-app=" + taloslab.DNS)
	traffic.AwaitReady()
	c.Kubectl("uncordon " + others)
}

func wantStopAtBrokenApplication(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster, traffic *taloslab.Traffic) {
	t.Helper()
	first := c.Nodes[1]
	pod := c.Kubectl("-n traffic get pods -o 'jsonpath={.items[0].metadata.name}' -l k8s-app=" + taloslab.StatefulSet + " --field-selector spec.nodeName=" + first.Name)
	check := untouched(t, c.Nodes[2:]...)
	traffic.BreakStatefulSet()
	seen := traffic.Measure(func() { wantOutput(t, l, rebootWorkers+" --verify-timeout 90s", 1, first.Name+" failed", pod) })
	check()
	if a := seen[taloslab.StatefulSet]; a.Failed > 0 || a.NoMajority > 0 {
		t.Errorf("the other pods of the StatefulSet must keep serving: %+v", *a)
	}
	for name, node := range nodesOf(t, l, c) {
		if node.Spec.Unschedulable {
			t.Errorf("%s is cordoned", name)
		}
	}
}
