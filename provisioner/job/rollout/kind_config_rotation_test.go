package rollout_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/talos"
)

// passConfigs are configs whose change is the pass that switches the issuer. It has the steps of that pass too.
type passConfigs struct {
	configs
	order             []string
	renewed, verified bool
	refusal           error
}

func heldBy(role, issuer string) rotation.Holdings {
	held := rotation.Held{Accepted: []string{"new", "old"}}
	if role == rollout.ControlPlane {
		held.Issuer = issuer
	}
	return rotation.Holdings{rotation.KubernetesCA: held}
}

func (c *passConfigs) Drift(ctx context.Context, node, host, version string) rollout.Drift {
	d := c.configs.Drift(ctx, node, host, version)
	if len(d.Findings) > 0 {
		return d
	}
	role, issuer := c.boxes[node].role, "new"
	if d.Live {
		issuer, d.NewHoldings = "old", heldBy(role, "new")
	}
	d.Holdings = func() (rotation.Holdings, error) { return heldBy(role, issuer), nil }
	return d
}

func (c *passConfigs) note(step string) {
	if !slices.Contains(c.order, step) {
		c.order = append(c.order, step)
	}
}

func (c *passConfigs) Send(ctx context.Context, r rollout.Record, mode talos.ApplyMode, undoAfter time.Duration) error {
	err := c.configs.Send(ctx, r, mode, undoAfter)
	if err == nil && mode == talos.ApplyNow {
		c.with(func() { c.note(r.Node) })
	}
	return err
}

func (c *passConfigs) Status() (pass rollout.RotationPass, _ error) {
	c.with(func() {
		pass = rollout.RotationPass{Stage: "1-use", Pass: "use", Workloads: !c.renewed, Done: c.verified}
	})
	return pass, nil
}

func (*passConfigs) Unissued() bool { return false }

func (c *passConfigs) RenewWorkloads(ctx context.Context, _ func(string) error) error {
	return c.do(ctx, "RenewWorkloads", "", func() error {
		if c.renewed = c.refusal == nil; c.renewed {
			c.note("pods")
		}
		return c.refusal
	})
}

func (c *passConfigs) Verify(ctx context.Context, _ func(string) error) error {
	return c.do(ctx, "VerifyPass", "", func() error {
		c.verified = true
		c.note("checks")
		return nil
	})
}

func (c *passConfigs) run(o rollout.Options) error {
	_, err := c.carryOut(func() (*rollout.Runner, error) { return configRunner(c.world, o) })
	return err
}

func withPass(t *testing.T) (*passConfigs, rollout.Options) {
	t.Helper()
	c := &passConfigs{configs: configsOf(newWorld(t, 3, 2, "v1.13.4"), "new/")}
	o := c.options("v1.13.4")
	o.Configs, o.Rotation, o.Canary = c, c, []string{"w-2"}
	return c, o
}

func TestI8APassGoesFromControlPlanesToPodsToWorkersToItsChecksWhereverItIsKilled(t *testing.T) {
	t.Parallel()
	for killAt, killed := 0, true; killed && !t.Failed(); killAt += 11 {
		synctest.Test(t, func(t *testing.T) {
			c, o := withPass(t)
			c.killAt = killAt
			err := c.run(o)
			if killed = killAt == 0 || c.calls >= killAt; err != nil || c.unfinished() {
				o.Continue, o.RunID = c.unfinished(), "run-2"
				err = c.run(o)
			}
			if got := strings.Join(c.order, " "); err != nil || got != "cp-2 cp-3 cp-1 pods w-2 w-1 checks" || c.unfinished() {
				t.Errorf("killed at %d: the run ended with %v after %s", killAt, err, got)
			}
			c.sound()
		})
	}
}

func TestAPassChangesNoNodeWhileAMemberWouldMissIt(t *testing.T) {
	t.Parallel()
	for name, leaveOut := range map[string]func(*passConfigs, *rollout.Options){
		"off":      func(c *passConfigs, _ *rollout.Options) { c.boxes["w-1"].away = true },
		"held":     func(c *passConfigs, _ *rollout.Options) { c.boxes["w-1"].Held = "held by ada" },
		"excluded": func(_ *passConfigs, o *rollout.Options) { o.Exclude = []string{"w-1"} },
		"off and excluded": func(c *passConfigs, o *rollout.Options) {
			c.boxes["w-1"].away, o.Exclude = true, []string{"w-1"}
		},
		"not in the inventory": func(c *passConfigs, _ *rollout.Options) {
			c.strangers = []workloads.KubernetesNode{{Name: "other", Addresses: []string{"10.0.9.9"}, Ready: true}}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, o := withPass(t)
			leaveOut(c, &o)
			if err := c.run(o); !errors.Is(err, rollout.ErrParked) || len(c.order) > 0 {
				t.Errorf("%s: the run ended with %v after %v", name, err, c.order)
			}
		})
	}
}

func TestI21APodThatCannotRestartFailsThePassAndTheNextRunGoesOn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, o := withPass(t)
		c.refusal = errors.New("a budget forbids it")
		if err := c.run(o); !errors.Is(err, rollout.ErrFailed) || c.verified || c.unfinished() {
			t.Fatalf("the run ended with %v after %v", err, c.order)
		}
		c.refusal, o.RunID = nil, "run-2"
		if err := c.run(o); err != nil || !c.renewed || !c.verified {
			t.Errorf("the second run ended with %v after %v", err, c.order)
		}
	})
}

// mixedCAs is a Talos whose control planes fail to verify each other's API servers while they issue with different CAs.
type mixedCAs struct{ *passConfigs }

func (c mixedCAs) Inspect(ctx context.Context, host string) talos.Running {
	seen := c.world.Inspect(ctx, host)
	c.with(func() {
		issuers := map[string]bool{}
		for _, b := range c.controlPlanes() {
			issuers[b.active().live] = true
		}
		if len(issuers) > 1 && seen.Role == rollout.ControlPlane {
			seen.Failures = []talos.Failure{{
				Source: "k8s.NodeApplyController", Attempts: 9, Last: time.Now(),
				Message: "error getting node: tls: failed to verify certificate: x509: certificate signed by unknown authority",
			}}
		}
	})
	return seen
}

func TestControllersThatOnlyTrustTheirOwnCADoNotStopItsSwitch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, o := withPass(t)
		o.Talos = mixedCAs{c}
		if err := c.run(o); err != nil || !c.verified {
			t.Errorf("the run ended with %v after %v", err, c.order)
		}
	})
}
