package session

import (
	"testing"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
)

func TestOnlyCommitsThatAreNotVerifiedNeedAPermission(t *testing.T) {
	t.Parallel()
	const url = "https://git.example/nodes"
	for name, tt := range map[string]struct {
		from           settings.Git
		folder, config string
		refused        bool
	}{
		"verified commits":        {settings.Git{URL: url, VerifyKeys: []string{"keys"}}, "/tree", "/host/a", false},
		"a folder":                {settings.Git{}, "/tree", "/host/a", false},
		"anybody's commits":       {settings.Git{URL: url}, "/tree", "/host/a", true},
		"in the root":             {settings.Git{URL: url}, "/tree", "a", false},
		"above the root":          {settings.Git{URL: url, Path: "."}, "/tree", "../a", true},
		"beside the inventory":    {settings.Git{URL: url, Path: "site/nodes/"}, "/tree/site/nodes", "../../a", false},
		"beside the repository":   {settings.Git{URL: url, Path: "site/nodes/"}, "/tree/site/nodes", "../../../a", true},
		"allowed by the operator": {settings.Git{URL: url, Allow: map[string][]string{"machineConfig": {"/host"}}}, "/tree", "/host/a", false},
	} {
		if found := PolicyOf(tt.from).CheckReach(allowlist.Remedy{}, tt.folder, []inventory.Node{{Name: "n1", MachineConfig: tt.config}}); found.HasErrors() != tt.refused {
			t.Errorf("%s: found %v, want it refused: %t", name, found, tt.refused)
		}
	}
}

func TestASignedCommitOnlyNamesListedBMCs(t *testing.T) {
	t.Parallel()
	git := settings.Git{URL: "https://git.example/nodes", VerifyKeys: []string{"keys"}, Allow: map[string][]string{"bmc.address": {"10.9.0.0/24"}}}
	for address, refused := range map[string]bool{"10.9.0.7": false, "10.90.0.7": true} {
		if found := PolicyOf(git).CheckReach(allowlist.Remedy{}, "/tree", []inventory.Node{{Name: "n1", BMC: inventory.BMC{Address: address}}}); found.HasErrors() != refused {
			t.Errorf("%s: found %v, want it refused: %t", address, found, refused)
		}
	}
}
