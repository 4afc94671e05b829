package cli

import (
	"encoding/json"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// The sample has six installed nodes, a hold, and an unfinished upgrade.
func TestAReleasedStateOfSchema4AndItsBackupOpenWhole(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	unpackReleased(t, "state-schema-4.tar.gz", dir)
	unpackReleased(t, "nodes-schema-4.tar.gz", dir)
	backup, err := io.ReadAll(releasedFile(t, "schema-4.backup.gz"))
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(dir, "backup"), string(backup))
	writeFile(t, filepath.Join(dir, "provision.yaml"), "admin: {listen: none}\ninventory: nodes\n")
	on := func(state string, args ...string) result {
		t.Helper()
		return provision(t, append(args, "--config", filepath.Join(dir, "provision.yaml"), "--state", filepath.Join(dir, state))...)
	}
	on("restored", "state", "restore", filepath.Join(dir, "backup")).says(t, exitDone)
	for _, state := range []string{"state", "restored"} {
		on(state, "state", "check").says(t, exitDone)
		on(state, "hold").says(t, exitDone, "node-06", "a disk is being replaced")
		var nodes []store.Node
		var history []json.RawMessage
		for command, into := range map[string]any{"status": &nodes, "history": &history} {
			if r := on(state, command, "-o", "json"); json.Unmarshal([]byte(r.out), into) != nil {
				t.Fatalf("%s of %s:\n%s%s", command, state, r.out, r.err)
			}
		}
		installed := map[string]string{}
		for _, n := range nodes {
			if n.ConfiguredBy != "" && n.Machine != "" {
				installed[n.Name] = n.State
			}
		}
		want := map[string]string{"node-01": "Ready", "node-02": "Held", "node-03": "Ready", "node-04": "Upgraded", "node-05": "Ready", "node-06": "Ready"}
		if diff := cmp.Diff(want, installed); diff != "" {
			t.Errorf("installed nodes of %s (-want +got):\n%s", state, diff)
		}
		if events := strings.Count(on(state, "events", "-o", "json").out, "\n"); events < 118 || len(history) < 3 {
			t.Errorf("%s has %d events and %d entries in its history, want 118 and 3", state, events, len(history))
		}
		if run := storedUpgrade(t, filepath.Join(dir, state, "state.db")); run.Target.String() != "v1.14.1" || !run.Finished.IsZero() {
			t.Errorf("the upgrade in %s is %+v", state, run)
		}
	}
}

// storedUpgrade opens a state for writing, which migrates it, and returns the newest upgrade of k8s-prod.
func storedUpgrade(t *testing.T, path string) upgrade.Run {
	t.Helper()
	s, err := store.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	var run upgrade.Run
	if _, err := s.UpgradeRun("k8s-prod", &run); err != nil {
		t.Fatal(err)
	}
	return run
}
