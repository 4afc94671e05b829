package web_test

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// adopting has a machine without a node record, because no run has installed it.
type adopting struct{ *fake }

func (adopting) StoredMachines(context.Context) ([]store.Machine, error) {
	return []store.Machine{{ID: "m2", Cluster: "prod", Node: "node-02", Facts: identity.Facts{Serial: "S2"}, ConfiguredBy: "adoption"}}, nil
}

func (adopting) PendingRestores(context.Context) (api.PendingRestores, error) {
	return api.PendingRestores{Unfinished: []api.UnfinishedRestore{}, Stale: []api.StaleMachine{}}, nil
}

func (adopting) Outlets(context.Context) ([]store.Outlet, error) { return nil, nil }

func TestI23AClientKnowsTheAdoptedMachinesOfItsDaemon(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(t.TempDir(), "s")
	serve(t, adopting{newFake()}, web.Options{Socket: socket})
	known, err := clientOf(t, client.Endpoint{Socket: socket}).Machines(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if found := known.Find(inventory.Node{Cluster: "prod", Name: "node-02", Serial: "S2"}, identity.Facts{}); found.Installed() == "" {
		t.Errorf("a dead worker would count as no member: %+v", found)
	}
}
