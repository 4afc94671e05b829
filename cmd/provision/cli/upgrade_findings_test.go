package cli

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/job/rollout"
)

func TestAFindingOfSeveralNodesIsShownOnce(t *testing.T) {
	t.Parallel()
	of := func(node, text string) rollout.Finding { return rollout.Find(rollout.CodeDowngrade, node, "%s", text) }
	got := foldFindings([]rollout.Finding{of("", "a"), of("n1", "b"), of("n2", "b"), of("n2", "c"), of("n3", "b"), of("n3", "b")})
	if diff := cmp.Diff([]rollout.Finding{of("", "a"), of("n[1-3]", "b"), of("n2", "c")}, got); diff != "" {
		t.Error(diff)
	}
}
