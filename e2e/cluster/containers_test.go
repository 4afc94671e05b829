package cluster_test

import (
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// The sysctl is of the network, so it is the node's own, and the kernel really takes it.
const (
	sysctlPatch = "machine:\n  sysctls:\n    net.ipv4.tcp_keepalive_time: \"4711\"\n"
	sysctlFile  = "/proc/sys/net/ipv4/tcp_keepalive_time"
)

func hasSysctl(c *taloslab.Cluster, n *taloslab.Node) bool {
	return strings.TrimSpace(c.Type("talosctl -n "+n.Address.String()+" read "+sysctlFile+" 2>/dev/null", time.Minute)) == "4711"
}

// adopt takes a cluster over, and checks that git then describes it without drift.
func adopt(l *taloslab.Lab, c *taloslab.Cluster) {
	enter(l, "provision cluster adopt "+c.Name+" --talosconfig "+c.Talosconfig)
	enter(l, "provision inventory validate && provision config diff --cluster "+c.Name)
	// Kubernetes may report the nodes as Ready before Talos sees all static pods ready.
	enter(l, "until provision cluster health "+c.Name+"; do sleep 2; done")
}

func TestAClusterOfContainersIsAdoptedAndGetsAConfigChange(t *testing.T) {
	t.Parallel()
	taloslab.Run(t, 20*time.Minute, func(l *taloslab.Lab) {
		l.PodNetwork = true
		c := l.StartCluster(taloslab.Spec{Name: "try", ControlPlanes: 1, Workers: 1, Containers: true})
		controlPlane, worker := c.Nodes[0], c.Nodes[1]
		adopt(l, c)

		l.WriteFile("configs/try/worker/50-sysctl.yaml", sysctlPatch)
		enter(l, "sudo provision config apply --cluster try && provision config diff --cluster try")
		const noDNS = "not verified: it cannot look up a Service before the change: " + string(workloads.ErrNoDNS)
		if unverified := shell(l, "provision events | grep -o 'not verified.*'"); unverified != noDNS {
			t.Errorf("in a lab without DNS, all but the lookup must be verified: %s", unverified)
		}
		awaitNoProbePod(l, c)
		if hasSysctl(c, controlPlane) || !hasSysctl(c, worker) {
			t.Error("only the worker must have the sysctl")
		}
		if !strings.Contains(string(worker.Config()), "tcp_keepalive_time") {
			t.Error("the worker would lose the sysctl at its next start")
		}

		enter(l, "provision reboot --cluster try --node "+worker.Name+"; test $? = 3")
		if worker.Boots() != 1 || nodesOf(t, l, c)[worker.Name].Spec.Unschedulable {
			t.Error("a reboot of a container must be refused before the node is touched")
		}
	})
}
