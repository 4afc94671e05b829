package daemon

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
)

func TestASelectionIsComparedAloneAndLeavesTheDaemonsComparison(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, d := newUpgrading(t, openState(t), done)
		d.settings.value.AutoUpgrade = false

		g := versions("g1", good, good)
		for i, n := range g.Tree.Nodes { // an exclusion goes by the file
			g.Tree.Nodes[i].File = n.ID() + ".yaml"
		}

		start(t, d, g)
		time.Sleep(time.Minute)

		whole, err := d.Comparisons(t.Context())
		must(t, err)
		h.set(func() { h.talos["node-2"] = "v1.13.4" })

		for selection, want := range map[api.NodeSelection]struct {
			node     string
			rollouts int
		}{
			{Nodes: "node-1"}:   {"node-1", 0},
			{Exclude: "node-1"}: {"node-2", 1},
		} {
			c, err := d.Compare(t.Context(), "demo", selection)
			if err != nil || len(c.Running) != 1 || c.Running[0].Node != want.node ||
				len(c.Rollouts) != want.rollouts || len(c.Unknown) > 0 {
				t.Errorf("%+v: got %+v, %v; want %+v", selection, c, err, want)
			}
		}

		kept, err := d.Comparisons(t.Context())
		if diff := cmp.Diff(whole, kept); err != nil || len(whole) != 1 || diff != "" {
			t.Errorf("error %v, and the daemon's comparison has changed (-before +after):\n%s", err, diff)
		}

		if _, err := d.Compare(t.Context(), "demo", api.NodeSelection{Nodes: "node-9"}); !errors.Is(err, api.ErrInvalid) {
			t.Errorf("a node that does not exist: %v", err)
		}
	})
}

func TestI14ACommandThatComparesASelectionKnowsThatTheRestIsUnknown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, _ := newUpgrading(t, openState(t), done)

		own, err := NewOwn(Options{Store: h.state, Host: h}, "mei")
		must(t, err)
		own.Apply(versions("g1", good, good))

		must(t, own.Attend(t.Context(), Plans, func(ctx context.Context) error {
			shown, errCompare := own.Compare(ctx, "demo", api.NodeSelection{Nodes: "node-1"})
			kept, errKept := own.Comparisons(ctx)

			if len(shown.Unknown) > 0 || len(kept) != 1 || len(kept[0].Unknown) != 1 || len(kept[0].Running) != 1 {
				t.Errorf("it shows %+v, and keeps %+v for the condition", shown, kept)
			}

			return errors.Join(errCompare, errKept)
		}))
	})
}
