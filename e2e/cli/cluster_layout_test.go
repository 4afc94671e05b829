package cli_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// bootedSite is a folder as init, discover and a first run leave it. No machine is behind it.
type bootedSite struct {
	t   *testing.T
	dir string
}

const plainAnswers = "--control-planes n-[2-4] --addresses 192.0.2.10-192.0.2.30 --vip 192.0.2.10"

func newBootedSite(t *testing.T) bootedSite {
	t.Helper()
	s := bootedSite{t, t.TempDir()}
	secrets, err := clusterSecrets()
	if err != nil {
		t.Fatal(err)
	}
	s.put("configs/prod/secrets.yaml", secrets)
	s.put("provision.yaml", fmt.Sprintf("inventory: %[1]s/nodes\nstate: %[1]s/state\nupgrade: {registry: factory.example.net}\nnetwork: {address: 192.0.2.2}\n"+
		"dhcp: {subnets: [{cidr: 192.0.2.0/24, range: 192.0.2.128-192.0.2.190}]}\n", s.dir))
	s.put("nodes/_defaults.yaml", "talosVersion: v1.14.1\nschematicID: "+vanillaSchematic+"\nnetmask: 24\ngateway: 192.0.2.1\ndns0: 192.0.2.12\n"+
		"kernelArgs: talos.platform=metal slab_nomerge pti=on\n")
	for i := 1; i <= 4; i++ {
		s.add(i)
	}
	return s
}

func (s bootedSite) path(name string) string { return filepath.Join(s.dir, name) }

func (s bootedSite) put(name, text string) {
	s.t.Helper()
	if err := os.MkdirAll(filepath.Dir(s.path(name)), 0o700); err != nil {
		s.t.Fatal(err)
	}
	writeFile(s.t, s.path(name), text)
}

func (s bootedSite) add(i int) {
	s.put(fmt.Sprintf("nodes/prod/n-%d.yaml", i), fmt.Sprintf("install: true\nserial: S100%d\nmac: 02:00:00:00:0%[1]d:02\n", i))
	s.record(i, "")
}

func (s bootedSite) record(i int, configuredBy string) {
	s.t.Helper()
	c := settings.File{State: s.path("state")}
	state, err := store.Connect(s.t.Context(), c.StateLocation(), store.Options{})
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = state.Close() }()
	hardware := &store.Hardware{Disks: []store.Disk{
		{Path: "/dev/sda", Size: 4e12, StablePath: fmt.Sprint("/dev/disk/by-id/data", i)},
		{Path: "/dev/sdb", Size: 480e9, StablePath: fmt.Sprint("/dev/disk/by-id/boot", i)},
		{Path: "/dev/sdc", Size: 32e9, Transport: "usb"},
	}}
	for card := 1; card <= 3; card++ {
		hardware.Cards = append(hardware.Cards, store.Card{Name: fmt.Sprint("eno", card), MAC: fmt.Sprintf("02:00:00:00:0%d:0%d", i, card), Carrier: card > 1})
	}
	n := store.Node{Cluster: "prod", Name: fmt.Sprint("n-", i), State: "Maintenance", Hardware: hardware, ConfiguredBy: configuredBy}
	if err := state.Record(n, store.Event{Cluster: n.Cluster, Node: n.Name, State: n.State}); err != nil {
		s.t.Fatal(err)
	}
}

func (s bootedSite) init(args string) result { return s.typeInit(args, "") }

func (s bootedSite) typeInit(args, typed string) result {
	s.t.Helper()
	return provisionAt(s.t, strings.NewReader(typed), typed != "", strings.Fields("cluster init prod --config "+s.path("provision.yaml")+" "+args)...)
}

