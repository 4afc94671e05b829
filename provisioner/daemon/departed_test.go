package daemon

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestACommitThatDeletesItsNodeEndsAStoppedRun(t *testing.T) {
	t.Parallel()
	state := openState(t)
	_, _, err := state.BeginRun(store.Run{ID: "run", Cluster: "demo", Started: time.Now(), Daemon: true, Stopped: true, Nodes: []string{"demo/a"}})
	if err == nil {
		err = state.Record(store.Node{Cluster: "demo", Name: "a", Run: "run", State: "Booting"}, store.Event{Cluster: "demo", Node: "a"})
	}
	if err != nil {
		t.Fatal(err)
	}
	d := newDaemon(t, &fakeHost{state: state})
	start(t, d, generation("1", inventory.Node{Name: "a"}, inventory.Node{Name: "b"}))
	noted(t, d)
	if nodes, err := d.Nodes(t.Context(), ""); err != nil || len(nodes) != 1 {
		t.Fatalf("with its file: %+v, %v", nodes, err)
	}
	d.Apply(generation("2", inventory.Node{Name: "b"}))
	until(t, "the end of the run", func() bool {
		work, err := state.Unfinished()
		return err == nil && len(work) == 0
	})
	if nodes, err := d.Nodes(t.Context(), ""); err != nil || len(nodes) != 0 {
		t.Errorf("without its file: %+v, %v", nodes, err)
	}
}
