package diskwipe_test

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/diskwipe"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

const rate = 100e6

// node writes zeroes at a fixed rate, and then returns err.
type node struct {
	disk talos.Disk
	err  error
}

func (n node) DiskUsage(context.Context, string) ([]talos.DiskUsage, error) {
	return []talos.DiskUsage{{Disk: n.disk}}, nil
}

func (n node) WipeDisks(_ context.Context, _ string, w talos.DiskWipe) error {
	if _, err := w.Select([]talos.DiskUsage{{Disk: n.disk}}); err != nil {
		return err
	}
	for written := uint64(0); written < n.disk.Size; written += 2 * rate {
		w.Progress(n.disk, written)
		time.Sleep(2 * time.Second)
	}
	return n.err
}

var disk = talos.Disk{DevPath: "/dev/sdb", Serial: "ZC1", Transport: "sas", Size: 3600 * rate}

// zero wipes disk on a node, and returns the history's disks after the job has ended, and the events.
func zero(t *testing.T, n node) (wiped []store.WipedDisk, events []string, err error) {
	t.Helper()
	state, err := store.Open(filepath.Join(t.TempDir(), "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = state.Close() })
	m := &observation.Machine{
		Node: inventory.Node{Cluster: "prod", Name: "w-1"}, At: time.Now(), System: observation.Maintenance, Volumes: []talos.Volume{}, Usage: []talos.DiskUsage{{Disk: disk}},
	}
	permit, refusals := preflight.Check(m, preflight.WipeData, preflight.Consent{Data: preflight.AllDataDisks(m, preflight.WipeData, talos.WipeZeroes)})
	past := store.Past{ID: "run", Cluster: "prod"}
	if err := state.SavePast(past); err != nil || refusals != nil {
		t.Fatal(err, refusals)
	}
	err = diskwipe.Job{State: state, Run: past.ID, Tell: func(m string) error { events = append(events, m); return nil }}.InPlace(t.Context(), permit, n)
	errSave := state.SavePast(past)
	history, errRead := state.History("prod")
	if errSave != nil || errRead != nil {
		t.Fatal(errSave, errRead)
	}
	if history[0].Wiped != nil {
		wiped = history[0].Wiped.Disks
	}
	return wiped, events, err
}

func TestI21TheHistorySaysWhetherAWipeWasVerified(t *testing.T) {
	t.Parallel()
	replaced := disk
	replaced.Serial = "ZC2"
	for name, c := range map[string]struct {
		node     node
		verified []bool
		after    time.Duration
	}{
		"done":            {node{disk: disk}, []bool{true}, time.Hour},
		"connection lost": {node{disk, talos.ErrOutcomeUnknown}, []bool{false}, 0},
		"another disk":    {node{disk: replaced}, nil, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			want := make([]store.WipedDisk, 0, len(c.verified))
			for _, verified := range c.verified {
				want = append(want, store.WipedDisk{
					Node: "w-1", Disk: store.DataDisk{ID: "ZC1", Path: "/dev/sdb", Serial: "ZC1", Size: disk.Size}, Method: "zeroes", Time: time.Now().Add(c.after), Verified: verified,
				})
			}
			got, _, err := zero(t, c.node)
			if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" || (err == nil) != (c.after > 0) || c.node.err != nil && !errors.Is(err, c.node.err) {
				t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
			}
		})
	}
}

func TestZeroesShowAnEstimateAtOnceAndThenTheirProgressWithoutAFlood(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, events, err := zero(t, node{disk: disk})
		if err != nil || len(events) < 12 || len(events) > 24 {
			t.Fatalf("an hour has %d events: %v", len(events), err)
		}
		// 360 GB take 40 minutes at the assumed rate. After 1,816 s at the real one, half is done.
		half := func(e string) bool { return strings.Contains(e, " 50% ") && strings.Contains(e, " 30m0s ") }
		if !strings.Contains(events[0], " 40m0s ") || !slices.ContainsFunc(events, half) {
			t.Errorf("events:\n%s", strings.Join(events, "\n"))
		}
	})
}
