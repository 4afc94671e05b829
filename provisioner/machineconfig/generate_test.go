package machineconfig_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	"github.com/siderolabs/talos/pkg/machinery/compatibility"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/config/validation"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// metal is the mode in which Talos validates a config for a machine that is installed on a disk.
type metal struct{}

func (metal) String() string        { return "metal" }
func (metal) RequiresInstall() bool { return true }
func (metal) InContainer() bool     { return false }

var _ validation.RuntimeMode = metal{}

var talosVersions = []string{"v1.9.5", "v1.10.9", "v1.11.6", "v1.12.11", "v1.13.9", "v1.14.1"}

// The generated config for each version of Talos must load, must be supported by this version, and
// must not cause findings of our own checks.
func TestGeneratedConfigsSuitTheirVersionOfTalos(t *testing.T) {
	t.Parallel()
	for _, version := range talosVersions {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			files := generated(t, machineconfig.Cluster{TalosVersion: version})
			defaults := "talosVersion: " + version + "\nschematicID: " + configtest.Vanilla + "\nmachineConfig: ../configs/{{ .labels.role }}.yaml\n" +
				"configPatches: [../configs/node.yaml.tmpl]\ntalosconfig: ../configs/talosconfig\nnetmask: 255.255.255.0\ngateway: 10.20.0.1\ninterface: eth0\ndns0: 1.1.1.1\nntp: 10.20.0.1\n"
			tree := map[string]string{
				"nodes/_defaults.yaml":         defaults,
				"nodes/k8s-prod/node-01.yaml":  "ip: 10.20.0.11\nlabels: {role: controlplane}\n",
				"nodes/k8s-prod/worker-1.yaml": "ip: 10.20.0.12\nvlan: 7\nlabels: {role: worker}\n",
			}
			for name, text := range files {
				tree["configs/"+name] = text
			}
			s := configtest.NewSite(t, tree)
			if findings := s.Check(t); len(findings) > 0 {
				t.Errorf("findings:\n%s", findings)
			}
			for _, n := range s.Nodes(t) {
				c, _, err := s.Source.Render(n)
				if err != nil {
					t.Fatal(err)
				}
				if got, want := c.ControlPlane(), n.Name == "node-01"; got != want {
					t.Errorf("%s: control plane is %v", n.Name, got)
				}
				disk := "/dev/sda"
				if version == "v1.14.1" {
					disk = `disk.dev_path == "/dev/sda"`
				}
				want := []string{n.Name, machineconfig.InstallerImage(version, configtest.Vanilla, false), disk}
				got := []string{c.Hostname(), c.Install().Image, c.Install().Disk + c.Install().Match}
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("%s (-want +got):\n%s", n.Name, diff)
				}
				provider, err := configloader.NewFromBytes(c.Data())
				if err != nil {
					t.Fatalf("%s: %v", n.Name, err)
				}
				if _, err := provider.ValidateAsClient(metal{}, validation.WithLocal()); err != nil { // the library is of another version
					t.Errorf("%s: Talos refuses it: %v", n.Name, err)
				}
				configtest.Contains(t, string(c.Data()), n.IP+"/24", "10.20.0.1", "1.1.1.1", "https://10.20.0.10:6443", "k8s-prod")
			}
		})
	}
}

// A node rejects a config with an unsupported version of Kubernetes, but only after it has booted.
func TestKubernetesVersionsAreThoseThatTalosRuns(t *testing.T) {
	t.Parallel()
	secrets := secretsFile(t)
	for _, version := range talosVersions {
		cluster := machineconfig.Cluster{Name: "c", Endpoint: "https://k8s.example.com:6443", TalosVersion: version, Secrets: secrets}
		files, err := cluster.Generate()
		if err != nil {
			t.Fatal(err)
		}
		kube := files.KubernetesVersion
		talos, err := compatibility.ParseTalosVersion(&machineapi.VersionInfo{Tag: version})
		if err != nil {
			t.Fatal(err)
		}
		for _, candidate := range []string{kube, "1.26.9", "1.27.0", "1.28.1", "1.29.0", "1.30.0", "1.31.0", "1.32.9", "1.33.0", "1.34.0", "1.35.0", "1.36.0", "1.37.0"} {
			parsed, err := compatibility.ParseKubernetesVersion(candidate)
			if err != nil {
				t.Fatal(err)
			}
			wanted := parsed.SupportedWith(talos) == nil
			cluster.KubernetesVersion = candidate
			_, err = cluster.Generate()
			if got := err == nil; got != wanted {
				t.Errorf("Talos %s with Kubernetes %s: accepted is %v, Talos says %v (%v)", version, candidate, got, wanted, err)
			}
			if candidate == kube && !wanted {
				t.Errorf("the default for Talos %s, %s, is not supported by it", version, kube)
			}
		}
	}
}

