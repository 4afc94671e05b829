package cli

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// The sample has six installed nodes, a hold, and an unfinished upgrade.
func TestAReleasedStateOfSchema4AndItsBackupOpenWhole(t *testing.T) {
	t.Parallel()
	for _, state := range unpackReleasedStates(t, "schema-4") {
		state.runCommand(t, "state", "check").says(t, session.ExitDone)
		state.runCommand(t, "hold").says(t, session.ExitDone, "node-06", "a disk is being replaced")
		var history []json.RawMessage
		state.decodeOutput(t, &history, "history")
		want := map[string]string{"node-01": "Ready", "node-02": "Held", "node-03": "Ready", "node-04": "Upgraded", "node-05": "Ready", "node-06": "Ready"}
		if diff := cmp.Diff(want, state.listInstalled(t)); diff != "" {
			t.Errorf("installed nodes of %s (-want +got):\n%s", state, diff)
		}
		if events := strings.Count(state.runCommand(t, "events", "-o", "json").out, "\n"); events < 118 || len(history) < 3 {
			t.Errorf("%s has %d events and %d entries in its history, want 118 and 3", state, events, len(history))
		}
		if run := storedUpgrade(t, filepath.Join(string(state), "state.db")); run.Target.String() != "v1.14.1" || !run.Finished.IsZero() {
			t.Errorf("the upgrade in %s is %+v", state, run)
		}
	}
}

// storedUpgrade opens a state for writing, which migrates it, and returns the newest upgrade of k8s-prod.
func storedUpgrade(t *testing.T, path string) rollout.Run {
	t.Helper()
	s, err := store.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	var run rollout.Run
	if _, err := s.UpgradeRun("k8s-prod", &run); err != nil {
		t.Fatal(err)
	}
	return run
}
