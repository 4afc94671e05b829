package rollout_test

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestI24OnlyTheWayBackFromAnInterruptedTurnPassesAFailingCheck(t *testing.T) {
	t.Parallel()
	for next, answer := range map[string]error{"/": rollout.ErrReverted, "new/slow": errors.New("another config")} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 2, "v1.13.4")
			o := w.options("v1.13.4")
			o.Configs, o.Custom = configsOf(w, "/slow"), checkOf(w, func(b *box) bool { return b.config.late == "slow" })
			w.onRecord = func(r rollout.Record) {
				if r.State == lifecycle.Uncordoned && r.Config == "/slow" {
					w.cancel()
				}
			}
			if _, _, err := applyPlan(w, o); err == nil {
				t.Fatal("the run was not interrupted")
			}
			abandon(w, o)
			o.Configs = configsOf(w, next)
			o.Wanted = func(_ context.Context, r rollout.Record) error { return map[string]error{"/slow": answer}[r.Config] }
			runner, err := configRunner(w, o)
			if err == nil {
				_, err = runner.Uncordon(t.Context(), true) // as `provision resume` does
			}
			if err != nil {
				t.Fatal(err)
			}
			_, _, err = applyPlan(w, o)
			if got := w.boxes["w-1"].stored.String(); (got == next) != (next == "/") {
				t.Errorf("%q: w-1 has %q, and the run ended with %v", next, got, err)
			}
		})
	}
}

func TestI24ARevertEndsTheWaitForABrokenNode(t *testing.T) {
	t.Parallel()
	const after = 90 * time.Second
	for bad, want := range map[modelConfig]error{{live: "new"}: rollout.ErrWithdrawn, {late: "new"}: rollout.ErrFailed} {
		synctest.Test(t, func(t *testing.T) {
			x, o := quickChange(t, 1)
			var broken time.Time
			x.wanted = bad
			x.reports = func(at moment, r *talos.Running) {
				if at.changed {
					r.Ready, broken = false, cmp.Or(broken, time.Now())
				}
			}
			o.Wanted = func(context.Context, rollout.Record) (err error) {
				x.with(func() {
					if !broken.IsZero() && time.Since(broken) >= after {
						err = rollout.ErrReverted
					}
				})
				return err
			}
			_, err := x.run(o)
			if late := time.Since(broken) - after; !errors.Is(err, want) || late < 0 || late > 10*time.Second {
				t.Errorf("%q: the run ended %v after the revert, with %v", bad, late, err)
			}
		})
	}
}

func TestOnlyAPersonGivesOneNamedAilingNodeAnotherTalos(t *testing.T) {
	t.Parallel()
	others := []string{"cp-1", "cp-3", "w-1"}
	for name, tc := range map[string]struct {
		exclude                    []string
		automatic, otherDown, want bool
	}{
		"named":                 {exclude: others, want: true},
		"not named":             {},
		"by the daemon":         {exclude: others, automatic: true},
		"needed for the quorum": {exclude: others, otherDown: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			o := w.options("v1.13.9")
			o.Exclude, o.Automatic, w.boxes["cp-3"].away = tc.exclude, tc.automatic, tc.otherDown
			observe(w, &o).reports = func(at moment, r *talos.Running) {
				r.Ready = r.Ready && (at.Name != "cp-2" || at.version == "v1.13.9")
			}
			if _, err := w.upgrade(o); (err == nil) != tc.want || (w.boxes["cp-2"].installs > 0) != tc.want {
				t.Errorf("%s: the run ended with %v", name, err)
			}
		})
	}
}

// badManifests is a cluster that is unhealthy while its objects are those of the config "new/".
type badManifests struct {
	*observed
	begun, broken bool
}

func (m *badManifests) Drift(ctx context.Context, node, host, version string) rollout.Drift {
	d := m.observed.Drift(ctx, node, host, version)
	if strings.HasPrefix(node, "cp-") {
		d.Manifests, d.ManifestsUnconfirmed = true, m.begun
	}
	return d
}

func (m *badManifests) Health(context.Context, string, talos.HealthRequest, func(string)) error {
	return map[bool]error{true: talos.ErrUnhealthy}[m.broken]
}

func (m *badManifests) Apply(context.Context, *rollout.Work) error {
	m.begun, m.broken = true, m.wanted.live == "new"
	return nil
}

func (m *badManifests) Verify(context.Context, *rollout.Work) error {
	if m.broken {
		return rollout.Failure(rollout.VerdictManifests, "kube-proxy is not ready")
	}
	m.begun = false
	return nil
}

func TestI24TheRevertOfFailedManifestsPassesTheHealthGate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2, "v1.13.4")
		o := w.options("v1.13.4")
		m := &badManifests{observed: observe(w, &o, compare.ObserveManifests)}
		o.Talos, o.Configs, o.ManifestStep = m, m, m
		if _, _, err := applyPlan(w, o); !errors.Is(err, rollout.ErrFailed) {
			t.Fatal(err)
		}
		m.wanted = modelConfig{}
		w.onRecord = func(r rollout.Record) {
			if r.Role == rollout.Worker && m.broken {
				t.Errorf("%s changes while the cluster is unhealthy", r.Node)
			}
		}
		_, _, err := applyPlan(w, o)
		m.wantKept(err)
	})
}
