package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

func TestInitWritesTheSchemasThatItsFilesName(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	provision(t, "init", "--no-doctor", "--sops=false", "--interface", "lo", "--other-dhcp", "yes",
		"--config", filepath.Join(dir, "provision.yaml"), "--inventory", filepath.Join(dir, "site/nodes")).says(t, session.ExitDone)
	for file, key := range map[string]string{
		"provision.yaml": `"autoUpgrade"`, "site/nodes/_defaults.yaml": `"kernelArgs"`, "site/nodes/k8s-prod/_defaults.yaml": `"talosVersion"`,
	} {
		first, _, _ := strings.Cut(clitest.ReadFile(t, filepath.Join(dir, file)), "\n")
		schema, named := strings.CutPrefix(first, "# yaml-language-server: $schema=")
		if !named || !strings.Contains(clitest.ReadFile(t, filepath.Join(dir, filepath.Dir(file), schema)), key) {
			t.Errorf("%s starts with %q, want a schema with %s", file, first, key)
		}
	}
}

func TestInitReplacesASchemaOnlyOnRequest(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	config, schema := filepath.Join(dir, "provision.yaml"), filepath.Join(dir, session.InventorySchemaFile)
	clitest.WriteFile(t, schema, "{}")
	provision(t, "init", "--no-doctor", "--sops=false", "--interface", "lo", "--other-dhcp", "yes", "--config", config).says(t, session.ExitDone)
	if clitest.ReadFile(t, schema) != "{}" {
		t.Error("init replaced the schema")
	}
	before := clitest.ReadFile(t, config)
	provision(t, "init", "--schemas", "--sops", "--config", config).says(t, session.ExitUsage, "sops")
	provision(t, "init", "--schemas", "--config", config).says(t, session.ExitDone, schema)
	if clitest.ReadFile(t, schema) != provision(t, "inventory", "schema").out || clitest.ReadFile(t, config) != before {
		t.Error("want the current schema and an unchanged provision.yaml")
	}
}
