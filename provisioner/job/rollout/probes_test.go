package rollout_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestOnlyEvidenceShortensAProbationAndNeverThatOfTheFirstNodeOfARole(t *testing.T) {
	t.Parallel()
	all := []string{"cp-1", "cp-2", "cp-3", "w-1", "w-2"}
	for missing, want := range map[string][]string{"nothing": {"cp-2", "w-1"}, "lease": all, "pod": all, "setting": all} {
		synctest.Test(t, func(t *testing.T) {
			x, o := quickChange(t, 2)
			o.NoProbePod = missing == "setting"
			x.fails = func(probe string, _ moment) bool { return probe == missing }
			var full []string
			noteTry := x.onRecord
			x.onRecord = func(r rollout.Record) {
				noteTry(r)
				if r.State == lifecycle.Uncordoned && time.Since(x.tried[r.Node]) >= time.Minute {
					full = append(full, r.Node)
				}
			}
			plan, _, err := applyPlan(x.world, o)
			x.wantKept(err)
			if slices.Sort(full); !slices.Equal(full, want) {
				t.Errorf("without %s, %v have had the full probation", missing, full)
			}
			if noted := findingOf(plan, finding.CodeNotVerified).Code != ""; noted != (missing == "pod" || o.NoProbePod) {
				t.Errorf("without %s, the plan has %v", missing, plan.All())
			}
		})
	}
}

func TestI21ANodeThatStartsNoPodAfterItsRebootStaysCordoned(t *testing.T) {
	t.Parallel()
	for _, k := range rolloutKinds {
		if !slices.Contains([]rollout.Software{rollout.SoftwareTalos, rollout.SoftwareReboot, rollout.SoftwareConfig}, k.software) {
			continue
		}
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 2, "v1.13.4")
			o := w.options("v1.13.9")
			x, broken := observe(w, &o), true
			x.wanted.late = "new"
			x.fails = func(probe string, at moment) bool { return probe == "pod" && at.boot > 0 && broken }
			for _, o.Continue = range []bool{false, true} {
				_, err := w.carryOut(func() (*rollout.Runner, error) { return k.runner(w, o) })
				if !errors.Is(err, rollout.ErrFailed) || !w.boxes["w-1"].k.Unschedulable || w.boxes["w-2"].boot > 0 || w.said("hunter2") {
					t.Fatalf("%s, continued %t: %v", k.name, o.Continue, err)
				}
			}
			abandon(w, o)
			for _, broken = range []bool{true, false} {
				runner, err := k.runner(w, o)
				if err == nil {
					_, err = runner.Uncordon(t.Context(), true)
				}
				if err != nil || w.boxes["w-1"].k.Unschedulable != broken {
					t.Errorf("%s, still broken %t: the cleanup ended with %v", k.name, broken, err)
				}
			}
		})
	}
}

func kubernetesKind() kind {
	return rolloutKinds[slices.IndexFunc(rolloutKinds, func(k kind) bool { return k.software == rollout.SoftwareKubernetes })]
}

func TestI21AKubernetesUpgradeStopsAtANodeThatStartsNoPod(t *testing.T) {
	t.Parallel()
	k := kubernetesKind()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 2, "v1.13.4")
		o := w.options("v1.13.4")
		observe(w, &o).fails = func(probe string, at moment) bool { return probe == "pod" && at.Name == "w-1" && k.done(at.box) }
		_, err := w.carryOut(func() (*rollout.Runner, error) { return k.runner(w, o) })
		if w.records["w-1"].Verdict != rollout.VerdictNotReady || k.done(w.boxes["w-2"]) {
			t.Errorf("the run ended with %v", err)
		}
	})
}

func TestI18ANodeThatIsExcludedDuringItsProbeKeepsItsKubelet(t *testing.T) {
	t.Parallel()
	k := kubernetesKind()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 2, "v1.13.4")
		o := w.options("v1.13.4")
		var policy rollout.Policy
		o.Policy = func() rollout.Policy { return policy }
		observe(w, &o).fails = func(probe string, at moment) bool {
			if probe == "pod" && at.Name == "w-2" && k.done(w.boxes["w-1"]) {
				policy.Exclude = []string{"w-2"}
			}
			return false
		}
		_, err := w.carryOut(func() (*rollout.Runner, error) { return k.runner(w, o) })
		if !k.done(w.boxes["w-1"]) || k.done(w.boxes["w-2"]) {
			t.Errorf("the run ended with %v: %+v", err, w.records)
		}
	})
}

func TestAKubernetesUpgradeOnlyShortensTheTurnsThatAProbeConfirms(t *testing.T) {
	t.Parallel()
	k := kubernetesKind()
	for _, noPod := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 2, "v1.13.4")
			o := w.options("v1.13.4")
			o.NoProbePod = noPod
			took, last := map[string]time.Duration{}, map[string]rollout.Record{}
			w.onRecord = func(r rollout.Record) {
				if was := last[r.Node]; was.State == lifecycle.Verifying && was.Component != rollout.ComponentManifests {
					took[r.Node] += r.Since.Sub(was.Since)
				}
				last[r.Node] = r
			}
			_, err := w.carryOut(func() (*rollout.Runner, error) { return k.runner(w, o) })
			// The model's API servers have no readiness probe.
			if err != nil || (took["w-2"] == took["w-1"]) != noPod || took["cp-1"] != took["cp-3"] {
				t.Errorf("without a probe pod %t: %v, %v", noPod, took, err)
			}
		})
	}
}

func TestI21AKubeletThatIsNotThatOfTheConfigFailsTheTrial(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		x, o := quickChange(t, 1)
		x.report = func(_ *box, trying bool, _ time.Duration) (e talos.Effects) {
			if trying {
				e.StaleKubelet = "no node IP"
			}
			return e
		}
		result, err := x.run(o)
		x.wantUndone(result, err, "no node IP")
	})
}

func TestAWaitSaysThatOnlyTheTalosAPIIsMissingAfterAReboot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		x, o := quickChange(t, 1)
		x.wanted = modelConfig{late: "proxy"}
		x.reports = func(at moment, r *talos.Running) { r.Reached = !at.changed }
		if _, err := x.run(o); !errors.Is(err, rollout.ErrFailed) || !x.said("its Talos API does not respond") {
			t.Errorf("the run ended with %v after %+v", err, x.events)
		}
	})
}

func TestARollbackSaysWhetherASilentNodeStillReachesKubernetes(t *testing.T) {
	t.Parallel()
	for _, renews := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			x, o := quickChange(t, 1)
			x.wanted.live = cutOff
			x.fails = func(probe string, _ moment) bool { return probe == "lease" && !renews }
			result, err := x.run(o)
			if x.wantUndone(result, err, ""); strings.Contains(err.Error(), "50000") != renews {
				t.Errorf("Lease renewed %t: %v", renews, err)
			}
		})
	}
}
