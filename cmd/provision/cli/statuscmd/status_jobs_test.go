package statuscmd

import (
	"slices"
	"testing"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestStatusShowsAFailedJobThatNothingElseExplains(t *testing.T) {
	t.Parallel()
	failed := func(cluster string, nodes int) store.Past {
		return store.Past{Cluster: cluster, Outcome: store.PastFailed, Failed: nodes, Error: "no image"}
	}
	history := []store.Past{
		{Cluster: "repeated", Outcome: store.PastDone},
		failed("repeated", 0), failed("by-a-node", 1), failed("blocked", 0), failed("no-daemon", 0), failed("behind", 0),
	}
	conditions := []api.Condition{{Cluster: "blocked", Status: api.ConditionBlocked}, {Cluster: "behind", Status: api.ConditionOutOfSync}}
	want := []store.Past{failed("no-daemon", 0), failed("behind", 0)}
	if got := findUnexplainedFailures(history, conditions); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
