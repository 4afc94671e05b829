package cluster_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/status/health"
)

// step is a part of a test that leaves the cluster as the inventory says.
type step func(*testing.T, *taloslab.Lab, *taloslab.Cluster)

func runSteps(t *testing.T, spec taloslab.Spec, steps ...step) {
	t.Helper()
	taloslab.Run(t, 50*time.Minute, func(l *taloslab.Lab) {
		l.PodNetwork = true
		c := l.StartCluster(spec)
		adopt(l, c)
		for _, step := range steps {
			if step(t, l, c); t.Failed() {
				return
			}
		}
	})
}

// Each step shows that Talos treats a key as the table of effects says, and that config apply acts on it.
func TestI21KeysTakeEffectOnRealTalosWhenTheTableSays(t *testing.T) {
	slow(t)
	t.Parallel()
	runSteps(t, taloslab.Spec{Name: "prod", ControlPlanes: 1, Workers: 1, TwoNetworks: true, Contract: taloslab.LegacyContract},
		effectNow, effectAtRegistration, effectAfterReboot, effectWithManifests, effectPending, effectBreaking, coldStart)
}

// shell returns the standard output of a line that must succeed.
func shell(l *taloslab.Lab, line string) string {
	return strings.TrimSpace(l.Type("export TERM=dumb; { "+line+"; } 2>/dev/null", commandTime, func(string) string { return "" }))
}

func diffOf(t *testing.T, l *taloslab.Lab, n *taloslab.Node) health.ConfigDiff {
	t.Helper()
	var diffs []health.ConfigDiff
	if err := json.Unmarshal([]byte(shell(l, "sudo provision config diff --cluster prod -o json --node "+n.Name+" || true")), &diffs); err != nil || len(diffs) != 1 {
		t.Fatalf("the diff of %s: %+v, %v", n.Name, diffs, err)
	}
	return diffs[0]
}

func wantEffect(t *testing.T, l *taloslab.Lab, n *taloslab.Node, path string, want compare.Effect) {
	t.Helper()
	keys := diffOf(t, l, n).Keys
	if !slices.ContainsFunc(keys, func(k compare.Key) bool { return strings.HasPrefix(k.Path, path) && k.Effect == want }) {
		t.Fatalf("%s must have the effect %q: %+v", path, want, keys)
	}
}

// sendByTalosctl applies the inventory's config of a node as it is, and says whether Talos took it without a reboot.
func sendByTalosctl(l *taloslab.Lab, c *taloslab.Cluster, n *taloslab.Node) bool {
	return strings.HasSuffix(shell(l, fmt.Sprintf("provision config render %s --cluster prod | talosctl --talosconfig %s -n %s apply-config --mode no-reboot -f /dev/stdin; echo $?",
		n.Name, c.Talosconfig, n.Address)), "0")
}

func effectNow(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	worker := c.Nodes[1]
	l.WriteFile("configs/prod/worker/50-sysctl.yaml", sysctlPatch)
	wantEffect(t, l, worker, "machine.sysctls", compare.EffectNow)
	enter(l, applyConfigs)
	if !hasSysctl(c, worker) || worker.Boots() != 1 {
		t.Errorf("the worker must have the sysctl without a reboot, and has booted %d times", worker.Boots())
	}
}

func effectAfterReboot(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	worker := c.Nodes[1]
	const patch = "configs/prod/worker/51-file.yaml"
	l.WriteFile(patch, "machine: {files: [{path: /var/lib/effect, op: create, permissions: 0o644, content: written-at-boot}]}\n")
	wantEffect(t, l, worker, "machine.files", compare.EffectReboot)
	// Talos 1.14 takes every change without a reboot, so only the missing file shows that this one needs one.
	if !sendByTalosctl(l, c, worker) || strings.Contains(c.Type("talosctl -n "+worker.Address.String()+" list /var/lib", time.Minute), "effect") {
		t.Fatal("Talos must take the config, and not write the file")
	}
	enter(l, "mv "+patch+" file.yaml")
	if !sendByTalosctl(l, c, worker) {
		t.Fatal("Talos has refused the config from before")
	}
	enter(l, "mv file.yaml "+patch)
	enter(l, applyConfigs)
	if got := c.Type("talosctl -n "+worker.Address.String()+" read /var/lib/effect", time.Minute); !strings.Contains(got, "written-at-boot") || worker.Boots() != 2 {
		t.Errorf("the file has %q after %d boots", got, worker.Boots())
	}
}

// configMaps is a patch with a manifest for each name.
func configMaps(value string, names ...string) string {
	var patch strings.Builder
	patch.WriteString("cluster:\n  inlineManifests:\n")
	for _, name := range names {
		object := fmt.Sprintf("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s, namespace: default}\ndata: {value: %s}\n", name, value)
		fmt.Fprintf(&patch, "  - name: %s\n    contents: %q\n", name, object)
	}
	return patch.String()
}

