package rollout_test

import (
	"cmp"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file has what git says about the nodes of a history.

// declaration is something that git names for every node, and that a kind of rollout brings about.
type declaration struct {
	software rollout.Software
	values   []string // that are committed, the newest last
	field    func(*inventory.Node) *string
	asks     func(api.UpgradeRequest) bool // the request is for this kind
	runs     func(*box) []string           // a value for each part of the node
}

// declared has a row for each kind of rolloutKinds that the daemon begins by itself. The others are among the acts.
var declared = []declaration{
	{
		rollout.SoftwareTalos,
		[]string{"v1.13.4", "v1.13.9", "v1.14.1"},
		func(n *inventory.Node) *string { return &n.TalosVersion },
		func(r api.UpgradeRequest) bool { return r.ToKubernetes == "" && !r.Config },
		func(b *box) []string { return []string{b.version} },
	},
	{
		rollout.SoftwareKubernetes,
		[]string{"v1.34.5", newKubernetes, "v1.36.3"},
		func(n *inventory.Node) *string { return &n.KubernetesVersion },
		func(r api.UpgradeRequest) bool { return r.ToKubernetes != "" },
		func(b *box) (versions []string) {
			for _, spec := range b.components() {
				versions = append(versions, talos.ImageVersion(spec.Image))
			}
			return versions
		},
	},
	{
		rollout.SoftwareConfig,
		[]string{"a/", "b/", "b/b"},
		func(n *inventory.Node) *string { return &n.MachineConfig },
		func(r api.UpgradeRequest) bool { return r.Config },
		func(b *box) []string { return []string{b.active().String(), b.stored.String()} },
	},
}

func (d declaration) in(tree *inventory.Tree) string { return *d.field(&tree.Nodes[0]) }

func declarationOf(software rollout.Software) (declaration, bool) {
	i := slices.IndexFunc(declared, func(d declaration) bool { return d.software == software })
	return declared[max(i, 0)], i >= 0
}

// descriptions are the ways in which an inventory tells its machines apart.
var descriptions = []func(*inventory.Node, *box){
	func(n *inventory.Node, b *box) { n.BMC.Address = "bmc-" + b.Host },
	func(n *inventory.Node, b *box) { n.Serial = "S" + b.ownUUID },
	func(n *inventory.Node, b *box) { n.Serial, n.IP = "S"+cmp.Or(b.Chassis, b.ownUUID), b.Host },
}
