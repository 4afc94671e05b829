package machineconfig

import (
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"gopkg.in/yaml.v3"
)

// expanded counts the values below a node by following each alias, until the budget is spent.
func expanded(n *yaml.Node, budget *int) {
	if *budget--; *budget >= 0 && n.Alias != nil {
		*budget++
		expanded(n.Alias, budget)
	}
	for i := 0; i < len(n.Content) && *budget >= 0; i++ {
		expanded(n.Content[i], budget)
	}
}

// FuzzMeasure checks that an accepted text is within the limits for another parser too, and that the library survives it.
func FuzzMeasure(f *testing.F) {
	for _, seed := range []string{"machine: {a: &a [x, y], b: [*a, *a]}\n---\nkind: B\n", "a: &a [*a]", `[{"op": "add", "path": "/a", "value": [[1]]}]`, "a: &a {b: c}\nd: {<<: *a}\n"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, err := measure(data); err != nil {
			return
		}
		if root, _ := anyYAML(data); root != nil {
			budget := maxValues
			if expanded(root, &budget); budget < 0 {
				t.Fatal("it has more values than the limit")
			}
		}
		_, _ = configpatcher.LoadPatch(data) // most texts are no patch
	})
}