func TestClustersThatCannotBeAreRefused(t *testing.T) {
	t.Parallel()
	good := machineconfig.Cluster{Name: "c", Endpoint: "https://10.0.0.1:6443", TalosVersion: "v1.13.9"}
	for name, tc := range map[string]struct {
		change func(*machineconfig.Cluster)
		want   string
	}{
		"name":             {func(c *machineconfig.Cluster) { c.Name = "K8s Prod" }, "cluster name"},
		"http":             {func(c *machineconfig.Cluster) { c.Endpoint = "http://10.0.0.1:6443" }, "like https://10.20.0.10:6443"},
		"no scheme":        {func(c *machineconfig.Cluster) { c.Endpoint = "10.0.0.1:6443" }, "like https://10.20.0.10:6443"},
		"password":         {func(c *machineconfig.Cluster) { c.Endpoint = "https://u:hunter2@10.0.0.1" }, "like https://10.20.0.10:6443"},
		"loopback":         {func(c *machineconfig.Cluster) { c.Endpoint = "https://127.0.0.1:6443" }, "loopback"},
		"talos":            {func(c *machineconfig.Cluster) { c.TalosVersion = "v1.8.0" }, "from v1.9 to v1.16"},
		"no talos":         {func(c *machineconfig.Cluster) { c.TalosVersion = "" }, "from v1.9 to v1.16"},
		"kubernetes":       {func(c *machineconfig.Cluster) { c.KubernetesVersion = "1.37.0" }, "Kubernetes 1.31 to 1.36"},
		"kubernetes word":  {func(c *machineconfig.Cluster) { c.KubernetesVersion = "latest" }, "like 1.36.3"},
		"disk":             {func(c *machineconfig.Cluster) { c.InstallDisk = "sda" }, "like /dev/sda"},
		"no secrets there": {func(c *machineconfig.Cluster) { c.Secrets = "/does/not/exist" }, "no such file"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := good
			tc.change(&c)
			_, err := c.Generate()
			if err == nil {
				t.Fatal("accepted")
			}
			configtest.Contains(t, err.Error(), tc.want)
			if strings.Contains(err.Error(), "hunter2") {
				t.Errorf("the error repeats a password: %v", err)
			}
		})
	}
}

// Talos leaves the addresses of pods and services out of its certificates.
func TestNoMachineIsInTheSubnetsOfItsCluster(t *testing.T) {
	t.Parallel()
	c := machineconfig.Cluster{Name: "c", Endpoint: "https://10.0.0.1:6443", TalosVersion: "v1.13.9", Nodes: []string{"10.0.0.1", "10.98.0.11"}}
	if _, err := c.Generate(); err == nil || !strings.Contains(err.Error(), "10.98.0.11 is in the cluster's service subnet 10.96.0.0/12") {
		t.Errorf("a node in the services: %v", err)
	}
	c.Nodes, c.Endpoint = nil, "https://10.244.7.1:6443"
	if _, err := c.Generate(); err == nil || !strings.Contains(err.Error(), "10.244.7.1 is in the cluster's pod subnet 10.244.0.0/16") {
		t.Errorf("an endpoint in the pods: %v", err)
	}
	c.PodSubnet = "172.20.0.1/16"
	if _, err := c.Generate(); err == nil || !strings.Contains(err.Error(), `"172.20.0.1/16"`) {
		t.Errorf("an address for a subnet: %v", err)
	}
	files := generated(t, machineconfig.Cluster{TalosVersion: "v1.13.9", Nodes: []string{"10.98.0.11"}, PodSubnet: "172.20.0.0/16", ServiceSubnet: "172.30.0.0/16"})
	for _, name := range []string{machineconfig.ControlPlaneFile, machineconfig.WorkerFile} {
		configtest.Contains(t, files[name], "- 172.20.0.0/16", "- 172.30.0.0/16")
	}
}

