package talosnet_test

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/e2e/internal/talosnet"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// A node has its address in all three stages of an installation: with the command line alone, with
// command line and config while it pulls its installer, and with the config alone from its disk.
func TestTheProductsCommandLinesAndConfigsConnectANode(t *testing.T) {
	t.Parallel()
	const (
		untagged = "ip: 10.40.0.11/24\ngateway: 10.40.0.1\n"
		inVLAN   = "ip: 10.40.120.11/24\ngateway: 10.40.120.1\nvlan: 120\n"
	)
	for name, tt := range map[string]struct {
		node string
		port talosnet.Port
		mtu  uint32
	}{
		"the card that booted":           {node: untagged},
		"a card by its MAC":              {node: untagged + "interface: 0C:C4:7A:5E:10:24\nmtu: 9000", mtu: 9000},
		"a gateway outside of the mask":  {node: "ip: 10.40.0.11\nnetmask: 32\ngateway: 10.40.0.1"},
		"a VLAN on the card that booted": {node: inVLAN + "mtu: 9000", port: trunk, mtu: 9000},
		"a VLAN on a long name":          {node: inVLAN + "interface: enp1s0f0np0", port: trunk},
		"a bond":                         {node: untagged + "bond: {members: [enp1s0f0np0, enp1s0f1np1]}", port: lacp},
		"a VLAN on a bond of MACs":       {node: inVLAN + "mtu: 9000\nbond: {members: ['0c:c4:7a:5e:10:22', '0c:c4:7a:5e:10:24']}", port: lacp, mtu: 9000},
		"a bond in kernelArgs": {
			node: inVLAN + "interface: bond0\nkernelArgs: talos.platform=metal slab_nomerge pti=on bond=bond0:enp1s0f0np0,enp1s0f1np1:mode=802.3ad:9000",
			port: lacp, mtu: 9000,
		},
	} {
		for _, version := range []string{"v1.10.0", "v1.13.9", "v1.14.1"} {
			t.Run(name+" in "+version, func(t *testing.T) {
				t.Parallel()
				want, cmdline, config := generate(t, version, tt.node)
				var settings *talosnet.Settings
				for _, stage := range [][2]string{{cmdline, ""}, {cmdline, config}, {"", config}} {
					settings = configure(t, version, stage[0], stage[1])
					connection := site(tt.port).Connect(settings)
					if got, err := connection.Address(host), connection.Pull(); got.String() != want || err != nil {
						t.Errorf("the node answers at %s and pulls with %v, want %s:\n%s\n%s", got, err, want, stage[0], stage[1])
					}
				}
				for _, link := range settings.Links {
					if want := cmp.Or(tt.mtu, 1500); len(link.Addresses) > 0 && link.EffectiveMTU() != want {
						t.Errorf("%s has the MTU %d, want %d", link.Name, link.EffectiveMTU(), want)
					}
				}
			})
		}
	}
}

// generate returns what the product makes of a node's file after its second card has booted.
func generate(t *testing.T, version, text string) (address, cmdline, config string) {
	t.Helper()
	dir := t.TempDir()
	for name, content := range map[string]string{
		"base.yaml":      "version: v1alpha1\nmachine: {type: worker}\n",
		"node.yaml.tmpl": `{{ nodePatch "` + version + `" }}`,
		"nodes/c/n.yaml": text + "\nserial: S1\ndns0: 10.40.0.53\ntalosVersion: " + version +
			"\nmachineConfig: ../../base.yaml\nconfigPatches: [../../node.yaml.tmpl]\n",
	} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	source := machineconfig.Source{Inventory: filepath.Join(dir, "nodes")}
	tree, findings, err := inventory.Load(source.Inventory)
	if err != nil {
		t.Fatal(err, findings)
	}
	node, err := tree.Node("n")
	if err != nil {
		t.Fatal(err, findings)
	}
	node = node.BootedFrom(cards[1].MAC.String())
	cmdline, cmdlineErr := node.BootCommandLine()
	read, _, configErr := source.Read(node)
	if err := errors.Join(cmdlineErr, configErr); err != nil {
		t.Fatal(err)
	}
	return node.IP, cmdline, string(read.Data())
}
