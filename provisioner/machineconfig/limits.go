package machineconfig

import (
	"time"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory"
)

// extents spares parsing a shared patch once more for each node.
var extents = memo.Table[input.Extent]{Keep: 5 * time.Minute, Size: memo.PerNode}

// withinLimits returns the extent of a part, or an error if no library may see it.
func withinLimits(n inventory.Node, p Part) (input.Extent, error) {
	e, err := extents.Get(memo.KeyOf([]byte(p.File), p.Data), func() (input.Extent, error) { return input.MeasureConfig(p.File, p.Data) })
	if err != nil {
		return e, inputProblem(n, p.field, err)
	}
	return e, nil
}