// Clusters whose nodes cannot become Ready without a network plug-in must be recognised.
func TestAConfigTellsWhetherItBringsANetworkPlugin(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		config string
		want   bool
	}{
		"as generated":       {configtest.Small, true},
		"flannel":            {strings.Replace(configtest.Small, "cluster: {", "cluster: {network: {cni: {name: flannel}}, ", 1), true},
		"none":               {strings.Replace(configtest.Small, "cluster: {", "cluster: {network: {cni: {name: none}}, ", 1), false},
		"none and manifests": {strings.Replace(configtest.Small, "cluster: {", "cluster: {inlineManifests: [{name: cilium, contents: 'a: b'}], network: {cni: {name: none}}, ", 1), true},
		"1.14, flannel":      {configtest.Small + "---\nkind: KubeNetworkConfig\n---\nkind: KubeFlannelCNIConfig\n", true},
		"1.14, none":         {configtest.Small + "---\nkind: KubeNetworkConfig\n", false},
	} {
		c, err := machineconfig.Parse([]byte(tc.config))
		if err != nil || c.BringsNetwork() != tc.want {
			t.Errorf("%s: %v, error %v", name, c.BringsNetwork(), err)
		}
	}
}

func TestTalosconfigLeadsToTheNodes(t *testing.T) {
	t.Parallel()
	files := generated(t, machineconfig.Cluster{TalosVersion: "v1.13.9", Endpoints: []string{"10.0.0.1"}, Nodes: []string{"10.0.0.1", "10.0.0.2"}})
	c, err := clientconfig.FromString(files[machineconfig.TalosconfigFile])
	if err != nil {
		t.Fatal(err)
	}
	context := c.Contexts[c.Context]
	if c.Context != "k8s-prod" || !slices.Equal(context.Endpoints, []string{"10.0.0.1"}) || !slices.Equal(context.Nodes, []string{"10.0.0.1", "10.0.0.2"}) {
		t.Errorf("context %s: endpoints %v, nodes %v", c.Context, context.Endpoints, context.Nodes)
	}
}

// The same secrets must create the same cluster again.
func TestSecretsAreUsedAgain(t *testing.T) {
	t.Parallel()
	file := secretsFile(t)
	first := generated(t, machineconfig.Cluster{TalosVersion: "v1.12.11", Secrets: file})
	bundle, err := secrets.LoadBundle(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := bundle.Validate(config.TalosVersion1_12); err != nil {
		t.Fatalf("talosctl would not take secrets.yaml: %v", err)
	}
	second := generated(t, machineconfig.Cluster{TalosVersion: "v1.12.11", Secrets: file})
	if _, again := second[machineconfig.SecretsFile]; again {
		t.Error("the secrets were written again")
	}
	for _, name := range []string{machineconfig.ControlPlaneFile, machineconfig.WorkerFile} {
		if first[name] != second[name] {
			t.Errorf("%s differs although it was made from the same secrets", name)
		}
	}
}

func TestWhatAreNoSecretsIsToldWithoutRepeatingIt(t *testing.T) {
	t.Parallel()
	whole, err := configtest.Bundle()
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct{ text, want string }{
		"not YAML":   {"hunter2: [", "complete secrets bundle"},
		"half":       {whole[:len(whole)/2], "complete secrets bundle"},
		"other type": {"certs: hunter2\n", "complete secrets bundle"},
		"empty":      {"", "complete secrets bundle"},
		"sops":       {"cluster:\n  id: ENC[hunter2]\nsops:\n  version: 3.9.0\n", "encrypted with sops"},
		"age":        {"age-encryption.org/v1\n-> X25519 hunter2\n", "encrypted with age"},
		"git-crypt":  {"\x00GITCRYPT\x00hunter2", "encrypted with git-crypt; "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "secrets.yaml")
			configtest.Write(t, file, tc.text)
			_, err := machineconfig.Cluster{Name: "c", Endpoint: "https://10.0.0.1:6443", TalosVersion: "v1.13.9", Secrets: file}.Generate()
			if err == nil {
				t.Fatal("accepted")
			}
			configtest.Contains(t, err.Error(), tc.want, file)
			if strings.Contains(err.Error(), "hunter2") {
				t.Errorf("the error repeats a secret: %v", err)
			}
		})
	}
}

