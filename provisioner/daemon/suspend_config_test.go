package daemon

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// undoing is a host whose first node with a config other than "old" undoes it.
type undoing struct{ *upgrading }

// Fingerprint contains the name and the version, as a generated config does.
func (undoing) Fingerprint(_ source.Generation, n inventory.Node) (string, error) {
	return n.MachineConfig + n.ID() + n.TalosVersion, nil
}

// AskedValues takes the parts of a config between its commas for its values.
func (undoing) AskedValues(_ source.Generation, n inventory.Node, values []string) ([]string, error) {
	return slices.DeleteFunc(slices.Clone(values), func(v string) bool { return !slices.Contains(strings.Split(n.MachineConfig, ","), v) }), nil
}

func (h undoing) Upgrade(_ context.Context, r api.UpgradeRequest, g source.Generation, _ *install.Controller, _ func(store.Event)) (Upgrade, error) {
	return undone{&upgradeOf{h.upgrading, r, g.Tree}}, nil
}

type undone struct{ *upgradeOf }

func (u undone) Plan(context.Context) (rollout.Plan, error) {
	plan := rollout.Plan{Cluster: u.r.Cluster, Software: rollout.SoftwareConfig}
	for _, n := range u.tree.Nodes {
		if u.r.Config && n.MachineConfig != "old" {
			plan.Nodes = append(plan.Nodes, rollout.PlanNode{
				Node: n.Name, Action: rollout.ActionUpgrade, Version: release.Version{Major: 1}, Keys: []string{"a"}, Values: strings.ReplaceAll(n.MachineConfig, ",", " "),
			})
		}
	}
	return plan, nil
}

func (u undone) Compare(ctx context.Context) (rollout.Plan, error) { return u.Plan(ctx) }

func (u undone) Run(ctx context.Context, plan rollout.Plan) (rollout.Result, error) {
	var run func(context.Context) error
	u.h.set(func() { u.h.requests, run = append(u.h.requests, u.r), u.h.run })
	if err := run(ctx); err != nil {
		return rollout.Result{}, err
	}
	return rollout.Result{Nodes: []rollout.Record{{Node: plan.Nodes[0].Node, State: lifecycle.Failed, Verdict: rollout.VerdictUndone}}}, rollout.ErrFailed
}

// configs returns an inventory with a node for each machine config.
func configs(id, version, names string) source.Generation {
	g := versions(id, version, version, version)
	for i, name := range strings.Fields(names) {
		g.Tree.Nodes[i].MachineConfig = name
	}
	return g
}

func TestI19NoFurtherNodeGetsAnUndoneConfigUntilItChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, d := newUpgrading(t, openState(t), done)
		d.host, d.settings.value.AutoConfigure = undoing{h}, true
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

func TestI19OnlyTheStoppedValuesDecideWhetherACommitEndsASuspension(t *testing.T) {
	t.Parallel()
	const first = "old a,b a,b,c"
	for name, tt := range map[string]struct {
		stop  bool
		later string
		ends  bool
	}{
		"a stop, and another value is added":                 {true, "old a,b,x a,b,c,x", false},
		"a stop, and one of its values changes":              {true, "old a,x a,x,c", false},
		"a stop, and all of its values change":               {true, "old x x,y", true},
		"a failure, and another value is added":              {false, "old a,b,x a,b,c,x", false},
		"a failure, and a value of another node changes":     {false, "old a,b a,b,x", false},
		"a failure, and a value changes on that node only":   {false, "old a,x a,b,c", false},
		"a failure, and one of its values changes all round": {false, "old a,x a,x,c", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				h, d := newUpgrading(t, openState(t), map[bool]func(context.Context) error{true: untilStopped, false: done}[tt.stop])
				d.host, d.settings.value.AutoConfigure = undoing{h}, true
				s := &site{t, d, h, start(t, d, configs("g1", good, first))}
				cause := "demo failure"
				if idle(); tt.stop {
					must(t, d.StopUpgrade(t.Context(), "demo"))
					cause = "demo stop"
				}
				s.expect("at first", cause, 1)
				h.set(func() { h.run = untilStopped })
				if d.Apply(configs("g2", good, tt.later)); tt.ends {
					s.expect("after the commit", "", 1)
				} else {
					s.expect("after the commit", cause, 0)
				}
			})
		})
	}
}

func TestI19AnotherSchematicDoesNotEndTheStopOfAVersion(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, openState(t), versions("g1", bad, bad), untilStopped)
		must(t, s.StopUpgrade(t.Context(), "demo"))
		g := versions("g2", bad, bad)
		g.Tree.Nodes[0].SchematicID, g.Tree.Nodes[1].SchematicID = "other", "other"
		s.Apply(g)
		s.expect("after the commit", "demo stop", 1)
	})
}
