package machines_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestI20ABrokenFileDoesNotEndTheHoldOfARemovedNode(t *testing.T) {
	t.Parallel()

	for name, text := range map[string]string{
		"it seems deleted":                "boardSerial: ZM12345\ninstall: [\n",
		"it seems to have install: false": "boardSerial: ZM12345\ninstal: true\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			folder := t.TempDir()
			errWrite := os.WriteFile(filepath.Join(folder, "n1.yaml"), []byte(text), 0o600)
			tree, _, errLoad := inventory.Load(folder)
			s, errOpen := store.Open(filepath.Join(t.TempDir(), "state.db"))
			if err := errors.Join(errWrite, errLoad, errOpen); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = s.Close() })

			n := inventory.Node{Cluster: "a", Name: "n1", File: "a/n1.yaml", BoardSerial: "ZM12345", Install: true}
			at := time.Now()
			err := errors.Join(
				machines.Remove(s, n, "me", at),
				machines.Removed(s, n, store.Event{Run: "run-1", Time: at.Add(time.Second)}, false),
				machines.EndRemovals(s, tree.Nodes),
				machines.DeleteLeftovers(s, tree.Nodes),
			)
			if err != nil {
				t.Fatal(err)
			}

			if holds, err := s.Holds(); err != nil || len(holds) != 1 {
				t.Errorf("holds %+v, error %v", holds, err)
			}
		})
	}
}
