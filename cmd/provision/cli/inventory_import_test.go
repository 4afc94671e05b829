package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/inventorycmd"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

// importing writes a configuration, an inventory of one node, and a table. It returns the paths of
// the configuration, the table and the inventory.
func importing(t *testing.T, table string) (config, file, nodes string) {
	t.Helper()
	dir := t.TempDir()
	nodes = filepath.Join(dir, "nodes")
	for name, text := range map[string]string{
		"provision.yaml":              "inventory: nodes\nstate: state\n",
		"nodes/_defaults.yaml":        "talosVersion: v1.14.1\nnetmask: 255.255.255.0\ngateway: 10.20.0.1\nbmc: {username: admin, passwordEnv: BMC_PASSWORD}\n",
		"nodes/k8s-prod/node-01.yaml": "ip: 10.20.0.11\nbmc: {address: 10.99.0.11}\n",
		"racks.csv":                   table,
	} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "provision.yaml"), filepath.Join(dir, "racks.csv"), nodes
}

// A table becomes node files that a run can use. Files that exist already are not changed.
func TestATableBecomesAnInventory(t *testing.T) {
	t.Parallel()
	config, file, nodes := importing(t, "Server;IP;iDRAC;Service Tag;Rack;Owner;BMC Password\nnode-01;10.20.0.99;10.99.0.99;X;r1;;\nNODE-02;10.20.0.12;10.99.0.12;0042;r7;me;hunter2\n")
	args := []string{"inventory", "import", file, "--config", config, "--cluster", "k8s-prod"}
	dry := provision(t, args...)
	dry.says(t, session.ExitDone, "+serial: \"0042\"", "1 node file would be written", "Owner", "BMC Password", "k8s-prod/node-01.yaml")
	if _, err := os.Stat(filepath.Join(nodes, "k8s-prod/node-02.yaml")); err == nil {
		t.Error("something was written without --write")
	}
	written := provision(t, append(args, "--write")...)
	written.says(t, session.ExitDone, "1 node file was written")
	if strings.Contains(dry.out+written.out, "hunter2") {
		t.Error("the password is shown")
	}
	got := clitest.ReadFile(t, filepath.Join(nodes, "k8s-prod/node-02.yaml"))
	want := "# From racks.csv, line 3\nip: 10.20.0.12\nserial: \"0042\"\ninstall: false # set to true to install it in the cluster's next run\nlabels:\n  rack: r7\nbmc:\n  address: 10.99.0.12\n"
	if got != want {
		t.Errorf("the file is\n%s\nwant\n%s", got, want)
	}
	if kept := clitest.ReadFile(t, filepath.Join(nodes, "k8s-prod/node-01.yaml")); !strings.Contains(kept, "10.20.0.11") {
		t.Errorf("a file that was there is now\n%s", kept)
	}
	provision(t, "inventory", "validate", "--config", config).says(t, session.ExitDone)
	provision(t, append(args, "--write")...).says(t, session.ExitDone, "2 files already")
}

// If one line of the table is wrong, the command writes nothing at all.
func TestAWrongTableWritesNothing(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ table, want string }{
		"no name":            {"name,ip\na,10.20.0.12\n,10.20.0.13\n", "line 3: the machine has no name"},
		"a name twice":       {"name,ip\na,10.20.0.12\nb,10.20.0.13\nA,10.20.0.14\n", "line 4: a is also on line 2"},
		"a wrong address":    {"name,ip\na,10.20.0.12\nb,10.20.0.300\n", `racks.csv, line 3, column "ip": error`},
		"a wrong second MAC": {"name,MAC,NIC2 MAC,NIC3 MAC\na,0cc47a000001,0cc47a000002,0cc47a\n", `racks.csv, line 2, column "NIC3 MAC": error`},
		"a BMC twice":        {"name,iLO\na,10.99.0.12\nb,10.99.0.12\n", "(line 2)"},
		"an address twice":   {"name,ip\na,10.20.0.12\nb,10.20.0.11\n", "10.20.0.11"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config, file, nodes := importing(t, tt.table)
			provision(t, "inventory", "import", file, "--config", config, "--cluster", "k8s-prod", "--write").says(t, session.ExitUsage, tt.want)
			if left, err := os.ReadDir(filepath.Join(nodes, "k8s-prod")); err != nil || len(left) != 1 {
				t.Errorf("%d files are there, error %v", len(left), err)
			}
		})
	}
	config, file, _ := importing(t, "name,ip\na,10.20.0.12\n")
	provision(t, "inventory", "import", file, "--config", config).says(t, session.ExitUsage, "--cluster NAME")
}

func TestAnExportOfNetBoxBecomesAnInventory(t *testing.T) {
	t.Parallel()
	config, file, nodes := importing(t, `Name,Status,Site,Location,Role,IP Address,OOB IP,NIC1 MAC,NIC2 MAC
silo-1.north.example.net,Active,North 1,Hall 2,Control Plane,10.20.0.21/24,10.99.0.21/24,0C:C4:7A:00:00:01,0C:C4:7A:00:00:02
silo-2.north.example.net,Planned,North 1,Hall 2,Worker,10.20.0.22/24,10.99.0.22/24,,
tor-1,Active,North 1,Hall 2,Leaf,10.20.0.2/24,10.99.0.2/24,,
`)
	args := []string{"inventory", "import", file, "--config", config, "--cluster", "k8s-prod", "--write"}
	provision(t, append(args, "--where", "Role!=Leaf")...).says(t, session.ExitUsage, "HEADING=VALUE")
	provision(t, append(args, "--where", "Status=active", "--where", "Role=Control Plane", "--where", "role=Worker", "--column", "Location=labels.room")...).
		says(t, session.ExitDone, "1 node file was written", "OOB IP as bmc.address")
	want := `# From racks.csv, line 2
ip: 10.20.0.21
mac: 0c:c4:7a:00:00:01
netmask: "24"
macs:
- 0c:c4:7a:00:00:02
install: false # set to true to install it in the cluster's next run
labels:
  role: controlplane
  room: "Hall 2"
  site: "North 1"
bmc:
  address: 10.99.0.21
`
	if got := clitest.ReadFile(t, filepath.Join(nodes, "k8s-prod/silo-1.yaml")); got != want {
		t.Errorf("the file is\n%s\nwant\n%s", got, want)
	}
}

func TestAnImportWarnsOfDoubtfulValuesByRow(t *testing.T) {
	t.Parallel()
	config, file, _ := importing(t, "Name,IP,VLAN,Role\na,10.20.0.21,n/a,Worker\nb,10.20.0.22,n/a,worker.\nc,10.20.0.1,7,master\n")
	got := provision(t, "inventory", "import", file, "--config", config, "--cluster", "k8s-prod", "-o", "json")
	got.says(t, session.ExitDone, `lines 2, 3, column "VLAN": warning: "n/a"`, `line 3, column "Role": warning: "worker."`, `line 4, column "IP": warning:`)
	var result inventorycmd.ImportResult
	if err := json.Unmarshal([]byte(got.out), &result); err != nil || len(result.Warnings) != 4 || len(result.Files) != 3 {
		t.Errorf("%v: %s", err, got.out)
	}
}
