package rollout_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

func TestI21AConfigThatBreaksThePodNetworkIsRolledBackWithinItsProbation(t *testing.T) {
	t.Parallel()
	for fault, want := range map[string]error{"lookup": workloads.ErrLookupFailed, "traffic": workloads.ErrProbeUnreachable} {
		for _, node := range []string{"w-1", "w-2"} {
			synctest.Test(t, func(t *testing.T) {
				x, o := quickChange(t, 2)
				var lasted time.Duration
				x.fails = func(probe string, at moment) bool {
					broken := probe == fault && at.Name == node && at.changed
					if broken {
						lasted = at.since
					}
					return broken
				}
				_, err := x.run(o)
				if x.records[node].Verdict != rollout.VerdictUndone || !x.said(want.Error()) || lasted >= time.Minute {
					t.Errorf("%s on %s: after %s, the run ended with %v", fault, node, lasted, err)
				}
			})
		}
	}
}

func TestALookupThatSaysNothingAboutTheChangeStopsNoRollout(t *testing.T) {
	t.Parallel()
	always := func(moment) bool { return true }
	for name, tc := range map[string]struct {
		fault      string
		when       func(moment) bool
		unverified bool
	}{
		"a cluster without DNS":     {"DNS Service", always, true},
		"a network policy":          {"lookup", always, true},
		"an image that is refused":  {"lookup image", always, true},
		"DNS is removed on purpose": {"DNS Service", func(at moment) bool { return at.changed }, false},
		"a short outage":            {"lookup", func(at moment) bool { return at.changed && at.since < 25*time.Second }, false},
		"DNS pods that restart":     {"DNS pods", func(at moment) bool { return at.changed && at.since < 70*time.Second }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			x, o := quickChange(t, 2)
			x.fails = func(probe string, at moment) bool { return probe == tc.fault && tc.when(at) }
			_, err := x.run(o)
			if err != nil || x.said("not verified") != tc.unverified || x.said("cannot "+workloads.ProbeName) {
				t.Errorf("%s: the run ended with %v after %+v", name, err, x.events)
			}
		})
	}
}

func TestI21AWorkerThatLosesItsPodNetworkBeforeItsTurnStopsTheRollout(t *testing.T) {
	t.Parallel()
	for _, k := range rolloutKinds {
		if !slices.Contains([]rollout.Software{rollout.SoftwareTalos, rollout.SoftwareReboot, rollout.SoftwareConfig, rollout.SoftwareKubernetes}, k.software) {
			continue
		}
		for name, tc := range map[string]struct {
			fault                   string
			fromStart, cured, stops bool
		}{
			"it loses traffic":          {fault: "traffic", stops: true},
			"it loses lookups":          {fault: "lookup", stops: true},
			"it never had traffic":      {fault: "traffic", fromStart: true},
			"its own change cures it":   {fault: "traffic", cured: true},
			"its drain has stopped DNS": {fault: "DNS pods"},
		} {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3, 3, "v1.13.4")
				o := w.options("v1.13.9")
				observe(w, &o).fails = func(probe string, at moment) bool {
					lost := tc.fromStart || len(w.records) > 0
					changed := at.changed || k.done(at.box)
					cured := tc.cured && changed
					return probe == tc.fault && at.Name == "w-2" && lost && !cured
				}
				_, err := w.carryOut(func() (*rollout.Runner, error) { return k.runner(w, o) })
				wentOn := w.records["w-3"].State == lifecycle.Upgraded
				if errors.Is(err, rollout.ErrFailed) != tc.stops || wentOn == tc.stops {
					t.Errorf("%s, %s: the run ended with %v", k.name, name, err)
				}
			})
		}
	}
}
