package cluster

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/talos-provision/provision/internal/util/release"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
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
		software     upgrade.Software
		state        upgrade.State
		target, want string
	}{
		{upgrade.SoftwareTalos, upgrade.Rebooting, "v1.13.9", "v1.12.4"},
		{upgrade.SoftwareTalos, upgrade.Upgraded, "v1.13.9", "v1.13.9"},
		{upgrade.SoftwareKubernetes, upgrade.Upgraded, "v1.36.0", "v1.13.9"},
		{upgrade.SoftwareTalos, upgrade.Failed, "v1.14.1", "v1.13.9"},
	} {
		target, err := release.ParseVersion(step.target)
		if err != nil {
			t.Fatal(err)
		}
		runs := runStore{&Upgrade{Options: Options{State: state}, software: step.software, effects: newEffects(state)}}
		record := upgrade.Record{Cluster: "a", Node: "n1", State: step.state, Target: target, Since: time.Now()}
		if err := runs.Record(t.Context(), record, store.Event{}); err != nil {
			t.Fatal(err)
		}
		nodes, err := state.Status("a")
		if err != nil || len(nodes) != 1 || nodes[0].TalosVersion != step.want {
			t.Errorf("%s in %s: the status is %+v, %v; want Talos %s", step.software.At(target), step.state, nodes, err, step.want)
		}
	}
}
