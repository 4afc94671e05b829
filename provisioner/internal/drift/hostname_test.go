package drift_test

import (
	"context"
	"slices"
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/internal/drift"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// leased is a node that has its hostname from DHCP.
type leased string

func (leased) Configs(context.Context, string) (active, stored []byte, err error) {
	return []byte("machine: {type: worker}"), nil, nil
}

func (l leased) Inspect(context.Context, string) talos.Running {
	return talos.Running{Hostname: string(l)}
}

func TestAHostnameMayOnlyBePinnedToTheOneThatTheNodeReports(t *testing.T) {
	t.Parallel()
	wanted, err := machineconfig.Parse([]byte("machine: {type: worker, network: {hostname: a}}"))
	if err != nil {
		t.Fatal(err)
	}
	for node, want := range map[leased][]string{"a": nil, "b": {"hostname"}, "": {"hostname"}} {
		d, err := drift.Of(t.Context(), node, "node", inventory.Node{}, wanted)
		if err != nil || len(d.Keys) != 1 || !slices.Equal(d.Breaks(), want) {
			t.Errorf("a node called %q: %v, %v", node, d.Keys, err)
		}
	}
}