// has checks that the inventory is valid, and has these nodes with configs for the endpoint.
func (s bootedSite) has(endpoint string, want ...string) {
	s.t.Helper()
	provision(s.t, "inventory", "validate", "--strict", "--config", s.path("provision.yaml")).says(s.t, exitDone)
	tree, _, err := inventory.Load(s.path("nodes"))
	if err != nil {
		s.t.Fatal(err)
	}
	got := make([]string, len(tree.Nodes))
	for i, n := range tree.Nodes {
		got[i] = strings.Join(strings.Fields(fmt.Sprintln(n.Labels["role"], n.IP, filepath.Base(n.InstallDisk), n.VLAN, strings.Join(n.Bond.Members, "+"))), " ")
		c, _, err := machineconfig.Source{Inventory: s.path("nodes"), Registry: "factory.example.net"}.Render(n)
		if err != nil {
			s.t.Fatal(err)
		}
		for _, part := range []string{"https://" + endpoint + ":6443", "factory.example.net/metal-installer/", n.IP + "/24", n.InstallDisk} {
			if !strings.Contains(string(c.Data()), part) {
				s.t.Errorf("the config of %s lacks %s", n.Name, part)
			}
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		s.t.Errorf("the nodes (-want +got):\n%s", diff)
	}
}

// changesNothing checks the status of a command, and that all files stay as they are.
func (s bootedSite) changesNothing(args string, status int, says string) {
	s.t.Helper()
	files := func() map[string]string {
		all := map[string]string{}
		if err := filepath.WalkDir(s.dir, func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.Type().IsRegular() {
				all[path] = textOf(s.t, path)
			}
			return err
		}); err != nil {
			s.t.Fatal(err)
		}
		return all
	}
	before := files()
	s.init(args).says(s.t, status, says)
	if !cmp.Equal(before, files()) {
		s.t.Errorf("%q has changed files", args)
	}
}

func TestClusterInitWritesTheInventoryAndCanCorrectIt(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	secrets := textOf(t, s.path("configs/prod/secrets.yaml"))
	s.init(plainAnswers).says(t, exitDone)
	s.has("192.0.2.10", "worker 192.0.2.15 boot1", "controlplane 192.0.2.11 boot2", "controlplane 192.0.2.13 boot3", "controlplane 192.0.2.14 boot4")
	s.changesNothing(plainAnswers, exitDone, "up to date")
	s.changesNothing("", exitDone, "up to date")
	s.init("--install-disk /dev/sda --control-planes n-1 --vip none").says(t, exitDone)
	s.has("192.0.2.15", "controlplane 192.0.2.15 data1", "worker 192.0.2.11 data2", "worker 192.0.2.13 data3", "worker 192.0.2.14 data4")
	if textOf(t, s.path("configs/prod/secrets.yaml")) != secrets {
		t.Error("the cluster got other keys")
	}
	for _, name := range []string{"secrets.yaml", "talosconfig"} {
		if !strings.Contains(textOf(t, s.path("configs/prod/.gitignore")), "/"+name+"\n") {
			t.Errorf("git would take %s", name)
		}
	}
}

func TestClusterInitProposesEveryAnswer(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	s.typeInit("", "\n\n\n/dev/vda\n\n").says(t, exitDone, "n-[1-4]: /dev/sdb (480 GB)", "n-1 has no disk /dev/vda")
	s.has("192.0.2.11", "controlplane 192.0.2.11 boot1", "controlplane 192.0.2.13 boot2", "controlplane 192.0.2.14 boot3", "worker 192.0.2.15 boot4")
}

func TestANewNodeGetsTheNetworkOfItsClusterAndInstalledOnesStay(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	s.init("--control-planes n-1 --addresses 198.51.100.11-198.51.100.14/24 --gateway 198.51.100.1 --bond 802.3ad --vlan 120 --mtu 9000").says(t, exitDone)
	for i := 1; i <= 4; i++ {
		s.record(i, "run-1")
	}
	s.add(5)
	s.init("--addresses 198.51.100.15-198.51.100.20").says(t, exitDone)
	want := make([]string, 5)
	for i, role := range []string{"controlplane", "worker", "worker", "worker", "worker"} {
		want[i] = fmt.Sprintf("%s 198.51.100.1%d boot%[2]d 120 eno2+eno3", role, i+1)
	}
	s.has("198.51.100.11", want...)
	s.changesNothing("--control-planes n-5", exitRefused, "n-1 is installed")
	s.changesNothing("--vip 198.51.100.10", exitRefused, "n-1 is installed")
	s.changesNothing("--pod-subnet 172.20.0.0/16", exitRefused, "subnets")
}

func TestClusterInitWritesNothingForAnAnswerThatCannotWork(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	s.changesNothing("", exitUsage, "--control-planes")
	for args, says := range map[string]string{
		"--control-planes n-9":                       "n-9",
		"--addresses 192.0.2.10-192.0.2.13":          "2 free addresses",
		"--addresses 192.0.2.100-192.0.2.200":        "DHCP",
		"--addresses 198.51.100.1-198.51.100.9":      "prefix length",
		"--addresses 198.51.100.11-198.51.100.19/24": "--gateway",
		"--vip 192.0.2.1":                            "--vip",
		"--vlan 5000":                                "5000",
		"--bond fast":                                "fast",
		"--bond-members eno2,eno9":                   "no NIC eno9",
		"--bond-members 02:00:00:00:01:02":           "n-2 has no NIC",
		"--bond-members none":                        "--bond none",
		"--vip 192.0.2.255":                          "last address",
		"--install-disk /dev/vda":                    "/dev/sda, /dev/sdb",
	} {
		s.changesNothing(plainAnswers+" "+args, exitUsage, says)
	}
}

