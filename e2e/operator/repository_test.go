package operator_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	talosconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

const (
	firstVersion      = "v1.13.4"
	goodVersion       = "v1.13.5"
	missingVersion    = "v1.13.7"
	unbootableVersion = "v1.13.8"
	versionWithNTS    = "v1.14.1"

	otherCluster = "stage"
	prodDefaults = "nodes/prod/_defaults.yaml"
	prodPatch    = "patches/prod.yaml"
)

// repository is the operator's clone of the inventory.
type repository struct {
	t         *testing.T
	dir       string
	pinsDisks bool
	// mountsDisk gives every node volumeDisk in machine.disks.
	mountsDisk bool
	// ownsNetwork leaves the network to the patches, as in an adopted cluster.
	ownsNetwork bool
	// leased is the node that takes its address from DHCP, or "".
	leased  string
	gateway netip.Addr
	patches int
}

func (r *repository) path(name string) string { return filepath.Join(r.dir, name) }

func (r *repository) read(name string) string { return clitest.ReadFile(r.t, r.path(name)) }

func (r *repository) write(name, text string) {
	if err := os.MkdirAll(filepath.Dir(r.path(name)), 0o750); err != nil {
		r.t.Fatal(err)
	}

	clitest.WriteFile(r.t, r.path(name), text)
}

func (r *repository) replace(name, old, replacement string) {
	text := r.read(name)
	if !strings.Contains(text, old) {
		r.t.Fatalf("%s does not contain %q", name, old)
	}

	r.write(name, strings.Replace(text, old, replacement, 1))
}

func (r *repository) git(args ...string) string { return clitest.RunGit(r.t, r.dir, args...) }

func (r *repository) head() string { return r.git("rev-parse", "HEAD") }

func (r *repository) isDirty() bool { return r.git("status", "--porcelain") != "" }

// publish makes the folder a clone of a new remote.
func (r *repository) publish(remote string) {
	r.write(".gitignore", "/*\n!/nodes\n!/patches\n!/secrets\n")
	clitest.CommitFolder(r.t, r.dir)
	clitest.RunGit(r.t, remote, "init", "-q", "--bare", "-b", "main")

	r.git("remote", "add", "origin", remote)
	r.git("push", "-q", "-u", "origin", "main")
}

// writeInventory lays out clusters whose configs are rendered from secrets and patches, and returns those configs.
func (r *repository) writeInventory(f *fleet.Fleet) (map[string][]byte, error) {
	r.gateway = f.Gateway(0).Addr()

	for _, m := range f.Machines() {
		if m.Role == fleet.RoleControlPlane && !clitest.Exists(r.path("secrets/"+m.Cluster+".yaml")) {
			r.writeCluster(f, m.Cluster)
		}

		r.writeNode(m, m.Role)
	}

	configs := map[string][]byte{}
	for _, n := range r.loadNodes() {
		config, _, err := machineconfig.Source{Inventory: r.path("nodes")}.Render(n)
		if err != nil {
			return nil, err
		}

		configs[n.Name] = config.Data()
	}

	return configs, nil
}

func (r *repository) writeCluster(f *fleet.Fleet, cluster string) {
	bundle, err := secrets.NewBundle(secrets.NewClock(), talosconfig.TalosVersion1_13, secrets.WithECDSAServiceAccountKey())
	if err != nil {
		r.t.Fatal(err)
	}

	text, err := yaml.Marshal(bundle)
	if err != nil {
		r.t.Fatal(err)
	}

	r.write("secrets/"+cluster+".yaml", string(text))
	r.write("patches/"+cluster+".yaml", formatPatch(0))

	var diskPatch string
	if r.mountsDisk {
		r.write("patches/disks.yaml", "machine:\n  disks:\n    - device: "+volumeDisk+"\n      partitions:\n        - mountpoint: /var/mnt/data\n")
		diskPatch = ", ../../patches/disks.yaml"
	}

	r.write("nodes/"+cluster+"/_defaults.yaml", fmt.Sprintf(`talosVersion: %s
versionContract: v1.13
kubernetesVersion: v1.35.0
clusterEndpoint: https://%s
secretsBundle: ../../secrets/%[3]s.yaml
configPatches: [../../patches/%[3]s.yaml%[5]s]
installDisk: /dev/vda
interface: eth0
netmask: 16
gateway: %[4]s
`, firstVersion, f.Endpoint(cluster), cluster, r.gateway, diskPatch))
}

const hostnamePatch = `{apiVersion: v1alpha1, kind: HostnameConfig, auto: "off", hostname: %s}
`

const networkPatch = hostnamePatch + `---
{apiVersion: v1alpha1, kind: LinkConfig, name: eth0, addresses: [{address: %s/16}], routes: [{gateway: %s}]}
`

// writeNode writes what `inventory discover --complete --install` would.
func (r *repository) writeNode(m *fleet.Machine, role string) {
	text := fmt.Sprintf(`serial: %s
boardSerial: %s
uuid: %s
ip: %s
install: true
bmc:
  address: %s
  fingerprint: %s
labels:
  role: %s
`, m.Hardware.Serial, m.Hardware.BoardSerial, m.Hardware.UUID, m.IP, m.BMC().URL(), m.BMCFingerprint(), role)

	if r.pinsDisks {
		text += "installDisk: " + m.Device(systemDisk).Symlinks[0] + "\n"
	}

	if m.Name == r.leased {
		r.write("patches/"+m.Name+".yaml", fmt.Sprintf(hostnamePatch, m.Name))
		text += "networkFrom: patches\nextraConfigPatches: [../../patches/" + m.Name + ".yaml]\n"
	}

	if r.ownsNetwork {
		r.write("patches/"+m.Name+".yaml", fmt.Sprintf(networkPatch, m.Name, m.IP, r.gateway))
		text += fmt.Sprintf("networkFrom: patches\nconfigPatches: [../../patches/%s.yaml, ../../patches/%s.yaml]\n", m.Cluster, m.Name)
	}

	r.write("nodes/"+m.Cluster+"/"+m.Name+".yaml", text)
}

func (r *repository) loadNodes() []inventory.Node {
	tree, findings, err := inventory.Load(r.path("nodes"))
	if err != nil || findings.HasErrors() {
		r.t.Fatalf("the inventory is invalid: %v %+v", err, findings)
	}

	return tree.Nodes
}

// findNodeFile returns "" for a node without one.
func (r *repository) findNodeFile(name string) string {
	for _, cluster := range []string{"prod", otherCluster} {
		if r.hasNode(cluster, name) {
			return "nodes/" + cluster + "/" + name + ".yaml"
		}
	}

	return ""
}

func (r *repository) hasNode(cluster, name string) bool {
	return clitest.Exists(r.path("nodes/" + cluster + "/" + name + ".yaml"))
}

func (r *repository) readVersion() string {
	line, _, _ := strings.Cut(r.read(prodDefaults), "\n")

	return strings.TrimPrefix(line, "talosVersion: ")
}

func (r *repository) setVersion(version string) { r.replace(prodDefaults, r.readVersion(), version) }

func (r *repository) hasBadVersion() bool {
	return slices.Contains([]string{missingVersion, unbootableVersion}, r.readVersion())
}

func (r *repository) changePatch() {
	r.patches++
	r.write(prodPatch, formatPatch(r.patches))
}

func formatPatch(revision int) string {
	return fmt.Sprintf("machine:\n  nodeLabels:\n    example.com/patch: patch-%d\n", revision)
}
