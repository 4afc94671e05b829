package rollout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/approval"
)

// breakingFindings refuses the breaking changes that nobody has accepted. It is one finding for all nodes, so that
// its flag is complete: only a control plane has the issuer.
func breakingFindings(plan Plan) []finding.Finding {
	var all, harms []string
	refused := map[string][]string{}
	for _, n := range slices.Concat(plan.with(ActionUpgrade), plan.with(ActionResume)) {
		d := n.machine.Drift
		all = append(all, d.Breaks...)
		for _, name := range d.Breaks {
			if !slices.Contains(d.Accepted, name) {
				refused[name] = append(refused[name], n.Node)
			}
		}
	}
	slices.Sort(all)
	all = slices.Compact(all)
	for _, name := range all {
		switch nodes := refused[name]; len(nodes) {
		case 0:
		case 1:
			harms = append(harms, fmt.Sprintf("%s on %s (%s)", name, nodes[0], compare.Harm(name)))
		default:
			harms = append(harms, fmt.Sprintf("%s on %s and %d more (%s)", name, nodes[0], len(nodes)-1, compare.Harm(name)))
		}
	}
	if len(harms) == 0 {
		return nil
	}
	f := finding.Find(finding.CodeConfigBreaking, "", "the change is breaking: %s", strings.Join(harms, "; "))
	f.Hint = "revert it, or accept it with " + advice.ConfigApply.Of(plan.Cluster).With("--allow-breaking", strings.Join(all, ",")).Inline() + "; the daemon never makes such a change"
	return []finding.Finding{f}
}

// withBreaking adds the accepted breaking changes of a node to the changes that its approval names.
func withBreaking(changes []approval.Change, accepted []string) []approval.Change {
	for _, name := range accepted {
		if change := approval.Breaking(name); !slices.Contains(changes, change) {
			changes = append(changes, change)
		}
	}
	return changes
}
