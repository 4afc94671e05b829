package rollout_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// modelConfig is a machine config of the model: what needs no reboot, and what does.
type modelConfig struct{ live, late string }

// cutOff as modelConfig.live takes a node off its network.
const cutOff = "cut off"

// badEtcd and badKubelet as modelConfig.late crash these services.
const badEtcd, badKubelet = "etcd", "kubelet"

// roomy as modelConfig.late doubles the quota of etcd.
const roomy, usualQuota = "roomy", 2 << 30

func (b *box) quota() int64 {
	if b.config.late == roomy {
		return 2 * usualQuota
	}
	return usualQuota
}

// crashing names the service that the config of the last boot crashes.
func (b *box) crashing() string {
	if late := b.config.late; late == badKubelet || late == badEtcd && b.role == rollout.ControlPlane {
		return late
	}
	return ""
}

func (c modelConfig) String() string { return c.live + "/" + c.late }

// active returns the config that a node runs. A tried one ends with its timer.
func (b *box) active() modelConfig {
	if time.Now().Before(b.triedUntil) {
		return b.tried
	}
	return b.config
}

// configs is the model's Configs.
type configs struct {
	*world
	wanted modelConfig
}

func configsOf(w *world, text string) configs {
	live, late, _ := strings.Cut(text, "/")
	return configs{w, modelConfig{live, late}}
}

func (c configs) Drift(ctx context.Context, node, host, _ string) rollout.Drift {
	d := rollout.Drift{Digest: c.wanted.String()}
	err := c.node(ctx, "Drift", host, func(b *box) error {
		if d.Live = b.active().live != c.wanted.live; d.Live {
			d.Keys, d.Values = append(d.Keys, "live"), "live="+c.wanted.live
		}
		if d.Reboot = b.active().late != c.wanted.late; d.Reboot {
			d.Keys, d.RaisesEtcdQuota = append(d.Keys, "late"), c.wanted.late == roomy
			d.Values += " late=" + c.wanted.late
		}
		if d.Keys == nil && b.stored != c.wanted {
			d.Keys = []string{"stored"}
		}
		return nil
	})
	if err != nil {
		d.Findings = []finding.Finding{finding.Find(finding.CodeConfigUnknown, node, "%v", err)}
	}
	return d
}

func (c configs) Send(ctx context.Context, r rollout.Record, mode talos.ApplyMode, undoAfter time.Duration) error {
	return c.node(ctx, "Send", r.Host, func(b *box) error {
		if !c.habits.guards(b.Name) {
			c.blame("%s is changed without the hooks around it", b.Name)
		}
		switch pending := b.active().live != c.wanted.live; {
		case r.Config != c.wanted.String(), mode != talos.ApplyTry && pending:
			return errors.New("it is not the config of the record")
		case mode == talos.ApplyTry && pending:
			if time.Now().Before(b.triedUntil) {
				c.blame("%s tries a config on top of another one, and would go back to that", b.Name)
			}
			b.tried, b.triedUntil = modelConfig{c.wanted.live, b.config.late}, time.Now().Add(undoAfter)
			b.tries++
		case mode == talos.ApplyNow:
			b.config = b.active()
			b.stored, b.triedUntil = b.config, time.Time{}
		case mode == talos.ApplyStaged:
			b.stored = c.wanted
		}
		return nil
	})
}

func (configs) Move(string, string) {}

// Remember keeps nothing, so that only the timer ends a trial.
func (configs) Remember(_ context.Context, r rollout.Record) (string, error) { return r.Previous, nil }

func (configs) Restore(context.Context, rollout.Record, string) error { return errors.ErrUnsupported }

func (configs) ListKeptKeys(string) []string { return nil }

func configRunner(w *world, o rollout.Options) (*rollout.Runner, error) {
	if o.Software, o.Target = rollout.SoftwareConfig, (release.Version{}); o.Configs == nil {
		o.Configs = configsOf(w, "new/new")
	}
	return rollout.New(o)
}

func changeConfigs(w *world, o rollout.Options, wanted string) (rollout.Result, error) {
	o.Configs = configsOf(w, wanted)
	return w.carryOut(func() (*rollout.Runner, error) { return configRunner(w, o) })
}

// The bad patch comes together with one that needs a reboot, which could not be undone.
func TestAConfigThatCutsTheNetworkReachesOneNodeAndIsNeverStored(t *testing.T) {
	t.Parallel()
	for killAt, killed := 0, true; killed && !t.Failed(); killAt += 7 {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 6, "v1.13.4")
			o := w.options("v1.13.4")
			o.MaxUnavailable, _ = lifecycle.ParseShare("3")
			w.killAt = killAt
			result, err := changeConfigs(w, o, cutOff+"/new")
			if killed = killAt == 0 || w.calls >= killAt; !errors.Is(err, rollout.ErrFailed) || w.unfinished() {
				o.Continue, o.RunID = w.unfinished(), "run-2"
				result, err = changeConfigs(w, o, cutOff+"/new")
			}
			if !errors.Is(err, rollout.ErrFailed) || len(result.Nodes) != 1 || result.Nodes[0].Verdict != rollout.VerdictUndone || w.unfinished() {
				t.Fatalf("killed at %d: the run ended with %v: %+v", killAt, err, result.Nodes)
			}
			for name, b := range w.boxes {
				if !b.up() || b.stored != (modelConfig{}) || b.boot > 0 || (b.tries > 0) != (name == "w-1") {
					t.Errorf("killed at %d: %s is up: %t, has stored %q, booted %d and tried %d times", killAt, name, b.up(), b.stored, b.boot, b.tries)
				}
			}
			w.sound()
		})
	}
}

func TestWorkersGetAConfigSideBySideOnlyAfterOneHasKeptIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 4, "v1.13.4")
		o := w.options("v1.13.4")
		o.MaxUnavailable, _ = lifecycle.ParseShare("3")
		began, kept := map[string]time.Time{}, map[string]time.Time{}
		w.onRecord = func(r rollout.Record) {
			if !r.Tried.IsZero() {
				began[r.Node] = r.Tried
			} else if r.State == lifecycle.Uncordoned {
				kept[r.Node] = time.Now()
			}
		}
		_, err := changeConfigs(w, o, "new/")
		if err != nil || began["w-2"].Before(kept["w-1"]) || !began["w-4"].Before(kept["w-2"]) || kept["w-1"].Sub(began["w-1"]) < time.Minute {
			t.Errorf("the run ended with %v; the trials began at %v, and ended at %v", err, began, kept)
		}
		for name, b := range w.boxes {
			if b.boot > 0 || b.stored.live != "new" {
				t.Errorf("%s has stored %q after %d boots", name, b.stored, b.boot)
			}
		}
	})
}
