package observation

import (
	"context"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/talos"
)

// removedTimeout is how long a removed node has to answer. It is still asked, because another tool may have
// joined it again.
const removedTimeout = time.Second

// Removed reports whether the machine of a node has left its cluster, and no run may install it again yet.
func Removed(known *machines.Known, n inventory.Node) bool {
	found := known.Find(n, identity.Facts{})
	return !found.Removed.IsZero() && (!n.Install || found.Hold != nil && found.Hold.Removed)
}

// staysAway reports whether a removed node is silent, as it should be. It is then not searched for, unless
// it is about to be wiped.
func (o *Observer) staysAway(ctx context.Context, t Target) bool {
	if t.Loss || !Removed(o.Known, t.Node) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, removedTimeout)
	defer cancel()
	found := o.Known.Find(t.Node, identity.Facts{})
	hosts := o.leadsOf(&Machine{Node: t.Node, Known: found}).List()
	return !slices.ContainsFunc(hosts, func(host string) bool { return o.Probe(ctx, host).State != talos.Unreachable })
}
