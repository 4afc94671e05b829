package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/gendata"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/inventory"
)

// One commit must not upgrade staging and production together.
func TestEachClusterOfANewInventoryHasItsOwnTalosVersion(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()
	nodes := filepath.Join(dir, "nodes")
	run := func(args ...string) {
		t.Helper()
		provision(t, append(args, "--config", filepath.Join(dir, "provision.yaml"))...).says(t, session.ExitDone)
	}
	addNode := func(cluster, text string) {
		t.Helper()
		if err := os.MkdirAll(filepath.Join(nodes, cluster), 0o755); err != nil {
			t.Fatal(err)
		}
		clitest.WriteFile(t, filepath.Join(nodes, cluster, cluster+"-1.yaml"), "install: true\n"+text)
	}

	run("init", "--no-doctor", "--sops=false", "--interface", "lo", "--other-dhcp", "yes", "--cluster", "first")
	addNode("first", "serial: QK7001\n")

	table := filepath.Join(dir, "racks.csv")
	clitest.WriteFile(t, table, "Hostname,Service Tag\nsilo-1,QK7002\n")
	run("inventory", "import", table, "--cluster", "imported", "--install", "--write")

	addNode("typed", "mac: 0c:c4:7a:00:00:01\n")
	run("cluster", "init", "typed", "--control-planes", "typed-1", "--addresses", "10.77.0.11-10.77.0.20/24", "--gateway", "10.77.0.1",
		"--install-disk", "/dev/sda", "--sops=false", "--state", filepath.Join(dir, "state"))

	tree, findings, err := inventory.Load(nodes)
	if err != nil || findings.HasErrors() || len(tree.Nodes) != 3 {
		t.Fatalf("error %v, findings:\n%s", err, findings)
	}

	for _, n := range tree.Nodes {
		if from := n.Origin("talosVersion").File; n.TalosVersion != gendata.VersionTag || from != n.Cluster+"/_defaults.yaml" {
			t.Errorf("%s has Talos %q from %q", n.ID(), n.TalosVersion, from)
		}
	}
}
