package install

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestAStoppedRunEndsWhenItsNodesHaveLeftTheInventory(t *testing.T) {
	t.Parallel()
	one, two := nodeOf("a", 1), nodeOf("a", 2)
	renamed, moved := one, one
	renamed.Name, moved.Cluster = "other", "b"

	folder := t.TempDir()
	errWrite := os.WriteFile(filepath.Join(folder, "other.yaml"), []byte("serial: [\n"), 0o600)
	broken, _, errLoad := inventory.Load(folder)
	if err := errors.Join(errWrite, errLoad); err != nil {
		t.Fatal(err)
	}

	for name, tt := range map[string]struct {
		nodes      []inventory.Node
		records    []string
		unfinished bool
	}{
		"both are deleted": {nil, []string{}, false},
		"one is deleted":   {[]inventory.Node{two}, []string{"a/node-2"}, true},
		"one is renamed":   {[]inventory.Node{renamed}, []string{"a/node-1"}, true},
		"a file is broken": {broken.Nodes, []string{"a/node-1", "a/node-2"}, true},
		"one is moved":     {[]inventory.Node{moved}, []string{"a/node-1"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, 1, one, two)
				defer l.close()
				l.onEvent = func(e store.Event) {
					if lifecycle.State(e.State) == lifecycle.PowerCycled && e.Node == one.Name {
						l.kill()
					}
				}
				_, _ = l.run(l.open(), l.request("a")) // it is killed
				l.onEvent, l.nodes = nil, slices.Clone(tt.nodes)
				if idle, err := l.open().EndDeparted(); err != nil || (len(idle) == 1) != tt.unfinished {
					t.Fatalf("these runs are left: %+v, error %v", idle, err)
				}
				records, err := l.state.Nodes("")
				if diff := cmp.Diff(tt.records, names(records)); err != nil || diff != "" {
					t.Errorf("%v; records (-want +got):\n%s", err, diff)
				}
				if _, unfinished, err := l.state.UnfinishedRun("a", ""); err != nil || unfinished != tt.unfinished {
					t.Errorf("unfinished: %t, %v", unfinished, err)
				}
				// I7, I11: the file may come back.
				found, err := machines.At(l.state, one)
				if err != nil {
					t.Fatal(err)
				}
				if record, err := found.Record(l.state); err != nil || record.Attempts != 1 || found.PoweredOn().IsZero() {
					t.Errorf("its machine has the record %+v, %v", record, err)
				}
			})
		})
	}
}
