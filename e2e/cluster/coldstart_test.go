package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// jumboFrames are too large for the lab's bridge.
const jumboFrames = "machine: {network: {interfaces: [{interface: " + taloslab.NIC + ", mtu: 9000}]}}\n"

func TestI21AConfigThatOnlyBreaksNewConnectionsIsTakenBack(t *testing.T) {
	slow(t)
	t.Parallel()
	runWithTraffic(t, jumboFramesOnWorkers, firewallWithoutNodePorts, apiClosedToPods, wildcardSearchDomain, forwardingOff, renamedLabel, coldStart)
}

func TestI24JumboFramesAreRevertedWhileEtcdHasNoLeader(t *testing.T) {
	slow(t)
	t.Parallel()
	runWithTraffic(t, jumboFramesOnControlPlanes, coldStart)
}

func runWithTraffic(t *testing.T, steps ...step) {
	t.Helper()
	taloslab.RunWithServices(t, 90*time.Minute, func(l *taloslab.Lab) {
		c := l.StartCluster(taloslab.Spec{Name: "prod", ControlPlanes: 3, Workers: 2})
		adopt(l, c)
		c.StartTraffic(0)
		c.Kubectl(`-n traffic patch service web -p '{"spec": {"type": "NodePort", "ports": [{"port": 80, "nodePort": 30080}]}}'`)

		for _, step := range steps {
			step(t, l, c)

			if t.Failed() {
				return
			}
		}
	})
}

func cyclePower(t *testing.T, c *taloslab.Cluster) {
	t.Helper()

	for _, m := range c.Rack.Machines() {
		if err := m.PowerOff(t.Context()); err != nil {
			t.Fatal(err)
		}
	}

	for _, m := range c.Rack.Machines() {
		if err := m.PowerOn(t.Context(), redfishtest.Boot{}); err != nil {
			t.Fatal(err)
		}
	}
}

// coldStart ends every connection that may have hidden a mistake.
func coldStart(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	cyclePower(t, c)
	enter(l, "until provision cluster health prod; do sleep 5; done")
}

func wantMTUs(t *testing.T, c *taloslab.Cluster, nodes []*taloslab.Node, want string) {
	t.Helper()

	mtus := make([]string, 0, len(nodes))
	for _, n := range nodes {
		query := fmt.Sprintf("talosctl -e %s -n %[1]s get link %s -o jsonpath='{.spec.mtu}'", n.Address, taloslab.NIC)
		mtus = append(mtus, strings.TrimSpace(c.Type(query, time.Minute)))
	}

	if got := strings.Join(mtus, " "); got != want {
		t.Errorf("the MTUs are %s, want %s", got, want)
	}
}

// The first worker agrees on 1500 with all others, so only the second one shows the mistake.
func jumboFramesOnWorkers(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()

	const patch = "configs/prod/worker/60-mtu.yaml"

	workers := c.Nodes[c.ControlPlanes:]

	l.WriteFile(patch, jumboFrames)
	wantOutput(t, l, applyConfigs+" --yes", 1, workloads.ErrStalled.Error())
	wantMTUs(t, c, workers, "9000 1500")

	revert(l, patch)
	wantMTUs(t, c, workers, "1500 1500")
}

func jumboFramesOnControlPlanes(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()

	const patch = "configs/prod/controlplane/60-mtu.yaml"

	planes := c.Nodes[:c.ControlPlanes]

	l.WriteFile(patch, jumboFrames)

	for _, n := range planes {
		c.Type(fmt.Sprintf("talosctl -n %s patch machineconfig -p @../%s", n.Address, patch), time.Minute)
	}

	cyclePower(t, c)
	enter(l, "until provision cluster health prod 2>&1 | grep 'provision config apply'; do sleep 5; done")

	revert(l, patch)
	wantMTUs(t, c, planes, "1500 1500 1500")
}

const blockingFirewall = `apiVersion: v1alpha1
kind: NetworkDefaultActionConfig
ingress: block
---
apiVersion: v1alpha1
kind: NetworkRuleConfig
name: nodes
portSelector: {protocol: tcp, ports: [2379-2380, 6443, 10250, 50000-50001]}
ingress: [{subnet: 10.40.0.0/24}]
`

func firewallWithoutNodePorts(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	wantRollback(t, l, c.Nodes[c.ControlPlanes], blockingFirewall, "30080")
}

func apiClosedToPods(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()

	const rule = "apiVersion: v1alpha1\nkind: NetworkRuleConfig\nname: api\nportSelector: {protocol: tcp, ports: [6443]}\ningress: [{subnet: 10.40.0.0/24}]\n"

	wantRollback(t, l, c.Nodes[1], rule, workloads.ErrClosed.Error())
}

// The lab's name server has an address for every name.
func wildcardSearchDomain(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()

	const search = "apiVersion: v1alpha1\nkind: ResolverConfig\nsearchDomains: {domains: [corp.example]}\n"

	wantRollback(t, l, c.Nodes[c.ControlPlanes], search, workloads.ErrMisnamed.Error())
}

func forwardingOff(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	wantRollback(t, l, c.Nodes[c.ControlPlanes], "apiVersion: v1alpha1\nkind: SysctlConfig\nparams: {net.ipv4.ip_forward: '0'}\n")
}

func renamedLabel(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()

	const (
		patch  = "configs/prod/worker/60-label.yaml"
		labels = "apiVersion: v1alpha1\nkind: KubeNodeConfig\nlabels: "
	)

	l.WriteFile(patch, labels+"{tier: web}\n")
	wantOutput(t, l, applyConfigs+" --yes", 0, "not checked: ")
	c.Kubectl(`-n traffic patch deployment web -p '{"spec": {"template": {"spec": {"nodeSelector": {"tier": "web"}}}}}'`)
	c.Kubectl("-n traffic rollout status deployment web")

	check := untouched(t, c.Nodes...)

	l.WriteFile(patch, labels+"{pool: web}\n")
	wantOutput(t, l, applyConfigs+" --yes", 3, "Deployment traffic/web", "--allow-breaking scheduling")
	check()

	l.WriteFile(patch, labels+"{tier: web}\n")
}
