package rollout_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// I11: the other nodes are upgraded, and the report says who holds the held node and why.
func TestI11AnUpgradeLeavesAHeldNodeAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		w.onCall = func(name, host string) { // the node is put on hold while another node is upgraded
			if name == "Upgrade" && host != w.boxes["w-2"].Host {
				w.boxes["w-2"].Held = "mei holds it: fans"
			}
		}
		result, err := w.upgrade(w.options("v1.13.9"))
		if !errors.Is(err, rollout.ErrHeld) || !strings.Contains(err.Error(), "w-2 mei holds it: fans") {
			t.Fatal(err)
		}
		if w.boxes["w-2"].orders != 0 || w.boxes["w-2"].version != "v1.13.4" || w.boxes["w-1"].version != "v1.13.9" || w.boxes["cp-1"].version != "v1.13.9" {
			t.Errorf("w-2 had %d orders and runs %s, w-1 runs %s", w.boxes["w-2"].orders, w.boxes["w-2"].version, w.boxes["w-1"].version)
		}
		i := slices.IndexFunc(result.Nodes, func(r rollout.Record) bool { return r.Node == "w-2" })
		if i < 0 || result.Nodes[i].State != lifecycle.Held || result.Nodes[i].Error != "mei holds it: fans" {
			t.Fatalf("result %+v", result.Nodes)
		}
		if hint := result.Nodes[i].Hint; !strings.Contains(hint, "provision release w-2 --cluster "+result.Cluster) {
			t.Errorf("the hint is %q", hint)
		}
	})
}

// I11: a run cannot continue with a node that was put on hold in the meantime. It continues if that node is
// excluded.
func TestI11AnUpgradeDoesNotGoOnWithANodeThatWasHeldSince(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		w.boxes["w-1"].fault = diesForGood
		o := w.options("v1.13.9")
		if _, err := w.upgrade(o); !errors.Is(err, rollout.ErrFailed) {
			t.Fatal(err)
		}
		w.boxes["w-1"].Held, o.Continue = "mei holds it: fans", true
		orders := w.boxes["w-1"].orders
		if _, err := w.upgrade(o); !errors.Is(err, rollout.ErrParked) || !strings.Contains(err.Error(), "mei holds it: fans; release it") {
			t.Fatal(err)
		}
		runner, err := rollout.New(o)
		if err != nil {
			t.Fatal(err)
		}
		if plan, err := runner.Plan(t.Context()); err != nil || !slices.ContainsFunc(plan.Blocked(), func(f finding.Finding) bool { return f.Code == finding.CodeHeld && f.Node == "w-1" }) {
			t.Errorf("blocked by %v (%v)", plan.Blocked(), err)
		}
		o.Exclude = []string{"w-1"}
		if _, err := w.upgrade(o); err != nil {
			t.Fatal(err)
		}
		if w.boxes["w-1"].orders != orders || w.boxes["w-2"].version != "v1.13.9" {
			t.Errorf("w-1 had %d more orders, w-2 runs %s", w.boxes["w-1"].orders-orders, w.boxes["w-2"].version)
		}
	})
}
