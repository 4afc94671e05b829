package store_test

import (
	"testing"

	"go.etcd.io/bbolt"

	"github.com/talos-provision/provision/e2e/support/storetest"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// I11: a state of schema 3 contains only nodes. Each becomes a machine that keeps the node's
// protection, in a file and in etcd. The same applies if the state is only read.
func TestI11AStateOfSchemaThreeGivesEachNodeAMachine(t *testing.T) {
	overBoth(t, func(t *testing.T, location string) {
		s := connect(t, location, store.Options{})
		n := store.Node{Cluster: "a", Name: "n1", State: "Ready", ConfiguredBy: "run-1", LastPowerOn: at(1), Facts: identity.Facts{BoardSerial: "ZM1"}}
		if err := s.Record(n, store.Event{}); err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		lowerSchema(t, location)
		has := func(s *store.Store, schema string) {
			t.Helper()
			machines, err := s.Machines()
			if err != nil || len(machines) != 1 || machines[0].NodeID() != "a/n1" || machines[0].ConfiguredBy != "run-1" ||
				!machines[0].LastPowerOn.Equal(at(1)) || machines[0].Facts.BoardSerial != "ZM1" {
				t.Errorf("machines %+v, error %v", machines, err)
			}
			if report, err := s.Check(); err != nil || report.Schema != schema || len(report.Problems) > 0 {
				t.Errorf("report %+v, error %v", report, err)
			}
		}
		old := connect(t, location, store.Options{ReadOnly: true})
		has(old, "3")
		if err := old.Close(); err != nil {
			t.Fatal(err)
		}
		s = connect(t, location, store.Options{})
		has(s, store.SchemaVersion)
		// The record belongs to a machine that has another name now. Its machine is in the state
		// itself.
		if err := s.Rename("a", "n1", "b", "n9"); err != nil {
			t.Fatal(err)
		}
		has(s, store.SchemaVersion)
	})
}

// lowerSchema turns a state into one of schema 3.
func lowerSchema(t *testing.T, location string) {
	t.Helper()
	if store.IsEtcd(location) {
		endpoint, prefix := etcdParts(location)
		if _, err := storetest.Client(t, endpoint).Put(t.Context(), prefix+"/meta/schema", "3"); err != nil {
			t.Fatal(err)
		}
		return
	}
	db, err := bbolt.Open(location, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for _, later := range []string{"machines", "paces", "history"} {
			if err := tx.DeleteBucket([]byte(later)); err != nil {
				return err
			}
		}
		return tx.Bucket([]byte("meta")).Put([]byte("schema"), []byte("3"))
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
}