func effectWithManifests(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	const patch = "configs/prod/controlplane/52-manifests.yaml"
	controlPlane, client := c.Nodes[0], l.Kubernetes(c.Kubeconfig)
	valueOf := func(name string) string {
		var object corev1.ConfigMap
		l.Await(2*time.Minute, func(ctx context.Context) error {
			return client.Get().Namespace("default").Resource("configmaps").Name(name).Do(ctx).Into(&object)
		})
		return object.Data["value"]
	}
	for _, names := range [][]string{{"a"}, {"a", "b"}} { // Talos has passed a when it creates b
		l.WriteFile(patch, configMaps(names[len(names)-1], names...))
		if !sendByTalosctl(l, c, controlPlane) || valueOf(names[len(names)-1]) == "" || valueOf("a") != "a" {
			t.Fatal("Talos must create a missing object, and leave an existing one")
		}
	}

	l.WriteFile(patch, configMaps("new", "a", "b")+"  proxy: {extraArgs: {v: '3'}}\n")
	wantEffect(t, l, controlPlane, "cluster.inlineManifests", compare.EffectManifests)
	wantEffect(t, l, controlPlane, "cluster.proxy", compare.EffectManifests)
	enter(l, applyConfigs)
	proxy, err := client.Get().AbsPath("/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy").DoRaw(t.Context())
	if err != nil || !strings.Contains(string(proxy), "--v=3") || valueOf("a") != "new" {
		t.Errorf("the ConfigMap has %q, and kube-proxy must have its new flag (%v)", valueOf("a"), err)
	}
	if pending := diffOf(t, l, controlPlane).Pending; len(pending) > 0 {
		t.Errorf("still pending: %+v", pending)
	}
}

// effectPending shows only that nothing happens now: a container has no installer and no partitions.
func effectPending(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	worker := c.Nodes[1]
	l.WriteFile("configs/prod/worker/53-install.yaml", "machine: {install: {grubUseUKICmdline: false, extraKernelArgs: [mitigations=off]}}\n"+
		"---\napiVersion: v1alpha1\nkind: VolumeConfig\nname: EPHEMERAL\nprovisioning: {maxSize: 9GiB}\n")
	wantEffect(t, l, worker, "machine.install.extraKernelArgs", compare.EffectUpgrade)
	wantEffect(t, l, worker, "VolumeConfig[EPHEMERAL]", compare.EffectReinstall)
	boots := worker.Boots()
	enter(l, applyConfigs)
	diff := diffOf(t, l, worker)
	for _, effect := range []compare.Effect{compare.EffectUpgrade, compare.EffectReinstall} {
		if len(diff.Keys) > 0 || worker.Boots() != boots || !slices.ContainsFunc(diff.Pending, func(k compare.Pending) bool { return k.Effect == effect }) {
			t.Errorf("the config must be stored without a reboot, with a key that is pending for %q: %+v", effect, diff)
		}
	}
}

func effectAtRegistration(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	worker := c.Nodes[1]
	l.WriteFile("configs/prod/worker/54-registration.yaml", "machine: {kubelet: {extraArgs: {node-labels: example.com/tier=gold}, "+
		"extraConfig: {registerWithTaints: [{key: example.com/dedicated, value: storage, effect: PreferNoSchedule}]}}}\n")
	wantEffect(t, l, worker, "machine.kubelet.extraArgs.node-labels", compare.EffectRegistration)
	wantEffect(t, l, worker, "machine.kubelet.extraConfig.registerWithTaints", compare.EffectRegistration)
	commands := func() (all []string) {
		for _, k := range diffOf(t, l, worker).Pending {
			if k.Effect == compare.EffectRegistration {
				all = append(all, strings.Trim(k.Needs, "`"))
			}
		}
		return all
	}
	enter(l, applyConfigs)
	printed := commands()
	if len(printed) != 2 {
		t.Fatalf("the restarted kubelet must leave its Node alone, so both keys must be pending: %q", printed)
	}
	for _, command := range printed {
		enter(l, "KUBECONFIG="+c.Kubeconfig+" "+command)
	}
	if left := commands(); len(left) > 0 {
		t.Errorf("still pending after %q: %q", printed, left)
	}
}

func effectBreaking(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	controlPlane, client := c.Nodes[0], l.Kubernetes(c.Kubeconfig)
	post := func(path, object string) (answer struct{ Status struct{ Token, Error string } }) {
		l.Await(time.Minute, func(ctx context.Context) error {
			data, err := client.Post().AbsPath(path).SetHeader("Content-Type", "application/yaml").Body([]byte(object)).DoRaw(ctx)
			return errors.Join(err, json.Unmarshal(data, &answer))
		})
		return answer
	}
	token := post("/api/v1/namespaces/default/serviceaccounts/default/token", "{apiVersion: authentication.k8s.io/v1, kind: TokenRequest, spec: {}}").Status.Token
	tokenWorks := func() bool {
		return post("/apis/authentication.k8s.io/v1/tokenreviews", "{apiVersion: authentication.k8s.io/v1, kind: TokenReview, spec: {token: "+token+"}}").Status.Error == ""
	}

	enter(l, fmt.Sprintf("sed -i 's|https://%s:|https://%s:|' nodes/prod/_defaults.yaml", c.Endpoint, controlPlane.Address))
	wantEffect(t, l, controlPlane, "cluster.controlPlane.endpoint", compare.EffectBreaking)
	if enter(l, applyConfigs+"; test $? = 3"); !tokenWorks() {
		t.Fatal("the token of a service account must survive the refusal")
	}
	if enter(l, applyConfigs+" --allow-breaking endpoint,issuer"); tokenWorks() {
		t.Error("the API server still accepts a token of the old issuer")
	}
}
