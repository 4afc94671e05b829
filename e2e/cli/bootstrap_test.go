package cli_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/api"
)

// I6: if a control plane node fails before it was seen in maintenance, it may hold the data of an
// earlier cluster. The other nodes wait for it. After it is repaired, the next run continues
// without a power cycle of the installed nodes.
func TestI6AControlPlaneThatFailsHoldsTheBootstrapUntilItIsMended(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "waits until a timeout has passed")
	f := newClusters(t, func(m *fleet.Machine) { m.Mute = m.Name == "node-02" }, fleet.Cluster{Name: "prod", ControlPlanes: 2, Workers: 1})
	edit(t, f, "provision.yaml", "bootTimeout: 2m", "bootTimeout: 20s")
	edit(t, f, "provision.yaml", "readyTimeout: 2m", "readyTimeout: 10s")
	edit(t, f, "provision.yaml", "attempts: 2", "attempts: 1")
	r, last := provisionCluster(t, f, "prod")
	causes := map[string]string{}
	for node, e := range last {
		causes[node] = e.State + ": " + e.Message
	}
	want := map[string]string{
		"node-01": "Failed: " + string(api.CauseBootstrap), "node-02": "Failed: " + string(api.CauseNoDHCP),
		// A worker does not answer until a control plane node signs its certificate.
		"node-03": causes["node-03"],
	}
	if diff := cmp.Diff(want, causes); diff != "" || r.status != exitFailed || !strings.Contains(last["node-01"].Error, "node-02") {
		t.Fatalf("status %d, %s; last states (-want +got):\n%s", r.status, last["node-01"].Error, diff)
	}
	if n := bootstraps(f); n != 0 {
		t.Fatalf("etcd was bootstrapped %d times, although node-02 may hold the data of an earlier cluster", n)
	}

	mended := f.Machines()[1]
	if err := mended.PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	mended.Mute = false
	edit(t, f, "provision.yaml", "readyTimeout: 10s", "readyTimeout: 2m")
	r, last = provisionCluster(t, f, "prod")
	if diff := cmp.Diff(map[string]string{"node-01": "Ready", "node-02": "Ready", "node-03": "Ready"}, states(last)); diff != "" || r.status != exitDone {
		t.Errorf("after the repair: status %d, last states (-want +got):\n%s\n%s", r.status, diff, r.err)
	}
	if n := bootstraps(f); n != 1 {
		t.Errorf("etcd was bootstrapped %d times, want once", n)
	}
	if diff := cmp.Diff([]int{1, 2, 1}, powerOns(f)); diff != "" {
		t.Errorf("power-ons (-want +got):\n%s", diff)
	}
}
