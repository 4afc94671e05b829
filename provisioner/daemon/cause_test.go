package daemon

import (
	"testing"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
)

func TestOnlyTheOneCommitAfterASyncedOneIsBlamed(t *testing.T) {
	t.Parallel()
	cache := newComparisonCache()
	cache.keepComparison(api.Comparison{Cluster: "demo"}, nil, source.Generation{Commit: &source.Commit{Hash: "a"}})
	for parent, want := range map[string]string{"a": "a..c", "b": ""} {
		if got := cache.findCause("demo", source.Generation{Commit: &source.Commit{Hash: "c", Parent: parent}}); got != want {
			t.Errorf("after %s: the cause is %q, want %q", parent, got, want)
		}
	}
}
