package machineconfig

import (
	"fmt"
	"slices"

	jsonpatch "github.com/evanphx/json-patch"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
)

// maxPatches limits the patches of one node.
const maxPatches = 256

// maxCopies limits the copy operations in the JSON patches of a node, because each can double the config.
const maxCopies = 16

// allowance is what the patches of one node have used of the limits, which hold for their sum too.
type allowance struct {
	extent          input.Extent
	patches, copies int
}

// take is called before a library reads a patch.
func (a *allowance) take(n inventory.Node, p Part) error {
	e, err := withinLimits(n, p)
	if err != nil {
		return err
	}
	a.extent, a.patches = a.extent.Plus(e), a.patches+1
	if a.patches > maxPatches {
		return overLimit(n, p, fmt.Errorf("is one of more than %d patches", maxPatches))
	}
	if err := input.Config.Check(p.File+", together with the patches before it,", a.extent); err != nil {
		return inputProblem(n, p.field, err)
	}
	return nil
}

func overLimit(n inventory.Node, p Part, err error) error {
	return problem(n, p.field, inventory.RuleConfigLimit, input.LimitHint(), "%s %w", p.File, err)
}

// steps returns what to apply for a patch. The config is measured after each step that may take it beyond a limit: each
// step of a JSON patch, and all others once the patches have enough values to fill a mapping.
func (a *allowance) steps(n inventory.Node, p Part, loaded configpatcher.Patch) (patch, error) {
	operations, isJSON := loaded.(jsonpatch.Patch)
	if !isJSON {
		return patch{Part: p, steps: []configpatcher.Patch{loaded}, measured: a.extent.MayExceedAMapping()}, nil
	}
	var steps []configpatcher.Patch
	for len(operations) > 0 {
		end := slices.IndexFunc(operations, func(o jsonpatch.Operation) bool { return o.Kind() == "copy" }) + 1
		if end == 0 {
			end = len(operations)
		} else if a.copies++; a.copies > maxCopies {
			return patch{}, overLimit(n, p, fmt.Errorf("has more than %d copy operations, together with the patches before it", maxCopies))
		}
		steps, operations = append(steps, operations[:end]), operations[end:]
	}
	return patch{Part: p, steps: steps, measured: true}, nil
}

// apply returns a config with the patch.
func (p patch) apply(n inventory.Node, config configpatcher.Input) (_ configpatcher.Input, err error) {
	for _, step := range p.steps {
		if config, err = configpatcher.Apply(config, []configpatcher.Patch{step}); err != nil {
			return nil, p.refuse(n, err)
		}
		if !p.measured {
			continue
		}
		data, err := config.Bytes()
		if err != nil {
			return nil, p.refuse(n, err)
		}
		if _, err := withinLimits(n, Part{field: p.field, File: "with " + p.File + ", the machine config", Data: data}); err != nil {
			return nil, err
		}
	}
	return config, nil
}
