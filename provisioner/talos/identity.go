package talos

import (
	"context"
	"errors"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/resources/cluster"

	"github.com/talos-provision/provision/inventory/identity"
)

// readIdentity reads what identifies a configured node. c must be authenticated, because anybody can
// claim a node ID (I5). The ID is only read when the node is known to have no hardware identity, so
// that it never stands in for one that could not be read (I14).
func readIdentity(ctx context.Context, c *session, facts *identity.Facts) error {
	if err := errors.Join(readSystem(ctx, c, facts), readMACs(ctx, c, facts)); err != nil || facts.HasHardware() {
		return err
	}
	r, err := safe.StateGetByID[*cluster.Identity](ctx, c.State(), cluster.LocalIdentity)
	if err != nil {
		return unlessAbsent("the node ID", err)
	}
	facts.NodeID = r.TypedSpec().NodeID
	return nil
}
