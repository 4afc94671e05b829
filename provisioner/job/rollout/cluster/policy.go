package cluster

import (
	"cmp"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/components"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// permission is a risk that a flag or the cluster's section `upgrade` can accept.
type permission struct {
	risk    approval.Risk
	flag    *bool
	granted bool
}

func (u *Upgrade) permissions(tree *inventory.Tree) []permission {
	r, p := &u.Request, tree.Policy(u.Request.Cluster)
	if u.kind().Version == kinds.KubernetesVersion {
		return []permission{{approval.Prune, new(r.Manifests != "" && !u.automatic), p.Manifests == maintenance.Manifests(components.ManifestsPrune)}}
	}
	return []permission{
		{approval.SingleNode, &r.SingleNode, p.SingleNode}, {approval.BMCRescue, &r.BMCRescue, p.BMCRescue},
		{approval.PowerCycle, &r.PowerCycle, p.PowerCycle}, {approval.EvictBarePods, &r.EvictBarePods, p.EvictBarePods},
	}
}

// ApplyPolicy adds to the request what the cluster's section `upgrade` allows. A flag comes first.
func (u *Upgrade) ApplyPolicy() {
	for _, p := range u.permissions(u.Tree) {
		if p.granted && !*p.flag {
			*p.flag, u.granted = true, append(u.granted, p.risk)
		}
	}
	r, p := &u.Request, u.Tree.Policy(u.Request.Cluster)
	r.MaxUnavailable = cmp.Or(r.MaxUnavailable, p.MaxUnavailable)
	r.Manifests = cmp.Or(r.Manifests, string(p.Manifests))
}

// policy returns what the newest inventory allows (I18).
func (u *Upgrade) policy() rollout.Policy {
	tree, _ := u.Live.NewestTree()
	policy := rollout.Policy{Windows: u.windows(tree)}
	for _, p := range u.permissions(tree) {
		if p.granted {
			policy.Granted = append(policy.Granted, p.risk)
		}
	}
	if !u.kind().OneNode && u.PartOf == "" && !u.Request.Defrag { // an operator has named the node, and etcd needs room on all members
		before := u.excludedBy(u.Tree) // which --exclude may have replaced
		policy.Exclude = slices.DeleteFunc(u.excludedBy(tree), func(name string) bool { return slices.Contains(before, name) })
	}
	return policy
}

// KeepApproval makes Run continue within the stored approval. It must be called after Plan.
func (u *Upgrade) KeepApproval() {
	switch r := u.runner.(type) { // those that reboot
	case *rollout.Runner:
		r.KeepApproval()
	case *components.ConfigRunner:
		r.KeepApproval()
	}
}

// excludedBy returns the nodes that upgrade.exclude of an inventory names.
func (u *Upgrade) excludedBy(tree *inventory.Tree) (names []string) {
	patterns, _ := inventory.ParseHostlist(tree.Policy(u.Request.Cluster).Exclude) // the inventory was validated
	for _, pattern := range patterns {
		nodes, _ := tree.Select(inventory.Selection{Cluster: u.Request.Cluster, Nodes: []string{pattern}}) // it may match none
		for _, n := range nodes {
			names = append(names, n.Name)
		}
	}
	return names
}

// windows returns the windows of the cluster. If it has none, it returns those of provision.yaml.
func (u *Upgrade) windows(tree *inventory.Tree) maintenance.Windows {
	if own := tree.Policy(u.Request.Cluster).Windows; len(own) > 0 {
		return own
	}
	return u.Config.Windows
}
