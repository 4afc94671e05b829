package daemon

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Only a node that a run works on can be late.
func TestNodesThatAreWorkedOnAreToldWithWhatIsUsual(t *testing.T) {
	t.Parallel()
	d := newDaemon(t, &fakeHost{state: openState(t)})
	state := d.opts.Store
	if err := state.AddPace(store.Pace{Model: "Dell R650", Seconds: map[string][]int{"Booting": {200, 240, 260}, "Maintenance": {5, 5, 5}}}); err != nil {
		t.Fatal(err)
	}
	for node, at := range map[string]struct{ run, state string }{
		"late": {"r2", "Booting"}, "early": {"r2", "Booting"}, "there": {"r2", "Maintenance"}, "lost": {"r2", "Failed"}, "resting": {"r1", "Booting"},
	} {
		n := store.Node{Cluster: "demo", Name: node, Run: at.run, State: at.state, Since: time.Now(), Vendor: "Dell", Model: "R650"}
		if node == "late" {
			n.Since = n.Since.Add(-time.Hour)
		}
		if err := state.Record(n, store.Event{}); err != nil {
			t.Fatal(err)
		}
	}
	d.jobs.byID["r2"] = &job{planned: planned{past: store.Past{ID: "r2", Cluster: "demo"}}, op: &installOp{goals: map[string]api.Goal{"late": "ready", "early": "ready", "lost": "ready", "there": "maintenance", "resting": "ready"}}}
	nodes, err := d.Nodes(t.Context(), "")
	got := map[string]*store.Usual{}
	for _, n := range nodes {
		got[n.Name] = n.Usual
	}
	want := map[string]*store.Usual{
		"late": {Seconds: 240, Stays: 3, Late: true}, "early": {Seconds: 240, Stays: 3}, "there": nil, "lost": nil, "resting": nil,
	}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("what is usual, error %v (-want +got):\n%s", err, diff)
	}
	detail, err := d.Detail(t.Context(), "demo", "late")
	if err != nil || detail.Record.Usual == nil || !detail.Record.Usual.Late {
		t.Errorf("the node by itself: %+v, error %v", detail.Record, err)
	}
}
