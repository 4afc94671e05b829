package main

import (
	"strings"
	"syscall"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/store"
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

	first := s.start("--kubernetes", "v1.36.3")
	first.await("the second scheduler", func(e store.Event) bool {
		return e.Node == "node-02" && e.State == "Upgrading" && strings.HasPrefix(e.Message, "installs kube-scheduler")
	})
	if err := first.cmd.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	first.end()
	s.command("--kubernetes", "v1.36.3", "--yes").says(t, exitRefused, "unfinished")

	r := s.command("--continue", "--yes", "-o", "json")
	r.says(t, exitDone)
	controlPlane := "v1.36.3 v1.36.3 v1.36.3 v1.36.3"
	want := map[string]string{"node-01": controlPlane, "node-02": controlPlane, "node-03": controlPlane, "node-04": "v1.36.3", "node-05": "v1.36.3"}
	if diff := gocmp.Diff(want, s.kubernetes()); diff != "" {
		t.Errorf("running versions (-want +got):\n%s", diff)
	}
	if diff := gocmp.Diff(s.each(1), s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
	if diff := gocmp.Diff([]string{"node-02", "node-03", "node-04", "node-05", "node-01"}, order(eventsOf(t, r.out))); diff != "" {
		t.Errorf("order (-want +got):\n%s", diff)
	}
	if !strings.Contains(r.out, "is brought up to date") {
		t.Error("no event names a manifest that was applied")
	}
	s.command("--kubernetes", "inventory", "--dry-run").says(t, exitUsage, "different versions in the inventory (none: node-01", "--kubernetes")
	s.command("--kubernetes", "v1.36.3", "--yes").says(t, exitDone, "5 done")
}
