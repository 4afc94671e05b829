package store_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// schemaFourMarks has a mark of each kind, as the releases with schema 4 wrote them.
var schemaFourMarks = map[string]string{
	"suspension: S1":                   `{"id":"S1","cluster":"prod","cause":"suspend","reason":"a switch","since":"2026-01-01T00:01:00Z"}`,
	"reboots: m1":                      `["2026-01-01T00:02:00Z"]`,
	"config pending: v1":               `[{"path":"machine.install.disk","effect":"reinstall","talos":"v1.13.9 ","run":"c1"}]`,
	"config pending: v2":               "",
	"installer at 10.0.0.1":            "boot-1 factory/installer:v1.14.1",
	"bootstrap steps: prod":            `{"id":"0123456789abcdef","run":"r1","steps":{"cni":{"run":"r1","time":"2026-01-01T00:03:00Z","done":true}}}`,
	"restore of prod":                  `{"run":"e1","snapshot":"/b/etcd-1","approved":{"machines":null,"accepted":["accept-data-loss"]},"wiped":{"n1":"boot-1"}}`,
	"restore of lab":                   "",
	"removal in prod":                  `{"run":"x1"}`,
	"upgrade asked in site east: prod": `{"request":{"cluster":"prod"},"by":"ann"}`,
	"config undone: prod/n1":           "digest",
	"cordon in prod/east/n1.example":   "n1",
	"bootstrap steps: new":             `{"run":"r2"}`,
	"baseline":                         "a cursor",
}

// writeOldState leaves a state with the marks, and with more of them than etcd accepts at once.
func writeOldState(t *testing.T, location, schema string) {
	t.Helper()
	s := connect(t, location, store.Options{})
	_, _, errRun := s.BeginRun(store.Run{ID: "r2", Cluster: "new"})
	_, _, errReinstall := s.BeginRun(store.Run{ID: "r3", Cluster: "lab", AcceptDataLoss: true, Approved: &approval.Plan{}})
	many := map[string]string{}
	for i := range 200 {
		many[fmt.Sprint("reboots: other-", i)] = "[]"
	}
	err := errors.Join(errRun, errReinstall, s.SetMarks(schemaFourMarks), s.SetMarks(many),
		s.Record(store.Node{Cluster: "lab", Name: "n1", State: "Ready", ConfiguredBy: "r0"}, store.Event{}),
		s.SetHold(store.Hold{Cluster: "prod", Node: "n2", Machine: "m2", Since: at(4), Reason: "it may have etcd data from before the restore e1: keep it off until `provision install`"}),
		s.SetHold(store.Hold{Cluster: "prod", Node: "n3", Machine: "m3", Reason: "a fan"}),
	)
	if schema == "4" {
		err = errors.Join(err, s.SaveMachines(store.Machine{ID: "m1", Cluster: "prod", Node: "n1", ConfiguredBy: "r1"}, store.Machine{ID: "w1", Cluster: "prod", Role: "worker", ConfiguredBy: "r1"}))
	}
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	spoil(t, location, map[string]string{"meta/schema": schema})
}

// facts are the records that were marks.
type facts struct {
	Clusters    []record.Cluster
	Suspensions []string
	Reboots     []time.Time
	Pending     map[string][]record.PendingKey
	Orders      []record.InstallOrder
	Held        []string
	Approved    *approval.EtcdBootstrap
}

func factsOf(t *testing.T, s *store.Store) (f facts) {
	t.Helper()
	var errs [4]error
	f.Clusters, errs[0] = s.Clusters()
	f.Reboots, errs[1] = s.Reboots("m1", time.Time{})
	f.Pending, errs[2] = s.PendingKeys()
	f.Orders, errs[3] = s.InstallOrders()
	suspensions, errSuspensions := s.Suspensions()
	holds, errHolds := s.Holds()
	run, _, errRun := s.UnfinishedRun("lab", "")
	report, errCheck := s.Check()
	if err := errors.Join(errors.Join(errs[:]...), errSuspensions, errHolds, errRun, errCheck); err != nil || len(report.Problems) > 0 {
		t.Fatal(err, report.Problems)
	}
	for _, one := range suspensions {
		f.Suspensions = append(f.Suspensions, one.Cause+": "+one.Reason)
	}
	for _, h := range holds {
		f.Held = append(f.Held, h.Node)
	}
	slices.SortFunc(f.Clusters, func(a, b record.Cluster) int { return bytes.Compare([]byte(a.Name), []byte(b.Name)) })
	f.Approved = run.Approved.Etcd
	return f
}

func migratedFacts() facts {
	known := time.Unix(0, 0)
	return facts{
		Clusters: []record.Cluster{
			{Name: "lab", EtcdSince: known},
			{Name: "new", Bootstrap: record.Bootstrap{Run: "r2"}},
			{
				Name: "prod", Machines: []string{"m1"}, Identity: record.Identity{CA: "0123456789abcdef"}, EtcdSince: known,
				Bootstrap: record.Bootstrap{Run: "r1", Steps: map[string]record.StepResult{"cni": {Run: "r1", Time: at(3), Done: true}}},
				Restore: &record.Restore{
					Run: "e1", Snapshot: "/b/etcd-1", Approved: approval.Plan{Accepted: []approval.Risk{approval.DataLoss}}, Wiped: map[string]string{"n1": "boot-1"},
				},
				Removal:    json.RawMessage(`{"run":"x1"}`),
				Requested:  map[string]json.RawMessage{"east": json.RawMessage(`{"request":{"cluster":"prod"},"by":"ann"}`)},
				Stale:      []record.StaleMember{{Machine: "m2", Node: "n2", Restore: "e1", Since: at(4)}},
				Cordons:    []record.Cordon{{Site: "east", Object: "n1.example", Node: "n1"}},
				RolledBack: map[string]string{"n1": "digest"},
			},
		},
		Suspensions: []string{"suspend: a switch"},
		Reboots:     []time.Time{at(2)},
		Pending:     map[string][]record.PendingKey{"v1": {{Path: "machine.install.disk", Effect: "reinstall", Talos: "v1.13.9 ", Run: "c1"}}},
		Orders:      []record.InstallOrder{{Host: "10.0.0.1", BootID: "boot-1", Image: "factory/installer:v1.14.1"}},
		Held:        []string{"n3"},
		Approved:    &approval.EtcdBootstrap{Replaces: known, DataLoss: true},
	}
}

