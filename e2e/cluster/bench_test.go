package cluster_test

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// BenchmarkKubernetesUpgrade upgrades two equal clusters in turn, with the defaults of each tool.
func BenchmarkKubernetesUpgrade(b *testing.B) {
	taloslab.Run(b, time.Hour, func(l *taloslab.Lab) {
		measure := func(name string, command func(*taloslab.Cluster) string) (took, outage time.Duration) {
			c := l.StartCluster(taloslab.Spec{Name: name, ControlPlanes: 3, Workers: 1})
			defer c.Stop()
			line := command(c)
			start, stop := time.Now(), probeAPI(b, l, c)
			enter(l, line)
			took, outage = time.Since(start).Round(time.Second), stop()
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
