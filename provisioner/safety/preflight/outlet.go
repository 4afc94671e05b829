package preflight

import (
	"fmt"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// These rules give a node the protection of the machine that its outlet has been shown to feed (I11).

// DescribeOutletOwner returns "" unless the outlet of a node has been shown to feed another machine.
func DescribeOutletOwner(m *observation.Machine) string {
	if m.Known.OutletOwner == nil {
		return ""
	}
	return fmt.Sprintf("when a run switched on its outlet %s, the machine of %s booted", m.Node.Power.Key(), m.Known.OutletOwner.NodeID())
}

// outletOwnerHeld ignores the hold of a removal, because the outlet of a removed machine usually goes to its replacement.
func outletOwnerHeld(r request) (text, hint string) {
	owner := r.Known.OutletOwner
	if owner == nil || owner.Hold == nil || owner.Hold.Removed {
		return "", ""
	}
	return DescribeOutletOwner(r.Machine) + ": " + owner.Hold.Text(owner.Cluster, owner.Node),
		fmt.Sprintf("fix power.parameters; if the cables were moved, first run %s", advice.Release.Of(owner.Cluster, owner.Node).Inline())
}

func outletOwnerStale(r request) (text, hint string) {
	owner := r.Known.OutletOwner
	if owner == nil || owner.Stale == nil || slices.ContainsFunc(r.Known.Maybe, func(m store.Machine) bool { return m.ID == owner.ID }) {
		return "", ""
	}
	return DescribeOutletOwner(r.Machine) + ": " + owner.Stale.Text(), "fix power.parameters; for that machine: " + owner.Stale.Remedy(owner.Cluster, owner.Node)
}