var withoutIDs = cmpopts.IgnoreFields(record.Cluster{}, "ID")

func TestI22TheFactsInTheMarksOfAnOlderStateBecomeRecords(t *testing.T) {
	for _, schema := range []string{"3", "4"} {
		t.Run("schema "+schema, func(t *testing.T) {
			overBoth(t, func(t *testing.T, location string) {
				writeOldState(t, location, schema)
				old := connect(t, location, store.Options{ReadOnly: true})
				read := factsOf(t, old)
				if err := old.Close(); err != nil {
					t.Fatal(err)
				}
				s := connect(t, location, store.Options{})
				migrated, want := factsOf(t, s), migratedFacts()
				if schema == "3" { // its machines are derived from its nodes
					machines, _ := s.Machines()
					want.Clusters[0].Machines, want.Clusters[2].Machines = []string{machines[0].ID}, nil
				}
				if diff := cmp.Diff(want, migrated, withoutIDs); diff != "" {
					t.Errorf("after the migration (-want +got):\n%s", diff)
				}
				if diff := cmp.Diff(migrated, read); diff != "" {
					t.Errorf("before the migration (-migrated +read):\n%s", diff)
				}
				marks, errMarks := s.Marks()
				id, errID := s.ID()
				if err := errors.Join(errMarks, errID); err != nil || id == "" || !cmp.Equal(marks, map[string]string{"baseline": "a cursor"}) {
					t.Errorf("the state %q has the marks %v: %v", id, marks, err)
				}
			})
		})
	}
}

func TestI22AStateRestoreKeepsEveryRecordAndRevokesOnlyOrders(t *testing.T) {
	overBoth(t, func(t *testing.T, location string) {
		writeOldState(t, location, "4")
		for _, o := range []store.Options{{ReadOnly: true}, {}} { // a backup with schema 4, and then one with 5
			s := connect(t, location, o)
			var backup bytes.Buffer
			want := factsOf(t, s)
			id, err := s.ID()
			if err := errors.Join(err, s.Backup(&backup), s.Close()); err != nil {
				t.Fatal(err)
			}
			want.Clusters[2].Requested, want.Clusters[2].Restore.Approved.Accepted = nil, nil
			want.Suspensions = append(want.Suspensions, "restore: ")
			for _, target := range []string{filepath.Join(t.TempDir(), "state.db"), etcdLocation(t)} {
				if err := store.Restore(t.Context(), bytes.NewReader(backup.Bytes()), target, store.Options{}); err != nil {
					t.Fatal(err)
				}
				restored := connect(t, target, store.Options{})
				if diff := cmp.Diff(want, factsOf(t, restored)); diff != "" {
					t.Errorf("restored into %s (-want +got):\n%s", target, diff)
				}
				if got, err := restored.ID(); err != nil || got == "" || !o.ReadOnly && got != id {
					t.Errorf("the ID is %q, and was %q: %v", got, id, err)
				}
			}
		}
	})
}

func TestI6AMarkThatCannotBeReadStopsTheMigration(t *testing.T) {
	overBoth(t, func(t *testing.T, location string) {
		writeOldState(t, location, "4")
		spoil(t, location, map[string]string{"marks/restore of prod": `"{"`})
		if _, err := store.Connect(t.Context(), location, store.Options{}); !errors.Is(err, store.ErrDamaged) {
			t.Fatalf("an unfinished restore that cannot be read was dropped: %v", err)
		}
		spoil(t, location, map[string]string{"marks/restore of prod": `""`})
		if got := factsOf(t, connect(t, location, store.Options{})); len(got.Clusters) != 3 || len(got.Suspensions) != 1 {
			t.Errorf("after the repair, the state has %+v", got)
		}
	})
}

func TestARenamedClusterTakesTheRecordsOfALargeRolloutAlong(t *testing.T) {
	overBoth(t, func(t *testing.T, location string) {
		s := connect(t, location, store.Options{})
		_, err := s.UpdateCluster("id", func(c *record.Cluster) { c.Name = "a" })
		for i := range 100 {
			node := fmt.Sprint("n", i)
			err = errors.Join(err, s.RecordUpgrade("a", node, map[string]string{"cluster": "a", "node": node}, store.Event{}))
		}
		if err := errors.Join(err, s.RenameCluster("id", "a", "b")); err != nil {
			t.Fatal(err)
		}
		counts := map[string]int{}
		for _, name := range []string{"a", "b"} {
			err = errors.Join(err, s.UpgradeRecords(name, func([]byte) error { counts[name]++; return nil }))
		}
		report, errCheck := s.Check()
		if err := errors.Join(err, errCheck); err != nil || !cmp.Equal(counts, map[string]int{"b": 100}) || len(report.Problems) > 0 {
			t.Errorf("the records are %v, the problems %v: %v", counts, report.Problems, err)
		}
	})
}
