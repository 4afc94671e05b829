package cli_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/status/health"
)

// wantPending checks the pending keys of `config diff`, each as "node path". They must not change its status.
func (s upgradeSite) wantPending(want ...string) {
	s.t.Helper()
	r := s.provision("config", "diff", "-o", "json")
	var diffs []health.ConfigDiff
	err := json.Unmarshal([]byte(r.out), &diffs)
	var got []string
	for _, d := range diffs {
		for _, key := range d.Pending {
			got = append(got, d.Node+" "+key.Path)
		}
	}
	if err != nil || r.status != exitDone || !slices.Equal(got, want) {
		s.t.Fatalf("%q are pending, want %q; status %d: %s%s", got, want, r.status, r.out, r.err)
	}
}

// inlineValues returns a patch with a ConfigMap for each name.
func inlineValues(value string, names ...string) string {
	manifests := make([]string, 0, len(names))
	for _, name := range names {
		manifests = append(manifests, fmt.Sprintf(`{name: %s, contents: "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %[1]s, namespace: default}\ndata: {a: %s}"}`, name, value))
	}
	return "cluster: {inlineManifests: [" + strings.Join(manifests, ", ") + "]}"
}

// wantValue checks such a ConfigMap. "" means that it does not exist.
func (s upgradeSite) wantValue(name, want string) {
	s.t.Helper()
	object, err := s.Kubernetes("prod").Client.CoreV1().ConfigMaps("default").Get(s.t.Context(), name, metav1.GetOptions{})
	if want == "" && apierrors.IsNotFound(err) {
		return
	}
	if err != nil || object.Data["a"] != want {
		s.t.Fatalf("the ConfigMap %s is %v, %v; want the value %q", name, object, err, want)
	}
}

func TestI21ChangedManifestsAreAppliedOrStayPending(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}, Kubernetes: true})
	apply := func(args ...string) result {
		return s.provision(append([]string{"config", "apply", "--yes"}, args...)...)
	}
	const key = "cluster.inlineManifests"

	put(t, s.Fleet, "p.yaml", inlineValues("first", "cni", "old"))
	apply("--manifests", "skip").says(t, exitDone, "(manifests-skipped)", "(pending): node-01: "+key)
	s.wantPending("node-01 " + key)
	s.provision("config", "apply").says(t, exitRefused, "--yes")
	apply().says(t, exitDone, "applied last")
	s.wantPending()

	// The plan cannot name what this change makes obsolete (I16).
	put(t, s.Fleet, "p.yaml", inlineValues("second", "cni"))
	apply("--manifests", "prune").says(t, exitDone, "manifests: ConfigMap old", "--manifests prune` does so")
	s.wantValue("cni", "second")
	s.wantValue("old", "first")
	apply().says(t, exitDone, "0 to change")
	apply("--manifests", "apply").says(t, exitDone, "ConfigMap old is kept")
	apply("--manifests", "prune").says(t, exitDone, "ConfigMap old will be deleted")
	s.wantValue("old", "")

	// Talos would keep the previous objects of a manifest that it cannot parse.
	put(t, s.Fleet, "p.yaml", inlineValues("[", "cni"))
	apply().says(t, exitRefused, "an inline manifest that Talos cannot parse: p.yaml:1")
	s.wantValue("cni", "second")
	put(t, s.Fleet, "p.yaml", inlineValues("third", "cni"))
	apply().says(t, exitDone)
	s.wantValue("cni", "third")
	s.wantPending()
}

