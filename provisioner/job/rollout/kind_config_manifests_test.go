package rollout_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/talos"
)

// manifestConfigs are configs whose change concerns the manifests. It is their step too.
type manifestConfigs struct {
	configs
	owed    bool
	refusal error
}

func (c *manifestConfigs) Drift(ctx context.Context, node, host, version string) rollout.Drift {
	d := c.configs.Drift(ctx, node, host, version)
	c.with(func() { d.Manifests = c.owed || d.Live })
	return d
}

func (c *manifestConfigs) Send(ctx context.Context, r rollout.Record, mode talos.ApplyMode, undoAfter time.Duration) error {
	c.with(func() { c.owed = true })
	return c.configs.Send(ctx, r, mode, undoAfter)
}

func (c *manifestConfigs) Apply(ctx context.Context, _ *rollout.Work) error {
	return c.do(ctx, "ApplyManifests", "", func() error {
		for name, b := range c.boxes {
			if b.stored != c.wanted {
				c.blame("the manifests are applied before %s has its config", name)
			}
		}
		if c.refusal == nil {
			c.manifests++
		}
		return c.refusal
	})
}

func (c *manifestConfigs) Verify(ctx context.Context, _ *rollout.Work) error {
	return c.do(ctx, "RolledOut", "", func() error {
		c.owed = false
		return nil
	})
}

func (c *manifestConfigs) run(o rollout.Options) error {
	_, err := c.carryOut(func() (*rollout.Runner, error) { return configRunner(c.world, o) })
	return err
}

func withManifests(t *testing.T) (*manifestConfigs, rollout.Options) {
	t.Helper()
	c := &manifestConfigs{configs: configsOf(newWorld(t, 3, 1, "v1.13.4"), "new/")}
	o := c.options("v1.13.4")
	o.Configs, o.ManifestStep = c, c
	return c, o
}

func TestI21AChangeOfConfigsEndsWithTheManifestsAlsoWhenKilled(t *testing.T) {
	t.Parallel()
	var calls int
	for before := 0; before < 150 && !t.Failed(); before += 3 { // the calls of the step, and of the end of the last node
		synctest.Test(t, func(t *testing.T) {
			c, o := withManifests(t)
			if before > 0 {
				c.killAt = calls - before
			}
			err := c.run(o)
			if calls = max(calls, c.calls); err != nil || c.unfinished() {
				o.Continue, o.RunID = c.unfinished(), "run-2"
				err = c.run(o)
			}
			if err != nil || c.manifests == 0 || c.owed || c.unfinished() {
				t.Errorf("killed at %d: the run ended with %v, and applied the manifests %d times", c.killAt, err, c.manifests)
			}
			c.sound()
		})
	}
}

func TestI21ALaterRunAppliesManifestsThatWereLeftPending(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		first func(*manifestConfigs, *rollout.Options)
		want  error
	}{
		"skipped":                  {first: func(_ *manifestConfigs, o *rollout.Options) { o.ManifestStep = nil }},
		"a control plane left out": {first: func(_ *manifestConfigs, o *rollout.Options) { o.Exclude = []string{"cp-3"} }},
		"failed": {func(c *manifestConfigs, _ *rollout.Options) {
			c.refusal = rollout.Failure(rollout.VerdictManifests, "a field is immutable")
		}, rollout.ErrFailed},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, o := withManifests(t)
			first := o
			tt.first(c, &first)
			if err := c.run(first); !errors.Is(err, tt.want) || c.manifests > 0 || c.unfinished() {
				t.Fatalf("%s: the run ended with %v, and applied the manifests %d times", name, err, c.manifests)
			}
			c.refusal, o.RunID = nil, "run-2"
			if err := c.run(o); err != nil || c.manifests != 1 || c.owed {
				t.Errorf("%s: the next run ended with %v, and applied the manifests %d times", name, err, c.manifests)
			}
			c.sound()
		})
	}
}

// The daemon only begins a rollout for nodes that differ.
func TestPendingManifestsArePlannedButAreNoDifference(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, o := withManifests(t)
		c.wanted, c.owed = modelConfig{}, true
		r, err := configRunner(c.world, o)
		if err != nil {
			t.Fatal(err)
		}
		plan, err := r.Plan(t.Context())
		i := slices.IndexFunc(plan.Nodes, func(n rollout.PlanNode) bool { return len(n.Components) > 0 })
		if err != nil || len(plan.Differing()) > 0 || i < 0 || plan.Nodes[i].Role != rollout.ControlPlane || plan.Nodes[i].Action != rollout.ActionUpgrade {
			t.Errorf("the plan is %+v, %v", plan, err)
		}
	})
}
