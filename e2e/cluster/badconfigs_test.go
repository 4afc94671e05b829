package cluster_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/provisioner/job/rollout"
)

const applyConfigs = "sudo provision config apply --cluster prod"

func TestBadConfigsOfControlPlanesAreRefusedRolledBackOrRepaired(t *testing.T) {
	slow(t)
	t.Parallel()
	runSteps(t, taloslab.Spec{Name: "prod", ControlPlanes: 3, Contract: taloslab.LegacyContract}, firewallWithoutEtcd, crashingAPIServer, crashingEtcd, newControlPlaneAddress, coldStart)
}

func TestBadConfigsOfAWorkerAreRefusedOrRolledBack(t *testing.T) {
	slow(t)
	t.Parallel()
	runSteps(t, taloslab.Spec{Name: "prod", ControlPlanes: 1, Workers: 1, Contract: taloslab.LegacyContract},
		etcdWithoutSpace, failingControllerBesideANewManifest, mirrorWithoutImages, kubeletCertificateWithoutApprover,
		hostnameOfAnother, unknownSysctl, refusedLabels, killedInATrial, coldStart)
}

// untouched returns a function that fails the test if a node has stored another config since, or has booted.
func untouched(t *testing.T, nodes ...*taloslab.Node) (check func()) {
	t.Helper()
	configs, boots := map[string][]byte{}, map[string]int{}
	for _, n := range nodes {
		configs[n.Name], boots[n.Name] = n.Config(), n.Boots()
	}
	return func() {
		t.Helper()
		for _, n := range nodes {
			if !bytes.Equal(n.Config(), configs[n.Name]) || n.Boots() != boots[n.Name] {
				t.Errorf("%s has stored another config, or has rebooted", n.Name)
			}
		}
	}
}

// revert removes a patch. The nodes must then be as the inventory says, with no rollout left.
func revert(l *taloslab.Lab, patch string) {
	enter(l, "rm "+patch+" && "+applyConfigs+" && provision config diff --cluster prod && until provision cluster health prod; do sleep 2; done")
}

func firewallWithoutEtcd(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	const patch = "configs/prod/all/60-firewall.yaml"
	defer untouched(t, c.Nodes...)()
	l.WriteFile(patch, "apiVersion: v1alpha1\nkind: NetworkDefaultActionConfig\ningress: block\n---\napiVersion: v1alpha1\nkind: NetworkRuleConfig\n"+
		"name: apis\nportSelector: {ports: [50000, 50001, 6443, 10250], protocol: tcp}\ningress: [{subnet: 10.40.0.0/24}]\n")
	enter(l, "provision inventory validate; test $? = 2")
	enter(l, applyConfigs+"; test $? = 3")
	revert(l, patch)
}

// The canary holds the VIP, so the endpoint is away until the rollback. That must not wait for the timer.
func crashingAPIServer(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	const patch, try = "configs/prod/controlplane/61-apiserver.yaml", 15 * time.Minute
	holder := c.Nodes[vipHolder(t, c)]
	l.WriteFile(patch, "cluster: {apiServer: {extraArgs: {no-such-flag: x}}}\n")
	if last := shell(l, applyConfigs+" --dry-run | awk '$1 == 3 {print $2}'"); last != holder.Name {
		t.Errorf("the plan ends with %q, and %s holds the VIP", last, holder.Name)
	}
	began, stop := time.Now(), probeAPI(t, l, c)
	enter(l, fmt.Sprintf("%s --canary %s --try-timeout %s; test $? = 1", applyConfigs, holder.Name, try))
	t.Logf("the API endpoint failed for %s", stop().outage)
	if took, up := time.Since(began), apiServersUp(t.Context(), c); took >= try || up != c.ControlPlanes {
		t.Errorf("after %s, %d API servers listen", took, up)
	}
	for _, n := range c.Nodes {
		if bytes.Contains(n.Config(), []byte("no-such-flag")) || n.Boots() != 1 {
			t.Errorf("%s has stored the flag, or has rebooted", n.Name)
		}
	}
	revert(l, patch)
}

func crashingEtcd(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	const patch = "configs/prod/controlplane/62-etcd.yaml"
	defer untouched(t, c.Nodes[1:]...)()
	broken := c.Nodes[0]
	l.WriteFile(patch, "cluster: {etcd: {extraArgs: {no-such-flag: x}}}\n")
	enter(l, applyConfigs+" --canary "+broken.Name+" --verify-timeout 90s; test $? = 1")
	if !bytes.Contains(broken.Config(), []byte("no-such-flag")) || broken.Boots() != 2 {
		t.Fatalf("%s must have booted with the flag", broken.Name)
	}
	revert(l, patch)
	if bytes.Contains(broken.Config(), []byte("no-such-flag")) || nodesOf(t, l, c)[broken.Name].Spec.Unschedulable {
		t.Errorf("%s still has the flag, or is cordoned", broken.Name)
	}
}

