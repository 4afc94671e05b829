package cli_test

import (
	"bytes"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// kubernetes returns the running versions of the parts of Kubernetes, by node.
func (s upgradeSite) kubernetes() map[string]string {
	versions := map[string]string{}
	for _, c := range s.Clusters() {
		for _, n := range c.Nodes {
			tags := []string{tag(n.Runs.Kubelet)}
			for _, pod := range n.Runs.Pods {
				if pod.Image != "" {
					tags = append(tags, tag(pod.Image))
				}
			}
			versions[n.Name] = strings.Join(tags, " ")
		}
	}
	return versions
}

func tag(image string) string { return image[strings.LastIndexByte(image, ':')+1:] }

// I8: this is a complete upgrade over a real Kubernetes API. It is killed in the middle and then
// continued.
func TestI8KubernetesIsUpgradedComponentByComponentAlsoWhenKilled(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, TalosVersion: "v1.13.9", ReadyTime: 100 * time.Millisecond})
	// Talos does not bring a deleted object of its manifests back, so the plan has one to name.
	if err := s.Kubernetes("prod").Client.CoreV1().ConfigMaps("kube-system").Delete(t.Context(), "kubeconfig-in-cluster", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	s.command("--dry-run", "--kubernetes", "v1.36.3").says(t, exitDone, "COMPONENTS", "v1.35.0", "note (manifest): ", "prod to Kubernetes v1.36.3: 5 to upgrade")
	s.command("--dry-run", "--kubernetes", "v1.36.3", "-o", "markdown").says(t, exitDone, "### Upgrade of `prod` to Kubernetes v1.36.3")

	// As in docs/upgrades.md, the version comes from the inventory, once that names one.
	s.command("--kubernetes", "inventory", "--dry-run").says(t, exitUsage, "different versions in the inventory (none: node-01", "--kubernetes")
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosconfig:", "kubernetesVersion: v1.36.3\ntalosconfig:")
	s.command("--kubernetes", "inventory", "--dry-run").says(t, exitDone, "prod to Kubernetes v1.36.3: 5 to upgrade")
	first := s.start("--kubernetes", "inventory")
	first.await("the second scheduler", func(e store.Event) bool {
		return e.Node == "node-02" && e.State == "Upgrading" && strings.Contains(e.Message, "kube-scheduler v1.36.3")
	})
	if err := first.cmd.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	first.end()
	s.command("--kubernetes", "v1.36.3", "--yes").says(t, exitRefused, "unfinished")

	r := s.command("--continue", "--yes", "-o", "json")
	r.says(t, exitDone)
	controlPlane := "v1.36.3 v1.36.3 v1.36.3 v1.36.3"
	want := map[string]string{"node-01": controlPlane, "node-02": controlPlane, "node-03": controlPlane, "node-04": "v1.36.3", "node-05": "v1.36.3-fat"}
	if diff := gocmp.Diff(want, s.kubernetes()); diff != "" {
		t.Errorf("running versions (-want +got):\n%s", diff)
	}
	if diff := gocmp.Diff(s.each(1), s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
	if diff := gocmp.Diff([]string{"node-02", "node-03", "node-04", "node-05", "node-01"}, order(eventsOf(t, r.out))); diff != "" {
		t.Errorf("order (-want +got):\n%s", diff)
	}
	if !strings.Contains(r.out, "DaemonSet kube-proxy is updated") {
		t.Error("no event names a manifest that was applied")
	}
	s.command("--kubernetes", "v1.36.3", "--yes").says(t, exitDone, "5 done")
}

// Each refusal comes before any change, and its remedy lets the upgrade pass.
func TestKubernetesIsUpgradedAfterTheRemediesForGatesManifestsAndDigests(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{
		Kubernetes: true, TalosVersion: "v1.13.9", ReadyTime: 100 * time.Millisecond, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}},
	})
	pin := func(version, digest string) string {
		return "cluster: {apiServer: {image: 'registry.k8s.io/kube-apiserver:" + version + "@sha256:" + digest + "'}}\n"
	}
	old, next := strings.Repeat("a", 64), strings.Repeat("b", 64)
	put(t, s.Fleet, "p.yaml", pin("v1.35.0", old)+"machine: {kubelet: {extraConfig: {featureGates: {MemoryManager: true}}}}")
	s.provision("config", "apply", "--yes").says(t, exitDone)

	sets := s.Kubernetes("prod").Client.AppsV1().DaemonSets("kube-system")
	proxy, err := sets.Get(t.Context(), "kube-proxy", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	deleteProxy := func() {
		if err := sets.Delete(t.Context(), proxy.Name, metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	deleteProxy()
	proxy.ObjectMeta, proxy.Spec.Selector.MatchLabels = metav1.ObjectMeta{Name: proxy.Name}, map[string]string{"tier": "node"}
	if _, err := sets.Create(t.Context(), proxy, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	put(t, s.Fleet, "p.yaml", pin("v1.36.3", old))
	s.command("--kubernetes", "v1.36.3", "--yes").says(t, exitRefused,
		"refused (obsolete)", "featureGates.MemoryManager", "config apply --cluster prod", "refused (manifest)", "spec.selector", "refused (component-image)")
	if got := s.kubernetes()["node-01"]; got != "v1.35.0 "+old+" v1.35.0 v1.35.0" {
		t.Errorf("after the refusal it runs %s", got)
	}

	put(t, s.Fleet, "p.yaml", pin("v1.36.3", next))
	s.provision("config", "apply", "--yes").says(t, exitDone)
	s.command("--kubernetes", "v1.36.3", "--dry-run", "--manifests", "skip").says(t, exitDone)
	deleteProxy()
	s.command("--kubernetes", "v1.36.3", "--yes").says(t, exitDone)
	if got := s.kubernetes()["node-01"]; got != "v1.36.3 "+next+" v1.36.3 v1.36.3" {
		t.Errorf("it runs %s", got)
	}
	s.provision("config", "diff").says(t, exitDone)
}

// denyDaemonSets returns when an admission policy rejects each DaemonSet whose image has this tag.
func (s upgradeSite) denyDaemonSets(tag string) {
	s.t.Helper()
	const group = "admissionregistration.k8s.io/v1"
	ctx, client := s.t.Context(), s.Kubernetes("prod").Client
	for resource, object := range map[string]string{
		"validatingadmissionpolicies": `kind: ValidatingAdmissionPolicy
spec:
  matchConstraints: {resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: ["*"], resources: [daemonsets]}]}
  validations: [{expression: "!object.spec.template.spec.containers[0].image.endsWith(':` + tag + `')"}]`,
		"validatingadmissionpolicybindings": "kind: ValidatingAdmissionPolicyBinding\nspec: {policyName: images, validationActions: [Deny]}",
	} {
		request := client.CoreV1().RESTClient().Post().AbsPath("apis", group, resource).SetHeader("Content-Type", "application/yaml")
		if err := request.Body([]byte("apiVersion: " + group + "\nmetadata: {name: images}\n" + object)).Do(ctx).Error(); err != nil {
			s.t.Fatal(err)
		}
	}
	sets := client.AppsV1().DaemonSets("kube-system")
	s.eventually("the admission policy", func() bool {
		proxy, err := sets.Get(ctx, "kube-proxy", metav1.GetOptions{})
		if err == nil {
			proxy.Spec.Template.Spec.Containers[0].Image = "kube-proxy:" + tag
			_, err = sets.Update(ctx, proxy, metav1.UpdateOptions{DryRun: []string{metav1.DryRunAll}})
		}
		return apierrors.IsInvalid(err)
	})
}

// The plan's dry run has the old manifests, so it cannot see that only the new ones are rejected.
func TestAnUpgradeWithARejectedManifestEndsWithManifestsSkip(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, TalosVersion: "v1.13.9", Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}})
	s.denyDaemonSets("v1.36.3")
	s.command("--kubernetes", "v1.36.3", "--yes").says(t, exitFailed, "kube-proxy", "--manifests skip")

	s.command("--continue", "--yes", "--manifests", "skip").says(t, exitDone)
	if got := s.kubernetes()["node-01"]; got != "v1.36.3 v1.36.3 v1.36.3 v1.36.3" {
		t.Errorf("it runs %s", got)
	}
}

