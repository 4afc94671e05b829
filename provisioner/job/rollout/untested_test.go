package rollout_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

const knownTalos, untestedTalos = "v1.15.0", "v1.16.0"

func TestAnUpgradeToAnUntestedTalosIsTheFirstUntilAControlPlaneRunsIt(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		ahead   []int
		isFirst bool
	}{
		"no node":         {isFirst: true},
		"a worker":        {ahead: []int{3}, isFirst: true},
		"a control plane": {ahead: []int{0}},
	} {
		s := goodSurvey(3, 2, knownTalos)
		for _, i := range c.ahead {
			s.Machines[i].Running.Version = untestedTalos
		}

		plan := rollout.MakePlan(rollout.Options{Target: version(t, untestedTalos)}, s)
		if blocked := plan.Blocked(); len(blocked) > 0 || cluster.Summary(plan).Untested != c.isFirst {
			t.Errorf("%s runs it, and the findings are %v", name, plan.All())
		}

		if !slices.ContainsFunc(plan.Findings, func(f finding.Finding) bool { return f.Code == finding.CodeNotChecked }) {
			t.Errorf("%s runs it, and the plan does not say what is not checked", name)
		}
	}
}

func TestAnUntestedTalosThatFailsTakesOnlyOneWorkerDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 5, knownTalos)
		w.boxes["w-1"].fault = exitsWithCode
		o := w.options(untestedTalos)
		o.MaxUnavailable, _ = lifecycle.ParseShare("3")

		result, err := w.upgrade(o)
		if !errors.Is(err, rollout.ErrFailed) || len(result.Nodes) != 1 {
			t.Errorf("%v, with the nodes %+v", err, result.Nodes)
		}
	})
}

func TestAnUntestedTalosOnlyRefusesTheKubernetesThatItCannotRun(t *testing.T) {
	t.Parallel()

	for kubernetes, isAllowed := range map[string]bool{"v1.32.9": false, "v1.34.0": true, "v1.38.0": true, "v1.39.0": true, "v1.40.0": false} {
		if err := rollout.RunsKubernetes(version(t, untestedTalos), kubernetes); (err == nil) != isAllowed {
			t.Errorf("Kubernetes %s: %v", kubernetes, err)
		}
	}
}
