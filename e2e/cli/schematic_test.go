package cli_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
)

const (
	noapicSchematic = "schematic: {customization: {extraKernelArgs: [noapic, nolapic]}}"
	noapicID        = "9cba8e32753f91a16c1837ab8abf356af021706ef284aef07380780177d9a06c"
)

// The factory may lack a schematic of the inventory. The program registers it when it fetches the
// first of its images.
func TestASchematicOfTheInventoryIsRegistered(t *testing.T) {
	t.Parallel()
	factory := newImageFactory(t)
	config := assetSite(t, factory.URL, "")
	nodes := filepath.Join(filepath.Dir(config), "nodes", "k8s")
	writeFile(t, filepath.Join(nodes, "node-1.yaml"), "serial: A1\nschematicID: null\n"+noapicSchematic+"\n")
	writeFile(t, filepath.Join(nodes, "node-2.yaml"), "serial: A2\nschematicID: null\n"+noapicSchematic+"\nsecureBoot: true\nmac: 0c:c4:7a:00:00:02\n")
	urls := provision(t, "assets", "list", "--config", config, "--cluster", "k8s", "--urls")
	base := factory.URL + "/image/" + noapicID + "/v1.9.5/"
	wants(t, urls, exitDone, base+"kernel-amd64\n", base+"initramfs-amd64.xz\n", base+"metal-amd64-secureboot-uki.efi\n")
	if lines := strings.Count(urls.out, "\n"); lines != 3 {
		t.Errorf("%d files, want 3:\n%s", lines, urls.out)
	}
	for range 2 {
		wants(t, provision(t, "assets", "pull", "--config", config, "--cluster", "k8s"), exitDone, noapicID, "metal-amd64-secureboot-uki.efi", "cached")
	}
	if n := factory.asked["/schematics"]; n != 1 {
		t.Errorf("the schematic was posted %d times", n)
	}
	// The inventory uses the schematic, so its files stay.
	wants(t, provision(t, "assets", "prune", "--config", config), exitDone, "files removed: 0")
}

func TestShowTellsTheIDOfASchematicAndWhereItIsFrom(t *testing.T) {
	t.Parallel()
	config := assetSite(t, "http://127.0.0.1:1", "")
	writeFile(t, filepath.Join(filepath.Dir(config), "nodes", "k8s", "node-1.yaml"), "secureBoot: true\nmac: 0c:c4:7a:00:00:02\nschematicID: null\n"+noapicSchematic+"\n")
	show := func(more ...string) result {
		return provision(t, append([]string{"inventory", "show", "--config", config, "--node", "node-1"}, more...)...)
	}
	r := show()
	wants(t, r, exitDone, "signed image)", `{"customization":{"extraKernelArgs":["noapic","nolapic"]}}`)
	for _, line := range strings.Split(r.out, "\n") {
		if strings.HasPrefix(line, "schematic") && !strings.Contains(line, "k8s/node-1.yaml:4") {
			t.Errorf("the line does not say where the schematic is from: %s", line)
		}
	}
	wants(t, r, exitDone, noapicID)
	wants(t, show("-o", "json", "--origin"), exitDone, `"schematicID": "`+noapicID+`"`, `"schematicID": {`)
	writeFile(t, filepath.Join(filepath.Dir(config), "nodes", "k8s", "node-1.yaml"), "serial: A1\n"+noapicSchematic+"\n")
	wants(t, show(), exitDone, noapicID) // it replaces the schematicID of the defaults
	writeFile(t, filepath.Join(filepath.Dir(config), "nodes", "k8s", "node-1.yaml"), "serial: A1\n"+noapicSchematic+"\nschematicID: "+plainSchematic+"\n")
	wants(t, provision(t, "inventory", "validate", "--config", config), exitUsage,
		"node-1.yaml:3:14: error: node-1 has schematicID "+plainSchematic, "(k8s/node-1.yaml:2) is "+noapicID)
}

// An upgrade fetches no boot file, so nothing else would tell the factory of a new extension.
func TestAnUpgradeRegistersASchematicThatTheFactoryLacks(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}, RegisterSchematics: true})
	edit(t, s.Fleet, "nodes/_defaults.yaml", "schematicID: "+fleet.VanillaSchematic, noapicSchematic)
	r, _ := s.run("--single-node")
	r.says(t, exitDone)
	for _, m := range s.Machines() {
		if got := m.Disk.State().Schematic; got != noapicID {
			t.Errorf("%s has the schematic %s, want %s", m.Name, got, noapicID)
		}
	}
}
