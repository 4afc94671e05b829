package allowlist

import (
	"testing"

	"github.com/talos-provision/provision/inventory"
)

func TestThePatchesOfARoleAreJudgedOnceTheNodeHasOne(t *testing.T) {
	t.Parallel()
	n := inventory.Node{Name: "n1", Cluster: "prod", SecretsBundle: "secrets.yaml", ConfigPatches: []string{"../../outside/{{ .labels.role }}/"}}
	if found := (Allowed{}).Refusals(Remedy{}, "/repository", "/repository/nodes", []inventory.Node{n}); len(found) > 0 {
		t.Errorf("a node without a role is refused:\n%s", found)
	}
	n.Labels = map[string]string{"role": "worker"}
	if found := (Allowed{}).Refusals(Remedy{}, "/repository", "/repository/nodes", []inventory.Node{n}); len(found) != 1 {
		t.Errorf("a folder outside of the repository gives:\n%s", found)
	}
}
