package cli_test

import (
	"bytes"
	"os"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// amend changes what the state knows about the nodes.
func (s bootedSite) amend(change func(*store.Node)) {
	s.t.Helper()
	c := settings.File{State: s.path("state")}
	state, err := store.Connect(s.t.Context(), c.StateLocation(), store.Options{})
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = state.Close() }()
	nodes, err := state.Status("prod")
	for i := 0; err == nil && i < len(nodes); i++ {
		change(&nodes[i])
		err = state.Record(nodes[i], store.Event{Cluster: "prod", Node: nodes[i].Name, State: nodes[i].State})
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

func TestClusterInitRecordsTheNICOfAnInstalledNodeAndKeepsItsConfig(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	for _, i := range []string{"1", "2"} {
		s.put("nodes/prod/n-"+i+".yaml", "install: true\nmacs: [02:00:00:00:0"+i+":02, 02:00:00:00:0"+i+":03]\n")
	}
	s.init(plainAnswers+" --vlan 120").says(t, exitDone)
	s.put("configs/prod/node/n-2/nic.yaml.tmpl", `machine: {sysctls: {named: "{{ has "interface" }}"}}`)
	s.amend(func(n *store.Node) {
		n.ConfiguredBy, n.BootMAC, n.Hardware.Disks[1].Model = "run-1", n.Hardware.Cards[2].MAC, "Boot 480"
	})
	render := func(state string) []byte {
		t.Helper()
		out := s.path(state + ".yaml")
		provision(t, "config", "render", "--cluster", "prod", "--node", "n-1", "--out", out, "--state", s.path(state), "--config", s.path("provision.yaml")).says(t, exitDone)
		config, err := os.ReadFile(out)
		if err != nil {
			t.Fatal(err)
		}
		return config
	}
	before := render("state")
	s.init("").says(t, exitDone)
	if n := s.node(0); n.Interface != "02:00:00:00:01:03" || n.InstallDiskModel != "Boot 480" || n.Origin("addresses").File != "prod/_defaults.yaml" {
		t.Errorf("interface %q, installDiskModel %q, addresses from %s", n.Interface, n.InstallDiskModel, n.Origin("addresses"))
	}
	if !bytes.Equal(before, render("none")) {
		t.Error("a clone without a state renders another config")
	}
	if n := s.node(1); n.Interface != "" {
		t.Errorf("the NIC %s was recorded, although that changes the config of n-2", n.Interface)
	}
	s.add(5)
	s.init("").says(t, exitDone)
	if ip := s.node(4).IP; ip != "192.0.2.16" {
		t.Errorf("the recorded range gives a new node %q", ip)
	}
}

func TestAPersonIsAskedForADiskThatIsGone(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	s.init(plainAnswers).says(t, exitDone)
	s.amend(func(n *store.Node) {
		if n.Name == "n-1" {
			n.Hardware.Disks[1].StablePath = "/dev/disk/by-id/new"
		}
	})
	s.changesNothing("", exitDone, "n-1: its install disk /dev/disk/by-id/boot1 was not found")
	s.typeInit("", "\n").says(t, exitDone)
	s.has("192.0.2.10", "worker 192.0.2.15 new", "controlplane 192.0.2.11 boot2", "controlplane 192.0.2.13 boot3", "controlplane 192.0.2.14 boot4")
}

func TestCompleteSaysWhatItNeedsBeforeItAsksABMC(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	refuses := func(says string, args ...string) {
		t.Helper()
		provision(t, append([]string{"inventory", "discover", "--cluster", "prod", "--bmc", "127.0.0.1", "--config", s.path("provision.yaml")}, args...)...).says(t, exitUsage, says)
	}
	refuses("cluster init prod", "--complete")
	s.put("nodes/prod/n-1.yaml", "serial: S1001\nip: 192.0.2.5\n")
	refuses("--addresses", "--complete")
	refuses("DHCP", "--complete", "--addresses", "192.0.2.100-192.0.2.200")
	refuses("master", "--complete", "--role", "master")
	refuses("require --complete", "--role", "worker")
}
