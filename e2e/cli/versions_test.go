package cli_test

import (
	"bytes"
	"cmp"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// newRenderedSite returns a cluster that runs the configs which its inventory generates, with the patch p.yaml.
func newRenderedSite(t *testing.T, config fleet.Config, kubernetes, patch string) upgradeSite {
	t.Helper()
	version := cmp.Or(config.TalosVersion, before)
	config.Installed, config.TalosVersion = true, version
	config.Supply = func(f *fleet.Fleet) (map[string][]byte, error) {
		dir, endpoint := folderOf(f), "https://"+f.Machines()[0].IP.String()+":6443"
		if config.Kubernetes {
			endpoint = "https://" + f.Endpoint("prod").String()
		}
		err := writeClusterFiles(t, machineconfig.Cluster{Name: "prod", Endpoint: endpoint, TalosVersion: version}, filepath.Join(dir, "generated"))
		if err != nil {
			return nil, err
		}
		put(t, f, "p.yaml", patch)
		put(t, f, "nodes/prod/_defaults.yaml", "netmask: 16\ninterface: eth0\ninstallDisk: /dev/vda\nsecretsBundle: ../../generated/secrets.yaml\nconfigPatches: [../../p.yaml]\n"+
			"gateway: "+f.Gateway(0).Addr().String()+"\nupgrade: {singleNode: true}\nclusterEndpoint: "+endpoint+"\ntalosVersion: "+version+"\nversionContract: "+version[:len("v1.13")]+"\nkubernetesVersion: "+kubernetes+"\n")
		source, configs := machineconfig.Source{Inventory: filepath.Join(dir, "nodes")}, map[string][]byte{}
		tree, _, err := inventory.Load(source.Inventory)
		if err != nil {
			return nil, err
		}
		for _, n := range tree.Nodes {
			c, _, err := source.Render(n)
			if configs[n.Name] = c.Data(); err != nil {
				return nil, err
			}
		}
		return configs, nil
	}
	s := upgradeSite{t, startFleet(t, config)}
	edit(t, s.Fleet, "provision.yaml", "talos:\n", fastUpgrade+"talos:\n")
	if err := s.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

// Talos 1.13 supports Kubernetes 1.31, and the library's own version does not.
func TestI12AVersionThatDoesNotFitTheClusterReachesNoNode(t *testing.T) {
	t.Parallel()
	s := newRenderedSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 1}}}, "v1.31.5", "# none\n")
	version := func(from, to string) {
		edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "kubernetesVersion: "+from, "kubernetesVersion: "+to)
	}
	reinstall := func(node string, args ...string) result {
		return s.provision(append([]string{"install", "--node", node, "--reinstall", node, "--no-drain"}, args...)...)
	}
	put(t, s.Fleet, "p.yaml", "machine: {sysctls: {vm.a: b}}")
	s.apply("--node", "node-04").says(t, exitDone, "1 changed")

	// The images of the control planes count, whatever version the API reports.
	s.command("--to", after, "--no-drain", "--running-kubernetes", "v1.32.0", "--dry-run").says(t, exitRefused, "(kubernetes-unsupported)", "kube-apiserver 1.31.5")

	version("v1.31.5", "v1.33.0")
	for _, node := range []string{"node-03", "node-04"} {
		reinstall(node, "--yes").says(t, exitRefused, "newer than API server 1.31.5", "kubernetesVersion", "to v1.31.5")
	}
	version("v1.33.0", "v1.32.0")
	reinstall("node-04", "--dry-run").says(t, exitDone, "kubelet 1.32.0: it is newer than API server 1.31.5")
	version("v1.32.0", "v1.31.5")

	etcd := func(tag string) {
		put(t, s.Fleet, "p.yaml.tmpl", `{{ if eq .labels.role "controlplane" }}cluster: {etcd: {image: 'registry.k8s.io/etcd:`+tag+`'}}{{ else }}{}{{ end }}`)
	}
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "p.yaml]", "p.yaml.tmpl]")
	for tag, code := range map[string]string{"v3.7.1": "etcd-image", "v3.5.21": "etcd-downgrade"} {
		etcd(tag)
		s.apply().says(t, exitRefused, "refused ("+code+")", "an etcd 3.6")
		reinstall("node-03", "--yes").says(t, exitRefused, "would start etcd "+tag[1:4])
	}
	etcd("v3.6.5")
	s.apply("--dry-run").says(t, exitDone)
	if sent := s.sentTo("registry.k8s.io/etcd"); sent != nil || s.harmed() != nil {
		t.Fatalf("%q got a pinned etcd, and %q were harmed", sent, s.harmed())
	}

	put(t, s.Fleet, "p.yaml.tmpl", "cluster: {apiServer: {image: 'registry.k8s.io/kube-apiserver:v1.33.0'}}")
	reinstall("node-03", "--yes").says(t, exitDone)
	if got := s.kubernetes()["node-03"]; got != "v1.31.5 v1.31.5 v1.31.5 v1.31.5" {
		t.Errorf("the reinstalled control plane runs %s", got)
	}

	// I14: a comparison that was not possible is not one that has passed.
	const notCompared = "were not compared with the cluster's"
	if r := reinstall("node-04", "--dry-run"); strings.Contains(r.out+r.err, notCompared) {
		t.Errorf("the control planes answer:\n%s%s", r.out, r.err)
	}
	for _, m := range s.Machines() { // a worker that still runs is held without its control planes
		if err := m.PowerOff(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	reinstall("node-04", "--wipe-volumes", "EPHEMERAL", "--dry-run").says(t, exitDone, notCompared)
}

// newRaisedSite returns a control plane whose inventory has raised talosVersion and versionContract. The same commit drops
// a key that only the installer reads, so that the upgrade has a reason to wait for the config.
func newRaisedSite(t *testing.T) upgradeSite {
	t.Helper()
	config := fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}}
	s := newRenderedSite(t, config, "v1.35.0", "machine: {install: {legacyBIOSSupport: true}}")
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosVersion: "+before+"\nversionContract: v1.13", "talosVersion: "+after+"\nversionContract: v1.14")
	put(t, s.Fleet, "p.yaml", "# none\n")
	return s
}

