package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// I1, I14: each command needs only a part of the inventory.
func TestAnErrorInOneClusterStopsOnlyTheCommandsThatItConcerns(t *testing.T) {
	t.Parallel()

	clusters := []fleet.Cluster{{Name: "prod", ControlPlanes: 1}, {Name: "lab", ControlPlanes: 1}}
	s := newUpgradeSite(t, fleet.Config{Clusters: clusters})
	enableBackups(t, s.Fleet, "")

	const file = "nodes/lab/node-02.yaml"
	sound := textOf(t, filepath.Join(folderOf(s.Fleet), file))
	tooNew, misspelt, broken := "talosVersion: v1.17.0\n", "talosVerson: v1.14.1\n", "kernelArgs: [\n"

	for _, c := range []struct {
		mistake, command string
		want             int
	}{
		{broken, "hold node-01 --reason repair", exitDone},
		{broken, "release node-01", exitDone},
		{broken, "bmc power status prod", exitDone},
		{broken, "cluster health prod", exitDone},
		{broken, "cluster backup take prod", exitDone},
		{broken, "plan prod", exitDone},
		{broken, "reboot prod --dry-run --single-node --no-drain", exitDone},
		{broken, "hold node-02 --reason repair", exitUsage},
		{broken, "bmc power status lab", exitUsage},

		{misspelt, "hold node-02 --reason repair", exitDone},
		{misspelt, "status --node node-02", exitDone},
		{misspelt, "release node-02", exitDone},
		{misspelt, "bmc power status node-02", exitDone},
		{misspelt, "suspend lab", exitDone},
		{misspelt, "cluster health lab", exitUsage},

		{tooNew, "cluster health lab", exitFailed}, // it runs another version
		{tooNew, "cluster backup take lab", exitDone},
		{tooNew, "plan lab", exitUsage},
		{tooNew, "bmc power status --selector role=controlplane", exitUsage},
		{tooNew, "inventory show node-02", exitUsage},
		{tooNew, "config migrate prod", exitUsage},
		{tooNew, "assets prune", exitUsage},
	} {
		put(t, s.Fleet, file, sound+c.mistake)

		r := provision(t, append(strings.Fields(c.command), "--config", s.ConfigFile())...)
		if r.status != c.want || strings.Count(r.err, "node-02.yaml:") != 1 {
			t.Errorf("%s with %q: status %d, want %d and the error's place once\n%s%s", c.command, c.mistake, r.status, c.want, r.out, r.err)
		}
	}
}

// I14: the address of a node whose file cannot be read must not be leased to another machine.
func TestI14TheDHCPServerStartsOnlyIfEveryAddressCanBeRead(t *testing.T) {
	t.Parallel()

	f := startFleet(t, fleet.Config{Nodes: 1})
	if err := os.Mkdir(filepath.Join(folderOf(f), "nodes", "lab"), 0o700); err != nil {
		t.Fatal(err)
	}

	put(t, f, "nodes/lab/node-09.yaml", "serial: S9\nip: [\n")
	if r, _ := installDemo(t, f); r.status != exitUsage {
		t.Fatalf("status %d\n%s", r.status, r.err)
	}
	untouched(t, f.Machines()...)

	put(t, f, "nodes/lab/node-09.yaml", "serial: S9\ntalosVerson: v1.14.1\n")
	if r, _ := installDemo(t, f); r.status != exitDone {
		t.Fatalf("status %d\n%s", r.status, r.err)
	}
}

func TestI11AHoldThatIsSetBesideAnErrorProtectsItsMachine(t *testing.T) {
	t.Parallel()

	f := startFleet(t, fleet.Config{Nodes: 1})
	edit(t, f, "nodes/demo/node-01.yaml", "serial:", "talosVerson: v1.14.1\nserial:")

	holdNode(t, f, "node-01", "repair")
	provision(t, "bmc", "power", "on", "--node", "node-01", "--yes", "--config", f.ConfigFile()).says(t, exitRefused)
	untouched(t, f.Machines()...)

	var holds []store.Hold
	r := provision(t, "hold", "-o", "json", "--config", f.ConfigFile())
	if err := json.Unmarshal([]byte(r.out), &holds); err != nil || len(holds) != 1 || holds[0].BMC == "" {
		t.Errorf("holds %+v, error %v", holds, err)
	}
}

func TestI19AStopBesideAnErrorGetsASuspensionThatNoCommitEnds(t *testing.T) {
	t.Parallel()

	f := startFleet(t, fleet.Config{Nodes: 1})
	edit(t, f, "nodes/demo/node-01.yaml", "serial:", "talosVersion: v1.17.0\nserial:")
	provision(t, "stop", "demo", "--config", f.ConfigFile())

	state, err := store.Open(filepath.Join(folderOf(f), "state", "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = state.Close() })

	all, err := state.Suspensions()
	isRequested := func(s store.Suspension) bool { return s.Cause == store.SuspendedByRequest }
	if err != nil || !slices.ContainsFunc(all, isRequested) {
		t.Errorf("suspensions %+v, error %v", all, err)
	}
}
