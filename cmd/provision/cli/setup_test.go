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

// The program reads the files that init writes without a complaint. This does not depend on whether
// a person or the flags gave the answers.
func TestInitWritesFilesThatTheProgramTakes(t *testing.T) {
	t.Parallel()
	given := []string{"--interface", "lo", "--range", "127.80.0.100-127.80.0.199", "--gateway", "127.0.0.9", "--dns", "192.0.2.1,192.0.2.2", "--bmc", "127.80.128.0/28", "--bmc-username", "op: 1"}
	for name, tt := range map[string]struct {
		typed string // "" if there is no person
		args  []string
		next  string
	}{
		"by flags":    {"", given, "--cluster k8s-prod --bmc 127.80.128.0/28 --install --write"},
		"by a person": {"nothing\nlo\n\n127.80.0.100-127.80.0.199\n127.0.0.9\n127.0.0.53\n192.0.2.1, 192.0.2.2\nharbour\n127.80.128.0/28\nop: 1\ns3cret: word\nno\n", nil, "--cluster harbour --bmc 127.80.128.0/28 --install --write"},
		"a proxy":     {"", append([]string{"--other-dhcp", "yes"}, given[:8]...), "--cluster k8s-prod --bmc FIRST-BMC,SECOND-BMC --install --write"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			file := filepath.Join(dir, "provision.yaml")
			args := append([]string{"init", "--no-doctor", "--sops=false", "--config", file}, tt.args...)
			r := provisionAt(t, strings.NewReader(tt.typed), tt.typed != "", args...)
			r.says(t, session.ExitDone, "wrote "+file, "Next: provision inventory discover "+tt.next)
			if strings.Contains(r.out+r.err, "s3cret") {
				t.Errorf("the output contains the password (I9):\n%s%s", r.out, r.err)
			}
			a := &session.App{Flags: session.Flags{Config: file}}
			c, err := a.LoadConfig()
			if err != nil {
				t.Fatal(err)
			}
			if c.Network.Interface != "lo" || (c.DHCP.Mode == settings.ModeProxy) != (name == "a proxy") || c.Inventory != filepath.Join(dir, "nodes") {
				t.Errorf("the configuration is %+v", c)
			}
			cluster := strings.Fields(tt.next)[1]
			clitest.WriteFile(t, filepath.Join(dir, "nodes", cluster, "node-01.yaml"), "install: true\nserial: S1\nbmc: {address: 127.80.128.1}\n")
			tree, findings, err := inventory.Load(c.Inventory)
			if err != nil || len(findings) > 0 {
				t.Fatalf("%v, findings %v", err, findings)
			}
			n := tree.Nodes[0]
			if diff := cmp.Diff([]string{"255.0.0.0", "127.0.0.9", "192.0.2.1", "192.0.2.2"}, []string{n.Netmask, n.Gateway, n.DNS0, n.DNS1}); diff != "" {
				t.Errorf("the network of a node (-want +got):\n%s", diff)
			}
			if name != "a proxy" && len(c.DHCP.Subnets[0].DNS) != 2 {
				t.Errorf("DHCP names the DNS servers %v", c.DHCP.Subnets[0].DNS)
			}
			if ignored := clitest.ReadFile(t, filepath.Join(dir, ".gitignore")); strings.Contains(ignored, "/bmc-password\n") != (tt.typed != "") {
				t.Errorf("git ignores %q", ignored)
			}
			want := inventory.BMC{Address: "127.80.128.1", Username: "op: 1", PasswordEnv: "BMC_PASSWORD"}
			if name == "a proxy" {
				want.Username = "provisioner"
			}
			if tt.typed != "" {
				want.PasswordEnv, want.PasswordFile = "", filepath.Join(dir, "bmc-password")
				info, err := os.Stat(want.PasswordFile)
				if err != nil || info.Mode().Perm() != 0o600 || clitest.ReadFile(t, want.PasswordFile) != "s3cret: word\n" {
					t.Errorf("the password's file: %v, %v", info, err)
				}
			}
			if diff := cmp.Diff(want, tree.Nodes[0].BMC); diff != "" {
				t.Errorf("the account of the BMCs (-want +got):\n%s", diff)
			}
			before := clitest.ReadFile(t, file)
			provisionAt(t, strings.NewReader(tt.typed), tt.typed != "", args...).says(t, session.ExitRefused, file)
			if clitest.ReadFile(t, file) != before {
				t.Error("the second run changed the file")
			}
		})
	}
}

func TestInitMakesNoFolderForItsConfiguration(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "mistyped")
	provision(t, "init", "--no-doctor", "--interface", "lo", "--config", filepath.Join(dir, "provision.yaml")).says(t, session.ExitUsage, dir, "does not exist")
	if session.Exists(dir) {
		t.Error("the folder was made")
	}
}

func TestInitSaysWhichAnswerCannotBe(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		args []string
		says string
	}{
		"no such port":      {[]string{"--interface", "eno7"}, `--interface: "eno7"`},
		"range elsewhere":   {[]string{"--interface", "lo", "--range", "10.0.0.1-10.0.0.9"}, "--range: 10.0.0.1-10.0.0.9 is not an address range in 127.0.0.0/8"},
		"half a range":      {[]string{"--interface", "lo", "--range", "127.0.0.100-120"}, "--range: "},
		"gateway elsewhere": {[]string{"--interface", "lo", "--range", "127.0.0.5-127.0.0.9", "--gateway", "10.0.0.1"}, "--gateway: "},
		"neither":           {[]string{"--interface", "lo", "--other-dhcp", "perhaps"}, `"perhaps" is neither yes nor no`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "provision.yaml")
			provision(t, append([]string{"init", "--no-doctor", "--config", file}, tt.args...)...).says(t, session.ExitUsage, tt.says)
			if _, err := os.Stat(file); err == nil {
				t.Error("a file was written")
			}
		})
	}
}
