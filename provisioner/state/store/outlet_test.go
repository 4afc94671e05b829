package store_test

import (
	"bytes"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/talos-provision/provision/provisioner/state/store"
)

func proveOutlet(t *testing.T, s *store.Store) {
	t.Helper()
	proof := store.Outlet{Name: "apc outlet=1", Machine: "m"}
	if err := s.SetOutlet(proof); err != nil {
		t.Fatal(err)
	}
	if got, err := s.Outlets(); err != nil || len(got) != 1 || got[0] != proof {
		t.Fatalf("the outlets are %v, %v", got, err)
	}
}

func TestI15ARestoreEndsTheProofsOfOutlets(t *testing.T) {
	t.Parallel()
	s, target := open(t, filepath.Join(t.TempDir(), "state.db")), filepath.Join(t.TempDir(), "state.db")
	proveOutlet(t, s)
	var backup bytes.Buffer
	if err := s.Backup(&backup); err != nil {
		t.Fatal(err)
	}
	if err := store.Restore(t.Context(), &backup, target, store.Options{}); err != nil {
		t.Fatal(err)
	}
	if got, err := open(t, target).Outlets(); err != nil || len(got) > 0 {
		t.Errorf("the outlets are %v, %v", got, err)
	}
}

func TestAStateFromBeforePowerDriversTakesAnOutlet(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "state.db")
	if err := open(t, path).Close(); err != nil {
		t.Fatal(err)
	}
	db, err := bbolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error { return tx.DeleteBucket([]byte("outlets")) })
	if closed := db.Close(); err != nil || closed != nil {
		t.Fatal(err, closed)
	}
	s := open(t, path)
	if err := s.SetOutlet(store.Outlet{Name: "unknown"}); err != nil {
		t.Fatal(err)
	}
	proveOutlet(t, s)
}
