package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/inventory"
)

// enterReferenceInventory changes to a directory that has nothing but an inventory without BMCs.
func enterReferenceInventory(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "nodes"), os.DirFS("../../../inventory/testdata/reference/nodes")); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	t.Setenv("PROVISION_STATE", filepath.Join(dir, "state"))
	t.Setenv("PROVISION_CACHE", filepath.Join(dir, "cache"))
	t.Setenv("PROVISION_FACTORY", "http://127.0.0.1:0")
}

func readInventoryFiles(t *testing.T) map[string]string {
	t.Helper()
	texts := map[string]string{}
	err := filepath.WalkDir("nodes", func(path string, _ os.DirEntry, err error) error {
		if session.IsRegular(path) {
			texts[path] = clitest.ReadFile(t, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return texts
}

func TestInitLeavesAnExistingInventoryAsItIs(t *testing.T) {
	const discover = "provision inventory discover --cluster k8s-dev --bmc FIRST-BMC,SECOND-BMC --install --write"
	const credentials = " --username provisioner --password-env BMC_PASSWORD"
	for name, tt := range map[string]struct{ defaultsFile, added, next string }{
		"without BMCs":          {"_defaults.yaml", "", discover + credentials},
		"another suffix":        {"_defaults.yml", "", discover + credentials},
		"defaults of a cluster": {"k8s-dev/_defaults.yaml", "", discover + credentials},
		"a CA":                  {"_defaults.yaml", "bmc: {caFile: ca.pem}", discover + credentials},
		"credentials":           {"_defaults.yaml", "bmc: {username: op, passwordEnv: OWN}", discover},
		"complete":              {"_defaults.yaml", "bmc: {address: 127.80.128.1, username: op, passwordEnv: OWN, caFile: ca.pem}", "provision plan --cluster k8s-dev"},
		"no key":                {"_defaults.yaml", "bmc: {address: 127.80.128.1, username: op, passwordEnv: OWN}", "provision inventory discover --cluster k8s-dev --pin --write"},
	} {
		t.Run(name, func(t *testing.T) {
			enterReferenceInventory(t)
			defaults := filepath.Join("nodes", tt.defaultsFile)
			if err := os.Rename("nodes/_defaults.yaml", defaults); err != nil {
				t.Fatal(err)
			}
			clitest.WriteFile(t, defaults, clitest.ReadFile(t, defaults)+tt.added)
			before := readInventoryFiles(t)
			provision(t, "init", "--no-doctor", "--interface", "lo").says(t, session.ExitDone, "Next: "+tt.next+"\n")
			if diff := cmp.Diff(before, readInventoryFiles(t)); diff != "" {
				t.Errorf("the inventory (-before +after):\n%s", diff)
			}
			c, err := settings.Load(settings.DefaultFile, settings.Overrides{})
			if err != nil || len(c.DHCP.Subnets) != 1 {
				t.Errorf("the settings have the subnets %v: %v", c.DHCP.Subnets, err)
			}
		})
	}
}

func TestInitPrintsTheCredentialsThatNodesWithABMCLack(t *testing.T) {
	enterReferenceInventory(t)
	const node = "nodes/k8s-dev/node-01.yaml"
	clitest.WriteFile(t, node, clitest.ReadFile(t, node)+"bmc: {address: 127.80.128.1}\n")
	r := provision(t, "init", "--no-doctor", "--interface", "lo", "--bmc-username", "op")
	_, block, _ := strings.Cut(r.out, "nodes/_defaults.yaml:\n")
	block, _, _ = strings.Cut(block, "Next:")
	clitest.WriteFile(t, "nodes/_defaults.yaml", clitest.ReadFile(t, "nodes/_defaults.yaml")+block)
	found, _, err := inventory.Load("nodes")
	if err != nil {
		t.Fatal(err)
	}
	if b := found.Nodes[0].BMC; b.Username != "op" || b.PasswordEnv != "BMC_PASSWORD" {
		t.Errorf("the node has %+v after:\n%s", b, r.out)
	}
}

func TestTheFirstErrorWithoutSettingsNamesInit(t *testing.T) {
	enterReferenceInventory(t)
	if file := settings.Find(); file != "" {
		t.Skip("this host has settings in " + file)
	}
	const remedy = "`provision init`"
	provision(t, "--cluster", "k8s-dev", "--yes").says(t, session.ExitUsage, "`provision init --cluster k8s-dev`")
	provision(t, "serve").says(t, session.ExitUsage, remedy)
	provision(t, "doctor").says(t, session.ExitFailed, remedy)

	clitest.WriteFile(t, settings.DefaultFile, "site: main\n")
	if r := provision(t, "serve"); strings.Contains(r.err, remedy) {
		t.Errorf("init would refuse to replace the settings: %s", r.err)
	}
}
