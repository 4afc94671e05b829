package cli_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// A user who gives --node means no other node. The test gives each command nodes that do not exist.
// The command must say that, or say that it does not accept the flag.
func TestNoCommandIgnoresAFlagThatLeavesNodesOut(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	// These are the arguments that a command needs before it looks at nodes.
	needs := map[string][]string{
		"hold": {"node-01", "--reason", "x"}, "release": {"node-01"}, "console": {"node-01"}, "describe": {"node-01"}, "remove": {"node-01"}, "wipe": {"node-01", "--disk", "/dev/vdb"}, "config render": {"node-01"}, "inventory render": {"--format", "ipxe"}, "inventory show": {"node-01"},
		"inventory discover": {"--bmc", "127.0.0.1:1"}, "bmc boot http": {"http://127.0.0.1/x"}, "bmc boot media": {"http://127.0.0.1/x"}, "bmc media insert": {"http://127.0.0.1/x"},
		"cluster health": {"demo"}, "cluster kubeconfig": {"demo"}, "cluster init": {"demo"}, "upgrade": {"--to", "v1.14.0"},
		"state backup": {filepath.Join(t.TempDir(), "b")}, "state restore": {"none"}, "assets import": {"none"}, "inventory import": {"none"}, "man": {t.TempDir()},
	}
	ofCluster := []string{"", "install", "plan", "upgrade", "reboot", "hold", "release", "remove", "wipe", "assets pull", "config diff", "config apply", "config render", "config migrate"} // these need the name of a cluster
	// These commands accept a cluster that the inventory does not have. It may be new, or known
	// only to the daemon.
	anyCluster := []string{"init", "cluster adopt", "inventory discover", "inventory import", "stop", "watch"}
	for _, c := range cli.ListCommands() {
		path := c.Path
		if c.IsGroup && path != "" {
			continue
		}
		for flag, nobody := range map[string]string{"cluster": "nowhere", "node": "nobody", "selector": "role=nothing", "exclude": "nobody"} {
			if flag == "cluster" && slices.Contains(anyCluster, path) {
				continue
			}
			args := slices.Concat(strings.Fields(path), needs[path], []string{"--config", f.ConfigFile()})
			if c.TakesNode && flag == "node" { // it takes no second node
				args = slices.DeleteFunc(args, func(arg string) bool { return arg == "node-01" })
			}
			if (slices.Contains(ofCluster, path) || strings.HasPrefix(path, "bmc ")) && flag != "cluster" {
				args = append(args, "--cluster", "demo")
			}
			r := provision(t, append(args, "--"+flag, nobody)...)
			if strings.HasPrefix(path, "inventory ") && strings.Contains(r.err, "--"+flag+" has no effect") {
				continue
			}
			if told := r.out + r.err; r.status == exitDone || !strings.Contains(told, nobody) && !strings.Contains(told, "not take --"+flag) {
				t.Errorf("%q ignores --%s %s: status %d\n%s", path, flag, nobody, r.status, told)
			}
		}
	}
	untouched(t, f.Machines()...)
}

func TestEventsAreThoseOfTheChosenNodes(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 3})
	edit(t, f, "nodes/demo/node-02.yaml", "install:", "labels: {role: worker}\ninstall:")
	s, err := store.Open(filepath.Join(filepath.Dir(f.ConfigFile()), "state", "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	for _, node := range []string{"node-01", "node-02", "node-03", "node-02"} {
		if err := s.Record(store.Node{Cluster: "demo", Name: node, State: "Ready"}, store.Event{Time: time.Now(), Cluster: "demo", Node: node, State: "Ready"}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for flags, want := range map[string][]string{
		"": {"node-01", "node-02", "node-03", "node-02"}, "--cluster demo": {"node-01", "node-02", "node-03", "node-02"},
		"--node node-02": {"node-02", "node-02"}, "-l role=worker": {"node-02", "node-02"}, "--exclude node-02": {"node-01", "node-03"},
	} {
		r := provision(t, append([]string{"events", "--config", f.ConfigFile(), "-o", "json"}, strings.Fields(flags)...)...)
		var got []string
		for _, e := range eventsOf(t, r.out) {
			got = append(got, e.Node)
		}
		if !slices.Equal(got, want) {
			t.Errorf("events %s are of %v, want %v: %s", flags, got, want, r.err)
		}
	}
}
