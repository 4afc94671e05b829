package cluster

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestTheStatusHasTheVersionOfTheLastFinishedTalosUpgrade(t *testing.T) {
	t.Parallel()
	state, err := store.Open(filepath.Join(t.TempDir(), "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = state.Close() })
	if err := state.Record(store.Node{Cluster: "a", Name: "n1", State: "Ready", TalosVersion: "v1.12.4"}, store.Event{}); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		software     rollout.Software
		state        lifecycle.State
		target, want string
	}{
		{rollout.SoftwareTalos, lifecycle.Rebooting, "v1.13.9", "v1.12.4"},
		{rollout.SoftwareTalos, lifecycle.Upgraded, "v1.13.9", "v1.13.9"},
		{rollout.SoftwareKubernetes, lifecycle.Upgraded, "v1.36.0", "v1.13.9"},
		{rollout.SoftwareTalos, lifecycle.Failed, "v1.14.1", "v1.13.9"},
	} {
		target, err := release.ParseVersion(step.target)
		if err != nil {
			t.Fatal(err)
		}
		runs := RunStore{&Upgrade{Options: Options{State: state}, Software: step.software, effects: newEffects(state)}}
		record := rollout.Record{Cluster: "a", Node: "n1", State: step.state, Target: target, Since: time.Now()}
		if err := runs.Record(t.Context(), record, store.Event{}); err != nil {
			t.Fatal(err)
		}
		nodes, err := state.Status("a")
		if err != nil || len(nodes) != 1 || nodes[0].TalosVersion != step.want {
			t.Errorf("%s in %s: the status is %+v, %v; want Talos %s", step.software.At(target), step.state, nodes, err, step.want)
		}
	}
}