func TestAPreReleaseImageIsUpgradedOnceItIsTaggedAsARelease(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, TalosVersion: "v1.13.9", Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}})
	access, err := talos.LoadAccess(filepath.Join(folderOf(s.Fleet), "configs", "prod", "talosconfig"), "")
	if err != nil {
		t.Fatal(err)
	}
	m := s.machine("node-01")
	original := m.StoredConfig()
	editImage := func(image string) { // as `talosctl edit machineconfig` does
		config := bytes.Replace(original, []byte("kube-scheduler:v1.35.0"), []byte(image), 1)
		if err := (talos.Admin{Access: access}).Reconfigure(t.Context(), m.IP.String(), config, talos.ApplyNow, 0); err != nil {
			t.Fatal(err)
		}
	}
	editImage("kube-scheduler:v1.35.0-rc.1")
	s.command("--kubernetes", "v1.36.3", "--yes").says(t, exitRefused, "refused (component-image)", "talosctl edit machineconfig --nodes "+m.IP.String())

	editImage("kube-scheduler:v1.35.0@sha256:" + strings.Repeat("a", 64))
	s.command("--kubernetes", "v1.36.3", "--yes").says(t, exitDone)
	if got := s.kubernetes()["node-01"]; got != "v1.36.3 v1.36.3 v1.36.3 v1.36.3" {
		t.Errorf("it runs %s", got)
	}
}
