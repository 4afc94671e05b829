package install

import (
	"fmt"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/talos"
)

// confirm checks that a Talos in maintenance runs on this node, in the right version (I5). If not,
// it returns the reason. In the whole fleet, the facts must match only this node. A serial that the
// boards of a chassis share proves nothing.
func (env *environment) confirm(n inventory.Node, o talos.Observation) string {
	if !o.Up() {
		return fmt.Sprintf("Talos is not ready in maintenance mode (stage %q)", o.Stage)
	}
	verdict := env.fleet.Match(o.Facts)
	switch {
	case verdict.Outcome == identity.Match && verdict.Name != n.ID():
		return fmt.Sprintf("a different machine responds: it is %s (%s)", verdict.Name, verdict.Reason)
	case verdict.Outcome == identity.Conflict:
		return "the machine that responds cannot be identified: " + verdict.Reason
	case verdict.Outcome == identity.Nobody:
		return fmt.Sprintf("a different machine responds: serial %q, UUID %q, MACs %v match no node in the inventory", o.Facts.Serial, o.Facts.UUID, o.Facts.MACs)
	}
	// Talos 1.9 cannot tell its version in maintenance.
	if o.Version != "" && n.TalosVersion != "" && o.Version != n.TalosVersion {
		return fmt.Sprintf("it runs Talos %s, not %s", o.Version, n.TalosVersion)
	}
	return ""
}
