package machineconfig

import (
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
)

// ofPatches are the rules whose findings are at a line of a patch.
var ofPatches = []inventory.Rule{inventory.RuleConfigKube, inventory.RuleConfigTalos, inventory.RuleConfigPatch, inventory.RuleConfigIncomplete}

// once merges the findings about a patch that differ only in their node.
type once struct {
	findings inventory.Findings
	same     map[inventory.Finding]*repeated
}

type repeated struct {
	index, others int
	node          string
}

func (o *once) add(n inventory.Node, findings inventory.Findings) {
	for _, f := range findings {
		key := f
		key.Message = strings.Replace(f.Message, " "+n.ID()+" ", "", 1)
		switch first := o.same[key]; {
		case key == f || !slices.Contains(ofPatches, f.Rule):
		case first == nil:
			o.same[key] = &repeated{index: len(o.findings), node: n.ID()}
		case first.node != n.ID():
			first.others++
			continue
		}
		o.findings = append(o.findings, f)
	}
}

func (o *once) merged() inventory.Findings {
	for _, r := range o.same {
		if r.others > 0 {
			f := &o.findings[r.index]
			f.Message = strings.Replace(f.Message, " "+r.node+" ", fmt.Sprintf(" %s (and %d more) ", r.node, r.others), 1)
		}
	}
	return o.findings
}
