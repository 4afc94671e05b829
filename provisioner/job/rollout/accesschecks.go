package rollout

import (
	"errors"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

// firstStrict is the first version that refuses a client certificate without the extended key usage for clients
// (siderolabs/talos#12870).
var firstStrict = release.Version{Major: 1, Minor: 12, Patch: 4}

// accessFindings reports the faults of the talosconfigs. Many nodes share a talosconfig, so each is reported once.
func (p planner) accessFindings(plan Plan) []finding.Finding {
	var found []finding.Finding
	checked := map[*talos.Access]bool{}
	for _, m := range p.Machines {
		if m.Access == nil || checked[m.Access] {
			continue
		}
		checked[m.Access] = true
		for _, fault := range m.Access.Faults(time.Now()) {
			switch {
			case !errors.Is(fault, talos.ErrNoClientAuth):
				found = append(found, finding.Find(finding.CodeAccessExpires, "", "%v", fault))
			case slices.ContainsFunc(plan.Nodes, func(n PlanNode) bool { return n.machine.Access == m.Access && becomesStrict(n) }):
				found = append(found, finding.Find(finding.CodeNoClientAuth, "", "%v", fault))
			}
		}
	}
	return found
}

// becomesStrict says whether a stop will refuse a certificate that the node still accepts.
func becomesStrict(n PlanNode) bool {
	return n.Version.Compare(firstStrict) < 0 && slices.ContainsFunc(n.Stops, func(v release.Version) bool { return v.Compare(firstStrict) >= 0 })
}
