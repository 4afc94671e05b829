package cluster

import (
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// The request has every flag, as if somebody had changed a node between the plan and its turn.
func TestI18NothingBreakingIsSentThatTheStoredApprovalLacks(t *testing.T) {
	t.Parallel()
	state, err := store.Open(filepath.Join(t.TempDir(), "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = state.Close() })
	u := &Upgrade{Options: Options{State: state, Request: api.UpgradeRequest{Cluster: "a", AllowBreaking: "subnets,volumes"}}}
	u.claimed.Store(true)
	approved := approval.Plan{Machines: []approval.Machine{{Node: "n1", Target: "digest", Changes: []approval.Change{"config", approval.Breaking("subnets")}}}}
	if err := (RunStore{u}).SaveRun(t.Context(), rollout.Run{ID: "run", Cluster: "a", Approved: &approved}); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		node, config, breaks string
		sent                 bool
	}{
		{"n1", "digest", "subnets", true},
		{"n2", "digest", "", true},
		{"n1", "digest", "subnets,volumes", false},
		{"n1", "another", "subnets", false},
		{"n2", "digest", "subnets", false},
	} {
		found := compare.Node{Drift: compare.Drift{Keys: []compare.Key{{Breaks: tt.breaks}}}}
		if err := u.mayBreak(t.Context(), rollout.Record{Node: tt.node, Config: tt.config}, found); (err == nil) != tt.sent {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

func TestAnEndpointThatMovesWithItsNodeIsCheckedWhereTheNodeIs(t *testing.T) {
	t.Parallel()
	tree := &inventory.Tree{Nodes: []inventory.Node{{Cluster: "a", Name: "n1", IP: "192.0.2.2"}}}
	u := Open(t.Context(), Options{Tree: tree, Request: api.UpgradeRequest{Cluster: "a"}})
	u.Live.MoveMember("n1", "192.0.2.1")
	for endpoint, want := range map[string]string{"https://192.0.2.2:6443": "https://192.0.2.1:6443", "https://192.0.2.3:6443": "https://192.0.2.3:6443"} {
		if got := u.beforeMove(endpoint); got != want {
			t.Errorf("%s is checked at %s, want %s", endpoint, got, want)
		}
	}
}
