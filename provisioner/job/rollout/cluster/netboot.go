package cluster

import (
	"context"
	"errors"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
)

// The ways to install a new version. With MethodDisk, the node writes it to its disk and reboots. With MethodPXE, the
// node first boots it from the network, and then writes it to its disk.
const (
	MethodDisk = "disk"
	MethodPXE  = "pxe"
)

// netBooter boots nodes from the network once, without a new installation.
type netBooter struct{ u *Upgrade }

var _ rollout.NetBoot = netBooter{}

// node returns a node with the version that it will boot. A schematic replaces that of the inventory, unless it is empty.
func (b netBooter) node(name string, target release.Version, schematic string) (inventory.Node, error) {
	n, err := b.u.Live.Node(name)
	n.TalosVersion = target.String()
	if schematic != "" && schematic != n.SchematicID {
		n.SchematicID, n.Schematic = schematic, nil
	}
	return n, err
}

func (b netBooter) May(name string, target release.Version) error {
	n, err := b.node(name, target, "")
	if err != nil {
		return err
	}
	if !n.Install {
		return errors.New("it is not marked install: true in the inventory, so it must not boot from the network")
	}
	return b.u.Controller.MayBootOver(n)
}

func (b netBooter) Boot(ctx context.Context, name string, target release.Version) error {
	turns, err := RunStore(b).Records(ctx, b.u.Request.Cluster, b.u.runID)
	if err != nil {
		return err
	}
	var schematic string
	if i := slices.IndexFunc(turns, func(r rollout.Record) bool { return r.Node == name }); i >= 0 {
		schematic = turns[i].Schematic
	}
	n, err := b.node(name, target, schematic)
	if err != nil {
		return err
	}
	last, err := RunStore(b).FindBoot(ctx, name)
	if err != nil {
		return err
	}
	return b.u.Controller.BootOver(ctx, restoreArguments(n, last))
}

// selectsOnlyLostNodes reports whether an upgrade has lost each node of the request.
func (u *Upgrade) selectsOnlyLostNodes() bool {
	return !slices.ContainsFunc(u.Live.Members(), func(n inventory.Node) bool {
		m := u.Live.Machine(n)
		isLost := m != nil && m.Known.Fallback != nil && !m.RunsConfig()
		return !isLost && !slices.Contains(u.Exclude, n.Name)
	})
}

// pullBootFiles downloads each version that the nodes of a plan will boot from the network.
func (u *Upgrade) pullBootFiles(ctx context.Context, plan rollout.Plan) error {
	begun, err := RunStore{u}.Records(ctx, plan.Cluster, plan.Continues)
	if err != nil {
		return err
	}
	var nodes []inventory.Node
	for _, p := range plan.Nodes {
		if p.Action == rollout.ActionExclude || p.Action == rollout.ActionHold {
			continue
		}
		for _, r := range begun {
			if p.Action == rollout.ActionResume && r.Node == p.Node { // the plan has no versions for such a node
				p.Stops, p.TargetSchematic = []release.Version{r.Target, plan.Target}, r.Schematic
			}
		}
		for _, stop := range p.Stops {
			if n, err := (netBooter{u}).node(p.Node, stop, p.TargetSchematic); err == nil {
				nodes = append(nodes, n)
			}
		}
	}
	return u.Pull(ctx, nodes)
}
