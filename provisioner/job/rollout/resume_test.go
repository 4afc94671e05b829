package rollout_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/components"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// immutable is a Kubernetes API that rejects the manifests.
type immutable struct{ parts }

func (immutable) SyncManifests(_ context.Context, _ []map[string]any, o kubernetes.SyncOptions, _ func(string)) error {
	if o.DryRun {
		return nil
	}
	return errors.New("field is immutable")
}

func TestContinuingSkipsTheManifestsThatHaveFailed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		o := components.Options{Options: w.options(newKubernetes), Nodes: parts{w}, API: immutable{parts{w}}}
		runner := func() (*rollout.Runner, error) {
			r, err := components.New(o)
			if err != nil {
				return nil, err
			}
			return r.Runner, nil
		}
		if _, err := w.carryOut(runner); w.records["cp-1"].Verdict != rollout.VerdictManifests {
			t.Fatal(err)
		}
		o.Continue, o.Manifests, o.SkipManifests = true, components.ManifestsSkip, true
		if _, err := w.carryOut(runner); err != nil || w.unfinished() || w.records["cp-1"].State != lifecycle.Upgraded {
			t.Errorf("cp-1 is %s: %v", w.records["cp-1"].State, err)
		}
	})
}

func TestAnOptionOfContinueReachesTheFailedNodeOrIsRefused(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		change  func(*rollout.Options)
		refusal finding.Code
	}{
		"--api":      {change: func(o *rollout.Options) { o.API = talos.Legacy }},
		"--no-drain": {func(o *rollout.Options) { o.NoDrain, o.Kubernetes = true, nil }, finding.CodeNeedsUncordon},
		"--method":   {func(o *rollout.Options) { o.NetBoot = noNetBoot{"w-1", errors.New("no BMC")} }, finding.CodeNetBoot},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			w.boxes["w-1"].fault = exitsWithCode
			o := w.options("v1.13.9")
			if err := w.confirmed(o); !errors.Is(err, rollout.ErrFailed) {
				t.Fatal(err)
			}
			w.boxes["w-1"].fault, o.Continue = noFault, true
			tt.change(&o)
			result, err := w.upgrade(o)
			switch record := w.records["w-1"]; {
			case tt.refusal == "" && (err != nil || record.API != o.API):
				t.Errorf("%s: it was upgraded with the %s API: %v", name, record.API, err)
			case tt.refusal != "" && (len(result.Findings) != 1 || result.Findings[0].Code != tt.refusal || record.Verdict != rollout.VerdictInstaller):
				t.Errorf("%s: it is %s, with %v: %v", name, record.State, result.Findings, err)
			}
		})
	}
}
