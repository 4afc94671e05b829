package daemon

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

func TestTheDaemonOfACommandKeepsTheSweepsOfSeveralClusters(t *testing.T) {
	t.Parallel()

	sweepOf := func(cluster string, age time.Duration) *sweep {
		return &sweep{
			health:   map[string]api.NodeHealth{cluster + "/n1": {Status: lifecycle.Healthy}},
			clusters: []api.ClusterHealth{{Cluster: cluster}},
			at:       time.Now().Add(-age),
		}
	}

	for answersOnce, want := range map[bool]int{true: 3, false: 2} {
		d, l := watching(t), &leading{}
		d.prober.answersOnce = answersOnce

		d.prober.keepSweep(l, "old", sweepOf("old", time.Hour))
		d.prober.keepSweep(l, "a", sweepOf("a", time.Second))
		d.prober.keepSweep(l, "b", sweepOf("b", 0))

		if all := l.swept.Load(); len(all.health) != want || len(all.clusters) != want {
			t.Errorf("if it answers once (%t), it has %+v", answersOnce, all)
		}
	}
}

func TestAPreviewNeverReplacesTheResultOfASweep(t *testing.T) {
	t.Parallel()

	l := &leading{}
	l.ownSweeps.previews.Store("a/n1", api.NodeHealth{Status: lifecycle.Healthy})

	for reason, want := range map[string]lifecycle.Health{
		api.ReasonNotProbed: lifecycle.Healthy, reasonStale: lifecycle.Healthy, "KubernetesAPIDown": lifecycle.HealthUnknown,
	} {
		if got := l.orPreview("a/n1", api.NodeHealth{Status: lifecycle.HealthUnknown, Reason: reason}); got.Status != want {
			t.Errorf("%s: the node is %s, want %s", reason, got.Status, want)
		}
	}
}
