package clustercmd

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/safety/finding"
)

func TestAFindingOfSeveralNodesIsShownOnce(t *testing.T) {
	t.Parallel()
	of := func(node, text string) finding.Finding { return finding.Find(finding.CodeDowngrade, node, "%s", text) }
	got := foldFindings([]finding.Finding{of("", "a"), of("n1", "b"), of("n2", "b"), of("n2", "c"), of("n3", "b"), of("n3", "b")})
	if diff := cmp.Diff([]finding.Finding{of("", "a"), of("n[1-3]", "b"), of("n2", "c")}, got); diff != "" {
		t.Error(diff)
	}
}