func (s upgradeSite) hasDocuments() bool {
	return bytes.Contains(s.machine("node-01").StoredConfig(), []byte("kind: KubeletConfig"))
}

func TestI24ACommitThatRaisesTalosAndTheContractHasOneOrderOfCommands(t *testing.T) {
	t.Parallel()
	s := newRaisedSite(t)
	printed := func(r result, pattern string) []string {
		t.Helper()
		command := regexp.MustCompile(pattern + " `provision ([^`]+)`").FindStringSubmatch(r.out + r.err)
		if command == nil {
			t.Fatalf("it names no command after %q:\n%s%s", pattern, r.out, r.err)
		}
		return append(strings.Fields(command[1]), "--yes", "--config", s.ConfigFile())
	}
	refused := s.provision("config", "apply", "--yes")
	refused.says(t, exitRefused)
	upgraded := provision(t, printed(refused, "first run")...)
	if upgraded.says(t, exitDone); strings.Contains(upgraded.out+upgraded.err, "first run") {
		t.Errorf("the upgrade asks for the config first:\n%s%s", upgraded.out, upgraded.err)
	}
	provision(t, printed(upgraded, "afterwards run")...).says(t, exitDone)
	if s.allRun(after); !s.hasDocuments() {
		t.Error("the node does not have the new contract")
	}
}

func TestTheDaemonUpgradesTalosBeforeItRaisesTheContract(t *testing.T) {
	t.Parallel()
	s := newRaisedSite(t)
	edit(t, s.Fleet, "provision.yaml", "talos:\n", "serve: {autoUpgrade: true, autoConfigure: true}\ntalos:\n")
	d := launchDaemon(t, s.Fleet)
	d.until("both rollouts", func() bool { return s.hasDocuments() && d.isEqual(1) })
	if kinds := s.kinds(); len(kinds) != 2 || !strings.Contains(kinds[0], after) {
		t.Errorf("the rollouts were %q", kinds)
	}
}
