package daemon

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/web"
)

// undoing is a host whose first node with a config other than "old" undoes it.
type undoing struct{ *upgrading }

// Fingerprint contains the name and the version, as a generated config does.
func (undoing) Fingerprint(_ source.Generation, n inventory.Node) (string, error) {
	return n.MachineConfig + n.ID() + n.TalosVersion, nil
}

func (h undoing) Upgrade(_ context.Context, r web.UpgradeRequest, g source.Generation, _ *provisioner.Controller, _ func(store.Event)) (Upgrade, error) {
	return undone{&upgradeOf{h.upgrading, r, g.Tree}}, nil
}

type undone struct{ *upgradeOf }

func (u undone) Plan(context.Context) (upgrade.Plan, error) {
	plan := upgrade.Plan{Cluster: u.r.Cluster, Software: upgrade.SoftwareConfig}
	for _, n := range u.tree.Nodes {
		if u.r.Config && n.MachineConfig != "old" {
			plan.Nodes = append(plan.Nodes, upgrade.PlanNode{Node: n.Name, Action: upgrade.ActionUpgrade, Version: upgrade.Version{Major: 1}, Keys: []string{"a"}})
		}
	}
	return plan, nil
}

func (u undone) Run(_ context.Context, plan upgrade.Plan) (upgrade.Result, error) {
	u.h.set(func() { u.h.requests = append(u.h.requests, u.r) })
	return upgrade.Result{Nodes: []upgrade.Record{{Node: plan.Nodes[0].Node, State: upgrade.Failed, Verdict: upgrade.VerdictUndone}}}, upgrade.ErrFailed
}

func TestI19NoFurtherNodeGetsAnUndoneConfigUntilItChanges(t *testing.T) {
	t.Parallel()
	configs := func(id, version, names string) source.Generation {
		g := versions(id, version, version, version)
		for i, name := range strings.Fields(names) {
			g.Tree.Nodes[i].MachineConfig = name
		}
		return g
	}
	synctest.Test(t, func(t *testing.T) {
		h, d := newUpgrading(t, openState(t), done)
		d.opts.Host, d.settings.AutoConfigure = undoing{h}, true
		s := &site{t, d, h, start(t, d, configs("g1", good, "old bad bad"))}
		s.expect("at first", "demo failure", 1)
		must(t, d.Hold(t.Context(), store.Hold{Cluster: "demo", Node: "node-2"}))
		d.Apply(configs("readme", good, "old bad bad"))
		s.expect("after a hold and an unrelated commit", "demo failure", 0)
		d.Apply(configs("version", fixed, "old bad bad"))
		s.expect("after another version", "demo failure", 0)
		d.Apply(renamed(configs("rename", fixed, "old bad bad")))
		s.expect("after a rename", "quay failure", 0)
		d.Apply(renamed(configs("one node", fixed, "old old bad")))
		s.expect("after a revert for one node", "quay failure", 0)
		d.Apply(renamed(configs("revert", fixed, "old old old")))
		s.expect("after the revert", "", 0)
	})
}
