package inventory_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory"
)

// A machine whose file has a different extension would silently be missing from every plan.
func TestFilesThatLookLikeNodesAndAreNotReadAreTold(t *testing.T) {
	t.Parallel()
	dir := tree(t, map[string]string{
		"c/n1.yaml": "", "c/silo-5.YAML": "", "c/silo-6.yaml.txt": "", "c/Silo-7.Yml": "", "c/racks.csv": "", "c/Racks.XLSX": "",
		"c/README.md": "", "c/notes.txt": "", "c/n2.yaml.orig": "", "c/_old.csv": "", "c/.hidden.csv": "", "_configs/a.csv": "",
	})
	read, findings, err := inventory.Load(dir)
	if err != nil || len(read.Nodes) != 1 {
		t.Fatalf("%v, nodes %+v", err, read)
	}
	hints := map[string]string{}
	for _, f := range findings {
		if f.Rule == inventory.RuleIgnored && f.Severity == inventory.Warning {
			hints[f.File] = f.Hint
		}
	}
	want := map[string]string{
		"c/silo-5.YAML": "rename it to silo-5.yaml", "c/silo-6.yaml.txt": "rename it to silo-6.yaml", "c/Silo-7.Yml": "rename it to Silo-7.yaml",
		"c/racks.csv":  "generate node files from it: provision inventory import FILE --cluster NAME --write",
		"c/Racks.XLSX": "generate node files from it: provision inventory import FILE --cluster NAME --write",
	}
	if diff := cmp.Diff(want, hints); diff != "" {
		t.Errorf("files that are not read (-want +got):\n%s", diff)
	}
}
