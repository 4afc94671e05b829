package cluster_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

// migratedRecipes can run together in containers. Of the others, mounts and oidc keep a whole section in v1alpha1,
// encryption and volume need disks, and kube-proxy would hide the proxy's flags.
var migratedRecipes = []string{"cni", "kubelet", "labels", "registry", "sans", "scheduling", "taints"}

const criPartPatch = `machine:
  files:
  - path: /etc/cri/conf.d/20-customization.part
    op: create
    content: |
      [plugins."io.containerd.cri.v1.images"]
      discard_unpacked_layers = false
`

// Talos cannot create a file in /etc from machine.files, so this is one that its image has.
const etcFilePatch = `machine:
  files:
  - path: /etc/nfsmount.conf
    op: overwrite
    permissions: 0o644
    content: |
      [ NFSMount_Global_Options ]
      nfsvers=4.2
`

const componentsPatch = `cluster:
  apiServer:
    auditPolicy: {$patch: delete}
  controllerManager:
    extraArgs: {node-cidr-mask-size-ipv4: "25"}
  proxy:
    extraArgs: {metrics-bind-address: "0.0.0.0:10249"}
`

// Talos keeps one manifest for each name (k8s/extra_manifest.go), and the file's name suggests that of the inline one.
const manifestsPatch = `cluster:
  extraManifests: [http://` + manifestServer + `/cilium.yaml]
  inlineManifests:
  - name: cilium
    contents: |
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: inline, namespace: default}
`

// The link is the node's NIC, because a dummy link needs a driver that the host's kernel may lack.
const linkPatch = `machine:
  network:
    interfaces:
    - interface: ` + taloslab.NIC + `
      addresses: [192.0.2.2/24]
      routes: [{network: 198.51.100.0/24, gateway: 192.0.2.1, metric: 2000}]
`

// manifestServer is on the lab's router.
const manifestServer = "10.40.0.1:8081"

// The product decides from its canonical form that a setting moves unchanged. Here, real Talos judges that.
func TestAMigrationChangesOnlyWhatItsPlanNames(t *testing.T) {
	slow(t)
	t.Parallel()
	spec := taloslab.Spec{Name: "prod", ControlPlanes: 1, Workers: 1, Contract: taloslab.LegacyContract, OwnCNI: true}
	spec.PatchFiles = []patches.File{
		{Path: "all/sysctl.yaml", Text: sysctlPatch},
		{Path: "all/cri-part.yaml", Text: criPartPatch},
		{Path: "controlplane/components.yaml", Text: componentsPatch},
		{Path: "controlplane/manifests.yaml", Text: manifestsPatch},
		{Path: "worker/link.yaml", Text: linkPatch},
	}
	for _, name := range migratedRecipes {
		files := patches.Recipe(name, patches.Legacy)
		if len(files) == 0 {
			t.Fatalf("there is no recipe %s", name)
		}
		spec.PatchFiles = append(spec.PatchFiles, files...)
	}
	taloslab.Run(t, 30*time.Minute, func(l *taloslab.Lab) {
		l.PodNetwork = true
		serveManifest(t, l)
		c := l.StartCluster(spec)
		adopt(l, c)
		kubectl(l, c, "wait --for create configmap/downloaded")
		migrateToDocuments(t, l, c)
		wantProxyMetricsKept(t, l, c)
	})
}

// The plan stages this move for a reboot, although Talos accepts it at once. This shows why.
func TestAnOverwrittenFileOnlyMovesToItsDocumentWithAReboot(t *testing.T) {
	slow(t)
	t.Parallel()
	spec := taloslab.Spec{Name: "prod", ControlPlanes: 1, Workers: 1, Contract: taloslab.LegacyContract, Patch: etcFilePatch}
	runSteps(t, spec, func(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
		t.Helper()
		enter(l, "provision config migrate --cluster prod --yes")
		worker := c.Nodes[1]
		boots := worker.Boots()
		enter(l, applyConfigs+" --node "+worker.Name)
		content := shell(l, fmt.Sprintf("talosctl --talosconfig %s -n %s read /etc/nfsmount.conf", c.Talosconfig, worker.Address))
		if !strings.Contains(content, "nfsvers=4.2") || !bytes.Contains(worker.Config(), []byte("EtcFileConfig")) || worker.Boots() != boots+1 {
			t.Errorf("after %d reboots, the worker has %q", worker.Boots()-boots, content)
		}
		talosctl := fmt.Sprintf("talosctl --talosconfig %s -n %s ", c.Talosconfig, c.Nodes[0].Address)
		enter(l, talosctl+"patch machineconfig -p '{apiVersion: v1alpha1, kind: EtcFileConfig, name: nfsmount.conf, contents: other}'")
		enter(l, "until "+talosctl+"logs controller-runtime | grep 'nfsmount.conf.*resource busy'; do sleep 2; done")
	})
}

// The table of announcements lets the flag go and the field come, but cannot demand the one for the other.
func wantProxyMetricsKept(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	objects := kubectl(l, c, "-n kube-system get daemonsets,configmaps -l k8s-app=kube-proxy -o yaml")
	want := "--metrics-bind-address=0.0.0.0:10249"
	if strings.Contains(objects, "--config=") { // kube-proxy then ignores the flag
		want = "metricsBindAddress: 0.0.0.0:10249"
	}
	if !strings.Contains(objects, want) {
		t.Errorf("kube-proxy must have %s", want)
	}
}

func serveManifest(t *testing.T, l *taloslab.Lab) {
	t.Helper()
	manifest := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: downloaded, namespace: default}\n")
	})
	server := &httptest.Server{Listener: l.Listen(manifestServer), Config: &http.Server{Handler: manifest, ReadHeaderTimeout: time.Minute}}
	server.Start()
	t.Cleanup(server.Close)
}
