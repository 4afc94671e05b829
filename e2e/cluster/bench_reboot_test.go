package cluster_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// BenchmarkRollingReboot reboots three workers under traffic with each tool. Only the last round has disruption budgets.
func BenchmarkRollingReboot(b *testing.B) {
	taloslab.RunWithServices(b, time.Hour, func(l *taloslab.Lab) {
		c := startThreeWorkers(l)
		loop := func() { rebootInALoop(l, c) }

		traffic := c.StartTraffic(slowStart)
		ours := measureReboot(b, "provision reboot", traffic, func() { enter(l, rebootWorkers) })
		logTurn(b, l, c.Nodes[2])

		traffic = c.StartTraffic(slowStart)
		measureReboot(b, "kubectl drain loop", traffic, loop)

		traffic = c.StartTraffic(slowStart)
		traffic.AddBudgets()
		theirs := measureReboot(b, "kubectl drain loop with budgets", traffic, loop)

		ratio := ours.command.Seconds() / theirs.command.Seconds()
		b.Logf("provision reboot takes %.2f times as long as the drain loop with budgets, and %.2f times until all pods are back",
			ratio, ours.recovery.Seconds()/theirs.recovery.Seconds())
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(ratio, "x-drain-loop")
	})
}

// rebootTimes both count from the start of the command. A loop ends before the pods of its last node are Ready.
type rebootTimes struct{ command, recovery time.Duration }

// measureReboot counts requests until the applications are back, because an outage may outlast the command.
func measureReboot(b *testing.B, tool string, traffic *taloslab.Traffic, reboot func()) (took rebootTimes) {
	b.Helper()
	seen := traffic.Measure(func() {
		start := time.Now()
		reboot()
		took.command = time.Since(start)
		traffic.AwaitReady()
		took.recovery = time.Since(start)
	})
	failed := func(service string) string {
		return fmt.Sprintf("%d of %d", seen[service].Failed, seen[service].Requests)
	}
	b.Logf("%s: %.0f s; all pods back after %.0f s; StatefulSet without a majority %.0f s; "+
		"failed requests: Deployment %s, StatefulSet %s, DNS %s; DaemonSet %s",
		tool, took.command.Seconds(), took.recovery.Seconds(), seen[taloslab.StatefulSet].NoMajority.Seconds(),
		failed(taloslab.Deployment), failed(taloslab.StatefulSet), failed(taloslab.DNS), failed(taloslab.DaemonSet))
	return took
}

// rebootInALoop uncordons each worker when it is Ready in its new boot.
func rebootInALoop(l *taloslab.Lab, c *taloslab.Cluster) {
	client := l.Kubernetes(c.Kubeconfig)
	for _, n := range c.Nodes[c.ControlPlanes:] {
		oldBoot := c.Kubectl("get node " + n.Name + " -o 'jsonpath={.status.nodeInfo.bootID}'")
		c.Kubectl("drain --ignore-daemonsets " + n.Name)
		c.Type("talosctl reboot --wait=false -n "+n.Address.String(), time.Minute)
		l.Await(taloslab.StartTimeout, func(ctx context.Context) error {
			var node corev1.Node
			if err := client.Get().Resource("nodes").Name(n.Name).Do(ctx).Into(&node); err != nil {
				return err
			}
			if node.Status.NodeInfo.BootID == oldBoot || !taloslab.NodeReady(node) {
				return fmt.Errorf("%s is not Ready in a new boot", n.Name)
			}
			return nil
		})
		c.Kubectl("uncordon " + n.Name)
	}
}
