package rollout_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/approval"
)

// planRenamed plans with an inventory that has new names for some machines.
func planRenamed(w *world, o rollout.Options, names map[string]string) rollout.Plan {
	w.t.Helper()
	o.Members = func(ctx context.Context) ([]rollout.Member, error) {
		members, err := w.members(ctx)
		for i, m := range members {
			if name, renamed := names[m.Name]; renamed {
				members[i].Name = name
			}
		}
		return members, err
	}
	runner, err := rollout.New(o)
	if err != nil {
		w.t.Fatal(err)
	}
	plan, err := runner.Plan(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	return plan
}

func TestI11ARolloutOnlyContinuesAfterHarmlessRenames(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		names     map[string]string
		continues bool
	}{
		"no rename":                            {nil, true},
		"a waiting node is renamed":            {map[string]string{"w-2": "crane"}, true},
		"two waiting nodes are swapped":        {map[string]string{"w-2": "w-3", "w-3": "w-2"}, true},
		"an excluded node is renamed":          {map[string]string{"cp-2": "crane"}, false},
		"an excluded node gets a planned name": {map[string]string{"cp-2": "w-2", "w-2": "cp-2"}, false},
		"the failed node is renamed":           {map[string]string{"w-1": "crane"}, false},
		"the failed node is swapped":           {map[string]string{"w-1": "w-2", "w-2": "w-1"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3, 3, "v1.13.4")
				w.boxes["w-1"].fault = keepsCordon
				o := w.options("v1.13.9")
				o.Exclude = []string{"cp-2"}
				if _, err := w.upgrade(o); err == nil {
					t.Fatal("the drain of w-1 has not failed")
				}
				o.Continue, o.Exclude = true, nil
				if err := cluster.Admit(planRenamed(w, o, tt.names), true); (err == nil) != tt.continues {
					t.Errorf("want it to continue: %t, got %v", tt.continues, err)
				}
			})
		})
	}
}

func TestI18AConfirmationDoesNotPassToAMachineThatTakesAName(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		o := w.options("v1.13.9")
		o.Exclude = []string{"w-2"}
		confirmed := planRenamed(w, o, nil).Approval()
		later := planRenamed(w, o, map[string]string{"w-1": "w-2", "w-2": "w-1"}).Approval()
		if refusal := approval.AuthorizePlan(confirmed, later); refusal == nil || refusal.Code != approval.CodeUnapproved {
			t.Errorf("the refusal is %v", refusal)
		}
	})
}
