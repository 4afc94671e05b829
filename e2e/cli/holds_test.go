package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// I11: the status shows who holds a node and why, next to the state of the node.
func TestI11TheStatusShowsWhoHoldsANode(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 3, PerChassis: 1})
	if r := provision(t, "--config", f.ConfigFile(), "--cluster", "demo", "--node", "node-[01-02]", "--yes", "-o", "json"); r.status != exitDone {
		t.Fatalf("status %d\n%s", r.status, r.err)
	}
	holdNode(t, f, "node-01", "fans are being replaced")
	holdNode(t, f, "node-03", "waits for its disks")
	r := provision(t, "status", "--config", f.ConfigFile())
	lines := map[string]string{}
	for line := range strings.Lines(r.out) {
		if fields := strings.Fields(line); len(fields) > 2 {
			lines[fields[0]] = line
		}
	}
	for node, want := range map[string][]string{
		"node-01": {"Maintenance", userName() + " holds it since", ": fans are being replaced; "},
		"node-02": {"Maintenance"},
		"node-03": {" - ", "waits for its disks"},
	} {
		for _, text := range want {
			if !strings.Contains(lines[node], text) {
				t.Errorf("%s lacks %q: %q", node, text, lines[node])
			}
		}
	}
	var nodes []struct {
		Node string
		Hold *store.Hold
	}
	if err := json.Unmarshal([]byte(provision(t, "status", "--config", f.ConfigFile(), "-o", "json").out), &nodes); err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, n := range nodes {
		got[n.Node] = ""
		if n.Hold != nil {
			got[n.Node] = n.Hold.By + ": " + n.Hold.Reason
		}
	}
	if diff := cmp.Diff(map[string]string{"node-01": userName() + ": fans are being replaced", "node-02": ""}, got); diff != "" {
		t.Errorf("holds in JSON (-want +got):\n%s", diff)
	}
}

// I11: `provision watch` shows when somebody holds a node, and when the node is released.
func TestI11WatchShowsWhoHoldsANode(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2, PerChassis: 1})
	if r, _ := installDemo(t, f); r.status != exitDone {
		t.Fatalf("status %d\n%s", r.status, r.err)
	}
	startDaemon(t, f)
	w := openWindow(t, "screen-256color", 160, 20)
	w.run("", "watch", "--config", f.ConfigFile())
	w.await("2 Maintenance", "node-02")
	holdNode(t, f, "node-01", "fans are being replaced")
	w.await("HELD: " + userName() + " holds it since")
	if r := provision(t, "release", "node-01", "--cluster", "demo", "--config", f.ConfigFile()); r.status != exitDone {
		t.Fatalf("release: status %d\n%s", r.status, r.err)
	}
	w.awaitThat("nobody holds a node", func(screen string) bool { return !strings.Contains(screen, "HELD") })
}
