package clustercmd

import (
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// The board shows the planned nodes from the beginning. If the run was interrupted before, it also
// shows how far they had come.
func TestThePlanIsOnTheBoard(t *testing.T) {
	t.Parallel()
	since := time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)
	p := api.Plan{Cluster: "demo", Resumes: "r1", Nodes: []api.PlanNode{
		{Cluster: "demo", Node: "a", Action: api.ActionInstall, Until: api.UntilReady, Reason: "would be installed", Vendor: "Dell", Model: "R650"},
		{Cluster: "demo", Node: "b", Action: api.ActionSkip},
		{Cluster: "demo", Node: "c", Action: api.ActionResume, Until: api.UntilMaintenance},
		{Cluster: "demo", Node: "d", Action: api.ActionDone, Until: api.UntilInstalled},
		{Cluster: "demo", Node: "e", Action: api.ActionHold, Cause: api.CauseIdentity, Hint: "correct the serial"},
		{Cluster: "demo", Node: "f", Action: api.ActionFail, Cause: api.CauseNoBMC},
	}}
	rows := plannedRows(p, []store.Node{
		{Cluster: "demo", Name: "a", Run: "r0", State: "Failed"}, // of another run
		{Cluster: "demo", Name: "c", Run: "r1", State: "Booting", Since: since, Attempts: 2},
	})
	want := []struct{ name, state, goal, cause string }{
		{"a", "Pending", "Ready", ""}, {"c", "Booting", "Maintenance", ""}, {"d", "Installed", "Installed", ""},
		{"e", "Held", "", "identity"}, {"f", "Failed", "", "no BMC"},
	}
	if len(rows) != len(want) {
		t.Fatalf("%d rows, want %d", len(rows), len(want))
	}
	for i, w := range want {
		if r := rows[i]; r.Name != w.name || r.State != w.state || r.Goal != w.goal || r.Cause != w.cause {
			t.Errorf("row %d is %+v, want %v", i, r, w)
		}
	}
	if r := rows[1]; !r.Since.Equal(since) || r.Attempts != 2 {
		t.Errorf("the resumed node is %+v", r)
	}
	facts := make([]string, 0, len(rows[0].Facts))
	for _, f := range rows[0].Facts {
		facts = append(facts, f.Label+"="+f.Value)
	}
	if text := strings.Join(facts, " "); !strings.Contains(text, "machine=Dell R650") || !strings.Contains(text, "goal=ready") {
		t.Errorf("the facts are %s", text)
	}
}
