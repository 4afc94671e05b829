package daemon

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func awaitAttempt(t *testing.T, state *store.Store, name string) {
	t.Helper()

	until(t, "the run of "+name, func() bool {
		n, found, err := state.Node("demo", name)

		return err == nil && found && n.State == "Failed"
	})
}

func TestI26ANewNodeOnHoldIsInstalledAfterItsRelease(t *testing.T) {
	t.Parallel()

	host := &fakeHost{state: openState(t)}
	d := newDaemon(t, host)
	start(t, d, generation("1", node("a", false), node("b", false)))
	noted(t, d)

	if err := d.Hold(t.Context(), store.Hold{Cluster: "demo", Node: "a"}); err != nil {
		t.Fatal(err)
	}

	d.Apply(generation("2", node("a", true), node("b", true)))
	awaitAttempt(t, host.state, "b")

	if _, found, err := host.state.Node("demo", "a"); found || err != nil {
		t.Errorf("the held node was part of the run: %t, %v", found, err)
	}

	if err := d.Release(t.Context(), "demo", "a"); err != nil {
		t.Fatal(err)
	}
	awaitAttempt(t, host.state, "a")
}

func TestI26ARemovedServerIsInstalledWhenACommitAddsItAgain(t *testing.T) {
	t.Parallel()

	host := &fakeHost{state: openState(t)}
	d := newDaemon(t, host)
	start(t, d, generation("1", node("a", true)))
	noted(t, d)

	removal := store.Event{Cluster: "demo", Node: "a", Run: "run-1", Time: time.Now()}
	if err := machines.Removed(host.state, inUse(d).Tree.Nodes[0], removal, true); err != nil {
		t.Fatal(err)
	}

	d.Apply(generation("2", node("b", false)))
	until(t, "a look without the file", func() bool { return marks(t, host.state)["demo/b"] == markOff })

	d.Apply(generation("3", node("a", true), node("b", false)))
	awaitAttempt(t, host.state, "a")
}