func TestClusterInitKeepsWholeConfigsWithTheirEditsAndKeys(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	s.init("--endpoint https://192.0.2.10:6443 --secrets "+s.path("configs/prod/secrets.yaml")).says(t, exitDone)
	s.init(plainAnswers).says(t, exitDone)
	s.has("192.0.2.10", "worker 192.0.2.15 boot1", "controlplane 192.0.2.11 boot2", "controlplane 192.0.2.13 boot3", "controlplane 192.0.2.14 boot4")
	if n := s.node(0); n.MachineConfig == "" || n.SecretsBundle != "" {
		t.Errorf("the cluster has lost its whole configs: machineConfig %q, secretsBundle %q", n.MachineConfig, n.SecretsBundle)
	}
	s.changesNothing("", exitDone, "up to date")
	s.init("--secrets "+pipeOf(t, textOf(t, s.path("configs/prod/secrets.yaml")))).says(t, exitDone, "up to date")
	s.init("").says(t, exitDone, "up to date")
	s.put("configs/prod/worker.yaml", "# edited\n"+textOf(t, s.path("configs/prod/worker.yaml")))
	s.changesNothing("", exitDone, "up to date")
	s.changesNothing("--vip 192.0.2.9", exitRefused, "worker.yaml")
	// A new clone has none of the files with keys.
	for _, name := range []string{"secrets.yaml", "talosconfig", "controlplane.yaml", "worker.yaml"} {
		if err := os.Rename(s.path("configs/prod/"+name), s.path(name)); err != nil {
			t.Fatal(err)
		}
	}
	s.changesNothing("", exitRefused, "--secrets")
	s.init("--secrets "+s.path("secrets.yaml")).says(t, exitDone)
	if textOf(t, s.path("configs/prod/controlplane.yaml")) != textOf(t, s.path("controlplane.yaml")) {
		t.Error("the clone got another config from the same secrets")
	}
}

func TestASecondClusterInitRefusesWhatDoesNotFitTheFirst(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	s.init(plainAnswers+" --install-disk /dev/sda --bond-members eno1 --bond-members eno2").says(t, exitDone, "bond of eno1 eno2")
	for args, says := range map[string]string{
		"--addresses 198.51.100.11-198.51.100.19/24 --gateway 198.51.100.1": "192.0.2.10 is not in the network 198.51.100.0/24",
		"--vip 198.51.100.10": "198.51.100.10 is not in the network 192.0.2.0/24",
		"--vip=":              "empty",
		"--bond=":             "empty",
		"--install-disk=":     "empty",
	} {
		s.changesNothing(args, exitUsage, says)
	}
	s.init("--gateway none").says(t, exitDone, "no route")
}

func TestClusterInitLeavesAValidInventoryWithPrefixesSparesAndAnotherVersion(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	s.put("nodes/prod/n-1.yaml", "install: true\nserial: S1001\nip: 192.0.2.5/28\n")
	s.put("nodes/prod/n-4.yaml", "serial: S1004\n")
	s.changesNothing(plainAnswers, exitUsage, "n-4 cannot be a control plane")
	s.init("--control-planes n-1 --addresses 192.0.2.20-192.0.2.30/26 --talos-version v1.13.9").says(t, exitDone)
	s.changesNothing("", exitDone, "up to date")
	provision(t, "inventory", "validate", "--strict", "--config", s.path("provision.yaml")).says(t, exitDone)
	tree, _, err := inventory.Load(s.path("nodes"))
	if err != nil {
		t.Fatal(err)
	}
	got := make([]string, len(tree.Nodes))
	for i, n := range tree.Nodes {
		w, _ := n.Network()
		got[i] = fmt.Sprintf("%s %s %t", w.Address, n.TalosVersion, n.GeneratesConfig())
	}
	want := []string{"192.0.2.20/26 v1.13.9 true", "192.0.2.21/26 v1.13.9 true", "192.0.2.22/26 v1.13.9 true", "invalid Prefix v1.13.9 true"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the nodes (-want +got):\n%s", diff)
	}
}
