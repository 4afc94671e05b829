package machines_test

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestI11DeletingAFileOnlyEndsTheHoldOfAFinishedRemoval(t *testing.T) {
	t.Parallel()
	n, at := inventory.Node{Cluster: "a", Name: "n1", File: "a/n1.yaml", BoardSerial: "ZM12345", Install: true}, time.Now()
	renamed := n
	renamed.Name = "n9"
	begin := func(s *store.Store) error { return machines.Remove(s, n, "me", at) }
	hold := func(s *store.Store) error { return machines.Hold(s, n, store.Hold{Reason: "a repair"}) }
	finish := func(s *store.Store) error {
		return errors.Join(begin(s), machines.Removed(s, n, store.Event{Run: "run-1", Time: at.Add(time.Second)}, false))
	}
	for name, c := range map[string]struct {
		before func(*store.Store) error
		files  []inventory.Node
		stays  bool
	}{
		"a removed node":                     {finish, nil, false},
		"a removed node with its file":       {finish, []inventory.Node{n}, true},
		"a removed node with a renamed file": {finish, []inventory.Node{renamed}, true},
		"an unfinished removal":              {begin, nil, true},
		"a held node":                        {hold, nil, true},
		"a removed node that a person holds": {func(s *store.Store) error { return errors.Join(finish(s), hold(s)) }, nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, err := store.Open(filepath.Join(t.TempDir(), "state.db"))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = s.Close() })
			refused := store.Node{Cluster: n.Cluster, Name: n.Name, State: "Held"}
			if err := errors.Join(c.before(s), s.Record(refused, store.Event{}), machines.DeleteLeftovers(s, c.files)); err != nil {
				t.Fatal(err)
			}
			f, err := machines.At(s, n)
			if err != nil || f.Hold != nil != c.stays {
				t.Errorf("hold %+v, want one: %t; error %v", f.Hold, c.stays, err)
			}
			if _, recorded, err := s.Node(n.Cluster, n.Name); err != nil || recorded != (f.Removed.IsZero() || c.files != nil) {
				t.Errorf("has a record: %t, error %v", recorded, err)
			}
			if !f.Removed.IsZero() && f.Installed() == "" {
				t.Error("the disk that was not wiped has lost its protection (I2)")
			}
		})
	}
}