func TestFilesAreForTheirOwnerAloneAndOverwriteNothing(t *testing.T) {
	t.Parallel()
	files, err := machineconfig.Cluster{Name: "c", Endpoint: "https://10.0.0.1:6443", TalosVersion: "v1.13.9"}.Generate()
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "a", "b")
	if err := files.Write(dir); err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		names = append(names, e.Name())
		info, err := e.Info()
		if err != nil {
			t.Fatal(err)
		}
		if info.Mode() != 0o600 {
			t.Errorf("%s has mode %v", e.Name(), info.Mode())
		}
	}
	if diff := cmp.Diff([]string{"controlplane.yaml", "node.yaml.tmpl", "secrets.yaml", "talosconfig", "worker.yaml"}, names); diff != "" {
		t.Errorf("files (-want +got):\n%s", diff)
	}
	before, err := os.ReadFile(filepath.Join(dir, "secrets.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	err = files.Write(dir)
	if err == nil {
		t.Fatal("files were overwritten")
	}
	configtest.Contains(t, err.Error(), "nothing was written", "exists")
	after, err := os.ReadFile(filepath.Join(dir, "secrets.yaml"))
	if err != nil || string(before) != string(after) {
		t.Errorf("secrets.yaml changed (error %v)", err)
	}
}

// If one file exists already, the folder must stay unchanged.
func TestFilesAreWrittenAllOrNone(t *testing.T) {
	t.Parallel()
	files, err := machineconfig.Cluster{Name: "c", Endpoint: "https://10.0.0.1:6443", TalosVersion: "v1.13.9", Secrets: secretsFile(t)}.Generate()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.Symlink("/nowhere", filepath.Join(dir, "worker.yaml")); err != nil {
		t.Fatal(err)
	}
	if err := files.Write(dir); err == nil {
		t.Fatal("written")
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 1 {
		t.Errorf("left behind: %v (error %v)", entries, err)
	}
}

// A node without MACs has a valid config before its boot, and the card that boots gets its address.
func TestTheNodePatchWorksWithoutMACsWithIPv6AndWithDHCP(t *testing.T) {
	t.Parallel()
	patch := generated(t, machineconfig.Cluster{TalosVersion: "v1.13.9"})[machineconfig.NodePatchFile]
	files := func(node string) map[string]string {
		return map[string]string{
			"nodes/k8s/n1.yaml": "machineConfig: ../../c.yaml\nconfigPatches: [../../node.yaml.tmpl]\n" + node,
			"c.yaml":            configtest.Small, "node.yaml.tmpl": patch,
		}
	}
	booted, err := configtest.NewSite(t, files("ip: 10.0.0.2/24\n")).Render(t).BootedFrom(secondCard)
	if err != nil {
		t.Fatal(err)
	}
	configtest.Contains(t, string(booted.Data()), "permanentAddr: "+secondCard)
	mac := configtest.NewSite(t, files("ip: fd00::2\nnetmask: 64\ngateway: fd00::1\nmac: 0c:c4:7a:00:00:01\ndns0: '2606:4700:4700::1111'\nntp: fd00::1\n")).Render(t)
	configtest.Contains(t, string(mac.Data()), "permanentAddr: 0c:c4:7a:00:00:01", "fd00::2/64", "::/0")
	dhcp := string(configtest.NewSite(t, files("")).Render(t).Data())
	if strings.Contains(dhcp, "interfaces:") || !strings.Contains(dhcp, "hostname: n1") {
		t.Errorf("a node that asks DHCP gets %s", dhcp)
	}
}
