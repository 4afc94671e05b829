package machineconfig_test

import (
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// A path is checked once, when its commit arrives, and used later.
func TestAPathIsTheSameWheneverItIsFilledIn(t *testing.T) {
	t.Parallel()
	source := machineconfig.Source{Inventory: "/nodes"}
	n := inventory.Node{Name: "n1", IP: "10.0.0.1", Netmask: "24", MACs: []string{"0c:c4:7a:00:00:01"}}
	checked, err := source.Path(n, "machineConfig", "{{ .link }}.yaml")
	if used, _ := source.Path(n.BootedFrom("0c:c4:7a:00:00:02"), "machineConfig", "{{ .link }}.yaml"); err != nil || used != checked {
		t.Errorf("%s was checked and %s is used; error %v", checked, used, err)
	}
	if path, err := source.Path(n, "machineConfig", `{{ printf "%[1]p" .labels }}`); err == nil {
		t.Errorf("the path has an address: %s", path)
	}
	if path, err := source.Path(n, "machineConfig", `{{ printf "%s-prod%%p" .name }}`); err != nil || path != "/nodes/n1-prod%p" {
		t.Errorf("path %s, error %v", path, err)
	}
}
