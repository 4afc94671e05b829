package remove

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/unmanaged"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// unlistedNode stands in for a file that was deleted, or has moved to another cluster. machine is the ID of its machine in the state, or "".
type unlistedNode struct {
	inventory.Node
	machine string
}

// useStandIn gives the removal a handle on the cluster that has a node for the deleted file.
func (r *Removal) useStandIn(ctx context.Context) error {
	defer r.u.Lost(nil)
	standIn, err := standIn(ctx, r.u, r.RemovalRequest)
	if err != nil {
		return err
	}
	r.u = cluster.Open(ctx, r.u.WithStandIn(standIn.Node, r.live.Nodes()[0]))
	r.node, r.unlisted, r.live = standIn.Node, standIn.machine, r.u.Live
	return nil
}

// standIn returns a node for a member whose file was deleted, so that its removal passes the same guards. The node has no
// BMC, because only the file knew its credentials and its certificate. That of a moved file has one.
func standIn(ctx context.Context, u *cluster.Upgrade, r api.RemovalRequest) (unlistedNode, error) {
	_, unknown := u.Tree.Select(inventory.Selection{Cluster: r.Cluster, Nodes: []string{r.Node}}) // it suggests similar names
	unknown = api.Invalid(cmp.Or(unknown, fmt.Errorf("the inventory has no node %s in cluster %s", r.Node, r.Cluster)), "")
	siblings := u.Live.Nodes()
	if len(siblings) == 0 || u.Live.CheckAccess(siblings[0]) != nil {
		return unlistedNode{}, unknown
	}
	u.NoBMC = true
	if err := u.Identify(ctx); err != nil {
		return unlistedNode{}, err
	}
	members, err := u.FindUnmanaged(ctx)
	if err != nil {
		return unlistedNode{}, err
	}
	i := slices.IndexFunc(members, func(m unmanaged.Member) bool { return m.Name == r.Node })
	switch {
	case i < 0:
		return interruptedStandIn(u, r, unknown)
	case r.ToMaintenance:
		return unlistedNode{}, api.Invalid(errors.New(r.Node+" has no file in "+r.Cluster+", so it could not be installed there again"), "restore its file, or omit --to-maintenance")
	case !members[i].Removable:
		return unlistedNode{}, api.Invalid(errors.New(members[i].Text()), members[i].Remedy())
	case members[i].MovedFile != nil:
		return movedStandIn(r, members[i].Address, *members[i].MovedFile), nil
	}
	m := members[i]
	return unlistedNode{nodeWith(r, m.Address, completeFacts(m, u.Live.Talos(siblings[0]).Inspect(ctx, m.Address))), m.Machine}, nil
}

// movedStandIn has the machine of a moved file, and nothing of its new cluster. Since it lacks install: true, the removal
// ends without a hold, and the new cluster can install the machine.
func movedStandIn(r api.RemovalRequest, address string, moved inventory.Node) unlistedNode {
	n := nodeWith(r, address, moved.Facts())
	n.File = moved.File
	n.BMC = moved.BMC
	return unlistedNode{Node: n}
}

// completeFacts adds what the member's own Talos reports, because the state may only have serials that Talos cannot prove.
// It replaces no value of the state, so another machine under that name is refused (I14).
func completeFacts(m unmanaged.Member, seen talos.Running) identity.Facts {
	switch {
	case !seen.Reached || cmp.Or(seen.Kubernetes.Name, seen.Hostname) != m.Name:
		return m.Facts
	case m.Machine == "": // the UUID of a container's Node is that of its host
		return seen.Facts
	}
	facts := m.Facts
	if facts.UUID = cmp.Or(facts.UUID, seen.Facts.UUID); len(facts.MACs) == 0 {
		facts.MACs = seen.Facts.MACs
	}
	return facts
}

// interruptedStandIn is for a removal that has left nothing of the node in the cluster, and has not recorded that yet (I8).
func interruptedStandIn(u *cluster.Upgrade, r api.RemovalRequest, unknown error) (unlistedNode, error) {
	known, err := machines.Load(u.State)
	if err != nil {
		return unlistedNode{}, err
	}
	if m, found := known.BeingRemoved(u.Tree.Nodes, r.Cluster, r.Node); found {
		return unlistedNode{nodeWith(r, cmp.Or(m.Address, m.IP), m.Facts), m.ID}, nil
	}
	for i, m := range known.FindAll(u.Tree.Nodes) {
		if m.Cluster == r.Cluster && m.Node == r.Node && m.IsLeaving() && u.Tree.Nodes[i].Cluster != r.Cluster {
			return movedStandIn(r, cmp.Or(m.Address, m.IP), u.Tree.Nodes[i]), nil
		}
	}
	stored, err := u.Live.Registry().Find(r.Cluster)
	if err != nil {
		return unlistedNode{}, err
	}
	i := slices.IndexFunc(stored.Open, func(j record.OpenJob) bool { return j.Kind == record.KindRemoval && j.Nodes == r.Node })
	if i >= 0 { // so it is no typo
		gone := fmt.Errorf("%s has no file, and is no longer a member of %s", r.Node, r.Cluster)
		return unlistedNode{}, api.Invalid(gone, "end its unfinished removal with `"+kinds.GiveUpCommand(r.Cluster, stored.Open[i].Run)+"`")
	}
	return unlistedNode{}, unknown
}

func nodeWith(r api.RemovalRequest, address string, f identity.Facts) inventory.Node {
	n := inventory.Node{Cluster: r.Cluster, Name: r.Node, IP: address, Serial: f.Serial, BoardSerial: f.BoardSerial, UUID: f.UUID, MACs: f.MACs}
	if !n.NamesHardware() {
		n.NodeID = f.NodeID
	}
	return n
}

// forgetUnlisted ends what the state has of the node's machines that no file names: its former boards, and that of a stand-in.
func (r *Removal) forgetUnlisted(e store.Event, wiped bool) error {
	tree := r.live.LoadedTree()
	if tree == nil { // every machine would seem to have no file
		return nil
	}

	files := slices.DeleteFunc(slices.Clone(tree.Nodes), func(n inventory.Node) bool { return n.File == "" })
	if err := machines.RemovePredecessors(r.live.State, files, e); err != nil || r.unlisted == "" {
		return err
	}
	return machines.RemovedUnlisted(r.live.State, r.unlisted, files, e, wiped)
}