func newControlPlaneAddress(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	const address = "10.40.0.31"
	defer untouched(t, c.Nodes[:2]...)()
	moved := c.Nodes[2]
	enter(l, fmt.Sprintf("sed -i 's|%s/|%s/|' nodes/prod/%s.yaml", moved.Address, address, moved.Name))
	enter(l, applyConfigs+" && provision config diff --cluster prod")
	members := c.Type(fmt.Sprintf("talosctl -e %s -n %[1]s etcd members", c.Nodes[0].Address), time.Minute)
	if !strings.Contains(members, address+":2380") || strings.Contains(members, moved.Address.String()+":2380") {
		t.Errorf("etcd must list %s at %s", moved.Name, address)
	}
}

func hostnameOfAnother(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	patch := "configs/prod/node/" + c.Nodes[1].Name + "/60-hostname.yaml"
	defer untouched(t, c.Nodes...)()
	l.WriteFile(patch, "apiVersion: v1alpha1\nkind: HostnameConfig\nhostname: "+c.Nodes[0].Name+"\n")
	enter(l, "provision inventory validate; test $? = 2")
	enter(l, applyConfigs+" --allow-breaking hostname; test $? = 3")
	revert(l, patch)
}

func unknownSysctl(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	const patch, key = "configs/prod/worker/61-sysctl.yaml", "net.ipv4.no_such_key"
	l.WriteFile(patch, "machine: {sysctls: {"+key+": '1'}}\n")
	enter(l, applyConfigs+" --try-timeout 90s; test $? = 1")
	if bytes.Contains(c.Nodes[1].Config(), []byte(key)) {
		t.Error("the worker has kept a sysctl that its kernel lacks")
	}
	revert(l, patch)
}

func refusedLabels(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	const patch = "configs/prod/worker/61-node.yaml"
	worker := c.Nodes[1]
	l.WriteFile(patch, "machine: {nodeLabels: {node-role.kubernetes.io/worker: '', tier: web}, nodeTaints: {gpu: 'true:NoSchedule'}}\n")
	enter(l, "provision inventory validate -o json | grep config-node-restriction")
	enter(l, applyConfigs+" --try-timeout 90s; test $? = 1")
	if bytes.Contains(worker.Config(), []byte("tier")) {
		t.Error("the worker has kept labels that its Node does not have")
	}

	// The warnings advise to set both as an administrator.
	const byHand = `{"metadata": {"labels": {"node-role.kubernetes.io/worker": ""}}, "spec": {"taints": [{"key": "gpu", "value": "true", "effect": "NoSchedule"}]}}`
	if err := l.Kubernetes(c.Kubeconfig).Patch(types.MergePatchType).Resource("nodes").Name(worker.Name).Body([]byte(byHand)).Do(t.Context()).Error(); err != nil {
		t.Fatal(err)
	}
	enter(l, applyConfigs+" --retry")
	if labels := nodesOf(t, l, c)[worker.Name].Labels; labels["tier"] != "web" || len(diffOf(t, l, worker).Pending) > 0 {
		t.Errorf("nothing may be pending, and the Node has the labels %v", labels)
	}
}

// The process that continues has a much shorter limit than the try that it finds.
func killedInATrial(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	const patch = "configs/prod/worker/62-kubelet.yaml"
	worker := c.Nodes[1]
	l.WriteFile(patch, "machine: {kubelet: {extraArgs: {no-such-flag: x}}}\n")
	tries := fmt.Sprintf("talosctl --talosconfig %s -n %s get machineconfig v1alpha1 -o yaml | grep -q no-such-flag", c.Talosconfig, worker.Address)
	enter(l, "sudo sh -c 'setsid provision config apply --cluster prod --yes --try-timeout 3m >apply.log 2>&1 & echo $! >apply.pid'; "+
		"until "+tries+"; do sleep 0.2; done; sudo kill -9 $(cat apply.pid)")
	if out := shell(l, applyConfigs+" --continue --yes -o json --try-timeout 45s --verify-timeout 1m; test $? = 1"); !strings.Contains(out, `"`+string(rollout.VerdictUndone)+`"`) {
		t.Errorf("the worker must be waited for until its timer has ended: %s", out)
	}
	enter(l, "! "+tries)
	revert(l, patch)
}
