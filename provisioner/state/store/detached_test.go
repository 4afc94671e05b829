package store_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestADetachedStateKeepsItsRecordsAndLetsAWriterIn(t *testing.T) {
	t.Parallel()

	check := func(err error) {
		t.Helper()

		if err != nil {
			t.Fatal(err)
		}
	}

	path := filepath.Join(t.TempDir(), "state.db")
	records := []store.Node{{Cluster: "a", Name: "n1"}, {Cluster: "b", Name: "n1"}, {Cluster: "b", Name: "n2"}, {Cluster: "c", Name: "n1"}}

	writer, err := store.Open(path)
	check(err)

	for _, n := range records {
		check(writer.Record(n, store.Event{Cluster: n.Cluster, Node: n.Name}))
	}
	check(writer.Close())

	reader, err := store.OpenReadOnly(path)
	check(err)

	copied, err := reader.Detach()
	check(err)

	writer, err = store.Open(path)
	check(err)
	check(errors.Join(writer.SetHold(store.Hold{Cluster: "a", Node: "n1"}), writer.Close()))

	got, err := copied.Nodes("b")
	check(err)

	if diff := cmp.Diff(records[1:3], got); diff != "" {
		t.Errorf("the nodes of b (-want +got):\n%s", diff)
	}

	for name, want := range map[string]bool{"n1": true, "n0": false, "n2": false} {
		if _, found, err := copied.Node("c", name); found != want || err != nil {
			t.Errorf("c/%s is found: %t, %v", name, found, err)
		}
	}

	if err := copied.SetHold(store.Hold{Cluster: "a", Node: "n1"}); !store.IsReadOnly(err) {
		t.Errorf("a write to the copy returns %v", err)
	}

	check(copied.Close())
}
