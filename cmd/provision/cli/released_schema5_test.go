package cli

import (
	"encoding/json"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// releasedState is a state folder beside the provision.yaml of a released sample.
type releasedState string

// unpackReleasedStates returns the state of a sample, and one that is restored from its backup.
func unpackReleasedStates(t *testing.T, sample string) []releasedState {
	t.Helper()
	dir := t.TempDir()
	clitest.UnpackArchive(t, releasedSamples+"state-"+sample+".tar.gz", dir)
	clitest.UnpackArchive(t, releasedSamples+"nodes-"+sample+".tar.gz", dir)
	backup, err := io.ReadAll(clitest.OpenGzip(t, releasedSamples+sample+".backup.gz"))
	if err != nil {
		t.Fatal(err)
	}
	clitest.WriteFile(t, filepath.Join(dir, "backup"), string(backup))
	clitest.WriteFile(t, filepath.Join(dir, "provision.yaml"), `admin: {listen: none}
inventory: nodes
backup: {recipients: [age123jfg3yedllv3gsfdsupg44688h2hstttjavhy0u3lg045ld4dtqptagnm], folder: backups}
`)
	restored := releasedState(filepath.Join(dir, "restored"))
	restored.runCommand(t, "state", "restore", filepath.Join(dir, "backup")).says(t, session.ExitDone)
	return []releasedState{releasedState(filepath.Join(dir, "state")), restored}
}

func (s releasedState) runCommand(t *testing.T, args ...string) result {
	t.Helper()
	return provision(t, append(args, "--config", filepath.Join(string(s), "../provision.yaml"), "--state", string(s))...)
}

func (s releasedState) decodeOutput(t *testing.T, into any, args ...string) {
	t.Helper()
	r := s.runCommand(t, append(args, "-o", "json")...)
	if err := json.Unmarshal([]byte(r.out), into); err != nil {
		t.Fatalf("%s of %s: %v\n%s%s", args, s, err, r.out, r.err)
	}
}

// listInstalled returns the state of each node that is known as installed on a machine.
func (s releasedState) listInstalled(t *testing.T) map[string]string {
	t.Helper()
	var nodes []store.Node
	s.decodeOutput(t, &nodes, "status")
	installed := map[string]string{}
	for _, n := range nodes {
		if n.ConfiguredBy != "" && n.Machine != "" {
			installed[n.Name] = n.State
		}
	}
	return installed
}

// The releases c2caf8b9, 2df39ccf, 6596b799 and a0b12eae wrote these samples, in that order. Each has five installed nodes, a finished
// bootstrap step, two etcd snapshots, a wiped disk, a hold and a suspension.
func TestReleasedStatesOfSchema5AndTheirBackupsOpenWhole(t *testing.T) {
	t.Parallel()
	for _, sample := range []string{"schema-5", "schema-5-requests", "schema-5-open-jobs", "schema-5-last-boots"} {
		t.Run(sample, func(t *testing.T) {
			t.Parallel()
			for _, state := range unpackReleasedStates(t, sample) {
				state.runCommand(t, "state", "check").says(t, session.ExitDone)
				state.runCommand(t, "hold").says(t, session.ExitDone, "node-05", "a fan is being replaced")
				state.runCommand(t, "status").says(t, session.ExitDone, "a switch is being replaced")
				state.runCommand(t, "history", "-o", "json").says(t, session.ExitDone, "DATA0004-1")

				want := map[string]string{"node-01": "Ready", "node-02": "Ready", "node-03": "Ready", "node-04": "Ready", "node-05": "Ready"}
				if diff := cmp.Diff(want, state.listInstalled(t)); diff != "" {
					t.Errorf("installed nodes of %s (-want +got):\n%s", state, diff)
				}

				type snapshot struct{ Ownership string }
				var snapshots []snapshot
				state.decodeOutput(t, &snapshots, "cluster", "backup", "list", "k8s-prod")
				if diff := cmp.Diff([]snapshot{{"own"}, {"own"}}, snapshots); diff != "" {
					t.Errorf("snapshots of %s (-want +got):\n%s", state, diff)
				}

				type step struct{ Name, Action string }
				var plan struct{ Bootstrap []step }
				state.decodeOutput(t, &plan, "cluster", "bootstrap", "k8s-prod", "--dry-run")
				if diff := cmp.Diff([]step{{"cni", "done"}}, plan.Bootstrap); diff != "" {
					t.Errorf("bootstrap steps of %s (-want +got):\n%s", state, diff)
				}
			}
		})
	}
}

// The removal was killed after its cordon. The first sample does not have it in the list of open jobs.
func TestAReleasedStateKeepsAnUnfinishedRemovalWithItsFlags(t *testing.T) {
	t.Parallel()
	for sample, wantEvents := range map[string]int{"schema-5-requests": 114, "schema-5-open-jobs": 106, "schema-5-last-boots": 113} {
		for _, state := range unpackReleasedStates(t, sample) {
			state.runCommand(t, "status").says(t, session.ExitDone, "remove node-04", "--accept-dhcp", "--to-maintenance")
			if events := strings.Count(state.runCommand(t, "events", "-o", "json").out, "\n"); events < wantEvents {
				t.Errorf("%s has %d of %d events", state, events, wantEvents)
			}
		}
	}
}

func TestI28AReleasedStateKeepsTheLastBootOfEachMachine(t *testing.T) {
	t.Parallel()

	const schematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"

	for _, state := range unpackReleasedStates(t, "schema-5-last-boots") {
		s, err := store.Open(filepath.Join(string(state), "state.db"))
		if err != nil {
			t.Fatal(err)
		}

		machines, err := s.Machines()
		if err := errors.Join(err, s.Close()); err != nil {
			t.Fatal(err)
		}

		boots := map[string]bool{}
		for _, m := range machines {
			want := record.LastBoot{ID: m.Boot.ID, Version: "v1.14.1", Source: record.FromDisk, ByFirmware: true, Schematic: schematic}
			if diff := cmp.Diff(want, m.Boot); diff != "" {
				t.Errorf("machine %s of %s (-want +got):\n%s", m.ID, state, diff)
			}

			boots[m.Boot.ID] = true
		}

		if len(boots) != 5 || boots[""] {
			t.Errorf("%s has the boots %v, want five", state, boots)
		}
	}
}
