package cluster_test

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

func TestTheDaemonStartsFromTheKubernetesManifests(t *testing.T) {
	slow(t)
	t.Parallel()
	taloslab.RunWithServices(t, 25*time.Minute, func(l *taloslab.Lab) {
		l.ServeInternet(http.NotFoundHandler())
		c := l.StartCluster(taloslab.Spec{Name: "host", ControlPlanes: 1, Containers: true})
		pushEncryptedInventory(l, c)
		copyManifests(t, l, c)
		c.AddLocalVolume(c.Nodes[0], "first")
		c.AddLocalVolume(c.Nodes[0], "second")

		c.Type(`echo "SOPS_AGE_KEY=$(grep ^AGE- ~/.config/sops/age/keys.txt)" >secrets.env && echo unchecked >git-token`, time.Minute)
		c.Kubectl("label node " + c.Nodes[0].Name + " talos-provision.org/boot-plane=true")
		c.Kubectl("create namespace provision")
		c.Kubectl("-n provision create secret generic provision-bmc --from-env-file=secrets.env")
		c.Kubectl("-n provision create secret generic provision-git --from-file=token=git-token")
		c.Kubectl("apply -k base")
		awaitDaemonPod(c)

		inPod := func(line string) string { return c.Kubectl("-n provision exec deploy/provision -- " + line) }
		if volume := inPod("busybox stat -c %u:%g:%a /var/lib/provision"); !strings.Contains(volume, "0:65532:2775") {
			t.Errorf("the kubelet has not applied fsGroup, so the test proves too little: %s", volume)
		}
		// The daemon needs the age key to compare the node's config.
		inPod("busybox timeout 180 sh -c 'until provision status | busybox grep -w Synced; do sleep 2; done'")
		inPod("provision hold " + c.Nodes[0].Name + " --cluster host --reason outlives-the-pod")

		c.Kubectl("-n provision rollout restart deploy/provision")
		awaitDaemonPod(c)
		if !strings.Contains(inPod("provision hold"), "outlives-the-pod") {
			t.Error("the new pod has lost the state")
		}
	})
}

const labRemote = "https://git.example/fleet.git"

// pushEncryptedInventory gives the daemon the only cluster that the lab has.
func pushEncryptedInventory(l *taloslab.Lab, c *taloslab.Cluster) {
	l.Shell("install " + l.Files + "/sops " + lab.Bin)
	enter(l, "provision cluster adopt "+c.Name+" --talosconfig "+c.Talosconfig)
	enter(l, "touch provision.yaml && provision init --sops")
	enter(l, "git init -qb main && git add nodes configs && git -c user.name=Ada -c user.email=ada@example.com commit -qm Adopt && git push -q "+labRemote+" main")
}

// copyManifests changes only the example's network and git remote in provision.yaml, and allows sops.
func copyManifests(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	const base = "../../deploy/kubernetes/base"
	l.Shell("cp -r " + base + " " + lab.Folder + "/" + c.Name + " && chown -R ada " + lab.Folder)
	example, err := os.ReadFile(base + "/provision.yaml")
	if err != nil {
		t.Fatal(err)
	}
	site := strings.NewReplacer("eth1", taloslab.NIC, "192.168.42.", "10.40.0.", "https://git.example.com/infra/inventory.git", labRemote, "# sops:", "sops:")
	l.WriteFile(c.Name+"/base/provision.yaml", site.Replace(string(example)))
}

// awaitDaemonPod waits until the pod is Ready. Otherwise it shows why, and ends the test.
func awaitDaemonPod(c *taloslab.Cluster) {
	c.Type("export KUBECONFIG=kubeconfig; kubectl -n provision rollout status deploy/provision --timeout 5m || "+
		"{ kubectl -n provision describe pods; kubectl -n provision logs deploy/provision; false; }", commandTime)
}
