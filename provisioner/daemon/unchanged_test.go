package daemon

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
)

// revised returns a commit in which the inputs of the cluster demo have a revision.
func revised(hash, parent string, revision int) source.Generation {
	g := versions(hash, good)
	g.Commit, g.Revisions = &source.Commit{Hash: hash, Parent: parent}, map[string]int{"demo": revision}

	return g
}

func TestACommitOnlyCostsAComparisonIfItMayMatter(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		runs       string
		revision   int
		suspends   bool
		reloads    bool
		isCompared bool
	}{
		"no input changes":    {runs: good, revision: 1},
		"an input changes":    {runs: good, revision: 2, isCompared: true},
		"a rollout is due":    {runs: "v1.13.4", revision: 1, isCompared: true},
		"it is suspended":     {runs: good, revision: 1, suspends: true, isCompared: true},
		"somebody reloads it": {runs: good, revision: 1, reloads: true, isCompared: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			h, d := newUpgrading(t, openState(t), done)
			d.settings.value.AutoUpgrade, h.talos["node-1"] = false, tt.runs

			start(t, d, revised("c1", "", 1))

			if tt.suspends {
				_, err := d.Suspend(t.Context(), "demo", "a freeze")
				must(t, err)
			}

			time.Sleep(time.Minute)
			h.set(func() { h.plans = 0 })

			_, before := d.prober.probeTrigger()

			if d.Apply(revised("c2", "c1", tt.revision)); tt.reloads {
				must(t, d.Reload(t.Context()))
			}

			time.Sleep(time.Minute)

			_, after := d.prober.probeTrigger()

			h.set(func() {
				if (h.plans > 0) != tt.isCompared || (after != before) != tt.isCompared {
					t.Errorf("%s: %d plans, and the trigger of the probes went from %+v to %+v", name, h.plans, before, after)
				}
			})
		})
	}
}

func TestAClusterStaysInSyncThroughCommitsThatLeaveItAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, d := newUpgrading(t, openState(t), done)
		first := revised("c1", "", 1)

		start(t, d, first)
		time.Sleep(time.Minute)
		d.Apply(revised("c2", "c1", 1))
		d.Apply(revised("c3", "c2", 1))

		statuses, err := d.Statuses(t.Context(), "demo")
		if err != nil || statuses[0].Sync.Status != api.Synced {
			t.Errorf("the statuses are %+v: %v", statuses, err)
		}

		info, err := d.Inventory(t.Context())
		if err != nil || info.Generation != "c3" || !info.LastChange("demo").Equal(first.Loaded) {
			t.Errorf("the inventory is %+v: %v", info, err)
		}

		if cause := d.comparisons.findCause("demo", revised("c4", "c3", 2)); cause != "c3..c4" {
			t.Errorf("a failure of the next commit would be blamed on %q", cause)
		}
	})
}
