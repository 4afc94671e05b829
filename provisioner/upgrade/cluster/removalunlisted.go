package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/internal/unmanaged"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/web"
)

// standIn returns a node for a member whose file was deleted, so that its removal passes the same guards. The node has no
// BMC, because only the file knew its credentials and its certificate.
func (u *Upgrade) standIn(ctx context.Context, r web.RemovalRequest) (inventory.Node, error) {
	_, unknown := u.Tree.Select(inventory.Selection{Cluster: r.Cluster, Nodes: []string{r.Node}}) // it suggests similar names
	unknown = web.Invalid(cmp.Or(unknown, fmt.Errorf("the inventory has no node %s in cluster %s", r.Node, r.Cluster)), "")
	siblings := u.live.Nodes()
	if len(siblings) == 0 || u.live.CheckAccess(siblings[0]) != nil {
		return inventory.Node{}, unknown
	}
	u.noBMC = true
	if err := u.identify(ctx); err != nil {
		return inventory.Node{}, err
	}
	members, err := u.findUnmanaged(ctx)
	if err != nil {
		return inventory.Node{}, err
	}
	i := slices.IndexFunc(members, func(m unmanaged.Member) bool { return m.Name == r.Node })
	switch {
	case i < 0:
		return u.interruptedStandIn(r, unknown)
	case r.ToMaintenance:
		return inventory.Node{}, web.Invalid(errors.New(r.Node+" has no file in the inventory, so it could not be installed again"), "restore its file, or omit --to-maintenance")
	case !members[i].Removable:
		return inventory.Node{}, web.Invalid(errors.New(members[i].Text()), members[i].Remedy())
	}
	m := members[i]
	return nodeWith(r, m.Address, completeFacts(m, u.live.Talos(siblings[0]).Inspect(ctx, m.Address))), nil
}

// completeFacts adds what the member's own Talos reports, because the state may only have serials that Talos cannot prove.
// It replaces no value of the state, so another machine under that name is refused (I14).
func completeFacts(m unmanaged.Member, seen talos.Running) identity.Facts {
	switch {
	case !seen.Reached || cmp.Or(seen.Kubernetes.Name, seen.Hostname) != m.Name:
		return m.Facts
	case !m.Recorded: // the UUID of a container's Node is that of its host
		return seen.Facts
	}
	facts := m.Facts
	if facts.UUID = cmp.Or(facts.UUID, seen.Facts.UUID); len(facts.MACs) == 0 {
		facts.MACs = seen.Facts.MACs
	}
	return facts
}

// interruptedStandIn is for a removal that has left nothing of the node in the cluster, and has not recorded that yet (I8).
func (u *Upgrade) interruptedStandIn(r web.RemovalRequest, unknown error) (inventory.Node, error) {
	known, err := machines.Load(u.State)
	if err != nil {
		return inventory.Node{}, err
	}
	if m, found := known.BeingRemoved(u.Tree.Nodes, r.Cluster, r.Node); found {
		return nodeWith(r, cmp.Or(m.Address, m.IP), m.Facts), nil
	}
	return inventory.Node{}, unknown
}

func nodeWith(r web.RemovalRequest, address string, f identity.Facts) inventory.Node {
	n := inventory.Node{Cluster: r.Cluster, Name: r.Node, IP: address, Serial: f.Serial, BoardSerial: f.BoardSerial, UUID: f.UUID, MACs: f.MACs}
	if !n.NamesHardware() {
		n.NodeID = f.NodeID
	}
	return n
}

// withStandIn returns the options of an inventory that has the node, with the credentials of a sibling.
func (o Options) withStandIn(standIn, sibling inventory.Node) Options {
	access := o.Access
	o.standIns = []inventory.Node{standIn}
	o.Access = func(n inventory.Node) (*talos.Access, error) {
		if n.ID() == standIn.ID() {
			n = sibling
		}
		return access(n)
	}
	return o
}
