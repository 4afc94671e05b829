package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// With each of these configs, the node stays Ready or Talos does not say what is wrong.

func TestConfigsThatStopTheWorkOfAWorkerAreRolledBackWithTheirCause(t *testing.T) {
	slow(t)
	t.Parallel()
	runSteps(t, taloslab.Spec{Name: "prod", ControlPlanes: 1, Workers: 1, Contract: taloslab.LegacyContract}, brokenKubelets, brokenPodNetwork, wrongGateway, killedInAProbe)
}

func TestConfigsThatStopTheOnlyControlPlaneAreTakenBackWithTheirCause(t *testing.T) {
	slow(t)
	t.Parallel()
	runSteps(t, taloslab.Spec{Name: "prod", ControlPlanes: 1, Contract: taloslab.LegacyContract}, brokenStaticPods, misspeltProxyImage)
}

const misspeltProxy = "cluster: {proxy: {image: 'registry.k8s.io/kube-porxy:" + taloslab.OldKubernetes + "'}}\n"

// Talos 1.13 reboots for a change of containerd, so try mode cannot take it back. The second repair exceeds the budget of reboots.
func TestARevertAloneMakesTheDaemonRepairRealTalos(t *testing.T) {
	slow(t)
	t.Parallel()
	taloslab.RunVersion(t, taloslab.LegacyTalos, 50*time.Minute, func(l *taloslab.Lab) {
		c := l.StartCluster(taloslab.Spec{Name: "prod", ControlPlanes: 1, Workers: 1})
		adopt(l, c)
		l.WriteFile("provision.yaml", "ipxeDir: /run/lab/ipxe\ndhcp: {mode: off}\nserve: {autoConfigure: true}\nbudgets: {rebootsPerDay: 3}\nupgrade: {verifyTimeout: 15m}\n")
		enter(l, serve)
		for _, bad := range []struct{ role, patch, waits, cause string }{
			{"worker", patchContainerd("images'.pinned_images]\nsandbox = 'registry.k8s.io/puase:3.10'"), "can no longer start a pod", "pod sandbox"},
			{"worker", patchContainerd("runtime'.containerd]\ndefault_runtime_name = 'nvidia'"), "kubelet has crashed", "no corresponding runtime"},
			{"controlplane", misspeltProxy, "ImagePull", "kube-porxy"},
		} {
			patch := "configs/prod/" + bad.role + "/70-bad.yaml"
			l.WriteFile(patch, bad.patch)
			enter(l, "provision reload && until provision events | grep '"+bad.waits+"'; do sleep 5; done")
			enter(l, "rm "+patch+" && provision reload")
			enter(l, "until provision status --cluster prod | grep 'prod is Ready'; do sleep 10; done; provision cluster health prod")
			wantOutput(t, l, "provision events", 0, bad.cause)
			if nodesOf(t, l, c)[c.Nodes[1].Name].Spec.Unschedulable {
				t.Fatal("the worker is still cordoned")
			}
		}
		if ended := shell(l, "provision events | grep -c 'node-0. *Failed.*took the change back'"); ended != "3" {
			t.Errorf("%s of the waits have ended before their timeout", ended)
		}
	})
}

func patchContainerd(rest string) string {
	return fmt.Sprintf("machine: {files: [{op: create, path: /etc/cri/conf.d/20-customization.part, content: %q}]}\n", "[plugins.'io.containerd.cri.v1."+rest+"\n")
}

func brokenKubelets(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	worker := c.Nodes[1]
	wantRollback(t, l, worker, "machine: {kubelet: {extraConfig: {evictionHard: {nodefs.available: 95%, imagefs.available: 95%}}}}\n", "DiskPressure")
	wantRollback(t, l, worker, "machine: {kubelet: {extraConfig: {featureGates: {NoSuchGate: true}}}}\n", "unrecognized feature gate")
	wantRollback(t, l, worker, "machine: {kubelet: {extraArgs: {hostname-override: other.example}}}\n", "the kubelet logs")
	// Validation cannot know that no router hands out such an address.
	wantRollback(t, l, worker, "machine: {kubelet: {nodeIP: {validSubnets: ['fd00::/64']}}}\n", "no suitable node IP")
}

func brokenPodNetwork(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	wantRollback(t, l, c.Nodes[1], "machine: {sysctls: {net.ipv4.conf.cni0.forwarding: '0'}}\n", "can no longer pass traffic")
}

// The controller is on the node's subnet, and the name server is not.
func wrongGateway(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	file := "nodes/prod/" + c.Nodes[1].Name + ".yaml"
	enter(l, "sudo provision reboot --cluster prod --node "+c.Nodes[1].Name) // its first boot has a default route from the lab
	enter(l, "echo 'gateway: 10.40.0.254' >>"+file)
	wantOutput(t, l, applyConfigs+" --yes", 1, "can no longer resolve names", "rolled back")
	enter(l, "sed -i /^gateway/d "+file+" && provision config diff --cluster prod")
}

func killedInAProbe(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	l.WriteFile("configs/prod/worker/50-sysctl.yaml", sysctlPatch)
	jobs := "kubectl --kubeconfig " + c.Kubeconfig + " -n kube-system get jobs -o name"
	enter(l, "sudo sh -c 'provision config apply --cluster prod --yes >apply.log 2>&1 & "+jobs+" --watch | { read job; kill -9 $!; "+jobs+" >left; }'")
	t.Log("the kill has left", shell(l, "cat left"))
	awaitNoProbePod(l, c)
}

// awaitNoProbePod wants a probe pod to have started, and waits until all are gone.
func awaitNoProbePod(l *taloslab.Lab, c *taloslab.Cluster) {
	get := "kubectl --kubeconfig " + c.Kubeconfig + " -n kube-system get "
	enter(l, get+"events --field-selector reason=Started | grep provision-probe")
	enter(l, "while "+get+"jobs,pods -o name | grep provision-probe; do sleep 5; done")
}

func brokenStaticPods(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	const profile = "{apiVersion: kubescheduler.config.k8s.io/v1, kind: KubeSchedulerConfiguration, profiles: [{schedulerName: bin-packing}]}"
	wantRollback(t, l, c.Nodes[0], "cluster: {scheduler: {config: "+profile+"}}\n", "default-scheduler")
	wantRollback(t, l, c.Nodes[0], "cluster: {apiServer: {extraArgs: {enable-admission-plugins: NoSuchPlugin}}}\n", "keeps crashing", "is unknown")
}

func misspeltProxyImage(t *testing.T, l *taloslab.Lab, _ *taloslab.Cluster) {
	t.Helper()
	const patch = "configs/prod/controlplane/70-proxy.yaml"
	l.WriteFile(patch, misspeltProxy)
	wantOutput(t, l, applyConfigs+" --yes --verify-timeout 1m", 1, "kube-porxy", "ImagePull")
	revert(l, patch)
}