func TestI21AKeyOfTheRegistrationIsPendingUntilTheNodeHasIt(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne, Kubernetes: true})
	const command = "kubectl taint node node-02 --overwrite gpu=true:NoSchedule"
	apply := func(args ...string) result {
		return s.provision(append([]string{"config", "apply", "--node", "node-02"}, args...)...)
	}
	put(t, s.Fleet, "p.yaml", "machine: {kubelet: {extraConfig: {registerWithTaints: [{key: gpu, value: 'true', effect: NoSchedule}]}}}")
	apply("--dry-run").says(t, exitDone, command)
	apply("--yes").says(t, exitDone, "1 changed")
	apply("--dry-run").says(t, exitDone, "0 to change", command)
	s.provision("config", "diff", "--node", "node-02").says(t, exitDone, command)

	taint := []byte(`{"spec": {"taints": [{"key": "gpu", "value": "true", "effect": "NoSchedule"}]}}`)
	if _, err := s.Kubernetes("prod").Client.CoreV1().Nodes().Patch(t.Context(), "node-02", types.MergePatchType, taint, metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
	for _, r := range []result{apply("--dry-run"), s.provision("config", "diff", "--node", "node-02")} {
		if r.status != exitDone || strings.Contains(r.out+r.err, "kubectl") {
			t.Errorf("status %d, and nothing must be pending: %s%s", r.status, r.out, r.err)
		}
	}
}

const kernelArgs = "machine.install.extraKernelArgs"

func TestI21AKeyOfTheInstallerIsPendingUntilAnUpgrade(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne})
	upgrade := slices.Concat(withoutKubernetes, []string{"--to", "v1.13.9", "--node", "node-02", "--yes"})
	put(t, s.Fleet, "p.yaml", "machine: {install: {extraKernelArgs: [hunter2], grubUseUKICmdline: false}}")
	s.command(append(upgrade, "--dry-run")...).says(t, exitDone, "(install-unapplied): node-02", kernelArgs, "provision config apply --cluster prod")
	s.apply().says(t, exitDone, "2 changed", "(pending): node-01, node-02: "+kernelArgs)
	for _, r := range []result{
		s.provision("config", "diff"), s.provision("plan"), s.provision("plan", "-o", "markdown"), provision(t, "cluster", "health", "prod", "--config", s.ConfigFile()),
	} {
		r.says(t, exitDone, kernelArgs+" needs the next Talos upgrade")
	}
	if r := s.command(upgrade...); r.status != exitDone || strings.Contains(r.out, "install-unapplied") {
		t.Fatalf("status %d: %s%s", r.status, r.out, r.err)
	}
	s.wantPending("node-01 "+kernelArgs, "node-01 machine.install.grubUseUKICmdline")
	put(t, s.Fleet, "p.yaml", "")
	s.apply().says(t, exitDone)
	s.wantPending("node-02 "+kernelArgs, "node-02 machine.install.grubUseUKICmdline")
}

func TestI21TheDaemonStoresTheKeysOfTheInstallerBeforeItUpgrades(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}, Kubernetes: true})
	edit(t, s.Fleet, "provision.yaml", "talos:\n", "serve: {autoUpgrade: true, autoConfigure: true}\ntalos:\n")
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosconfig:", "upgrade: {singleNode: true}\ntalosconfig:")
	edit(t, s.Fleet, "nodes/prod/node-01.yaml", "install:", "talosVersion: v1.13.9\ninstall:")
	edit(t, s.Fleet, "configs/prod/node-01.yaml", ":"+before, ":v1.13.9")
	put(t, s.Fleet, "p.yaml", "machine: {install: {extraKernelArgs: [mitigations=off], grubUseUKICmdline: false, disk: /dev/vdb}}")
	d := launchDaemon(t, s.Fleet)
	d.until("both rollouts", func() bool { return s.running()["node-01"] == "v1.13.9" && d.isEqual(1) })
	s.wantPending("node-01 machine.install.disk")
	all, err := d.Comparisons(t.Context())
	if err != nil || len(all[0].Pending) != 1 || len(s.kinds()) != 2 || !strings.Contains(s.kinds()[1], "v1.13.9") {
		t.Errorf("the rollouts were %q, and the comparison is %+v, %v", s.kinds(), all, err)
	}
}
