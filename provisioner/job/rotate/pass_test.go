package rotate

import (
	"errors"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/state/record"
)

func TestEveryCheckOfTheTableIsImplemented(t *testing.T) {
	t.Parallel()
	for _, s := range rotation.Secrets {
		for pass, all := range s.Checks {
			for _, check := range all {
				if checks[check] == nil {
					t.Errorf("%s in the pass %s: nothing checks that %s", s.Name, pass, check)
				}
			}
		}
	}
}

func TestOnlyItsOwnStageCountsAsDoneAndTheSwitchOutlastsItsPass(t *testing.T) {
	t.Parallel()
	switched := time.Date(2026, 12, 30, 12, 0, 0, 0, time.UTC)
	use := rotation.State{Pass: rotation.Use, Secrets: []string{rotation.KubernetesCA}}
	stored := record.Cluster{Rotation: &record.Rotation{Stage: use.Stage(), Pass: string(use.Pass), Switched: switched, Workloads: true, Done: true}}
	for name, tc := range map[string]struct {
		change   func(*rotation.State)
		done     bool
		switched time.Time
	}{
		"the same":     {func(*rotation.State) {}, true, switched},
		"the next":     {func(s *rotation.State) { s.Pass = rotation.Drop }, false, switched},
		"keeping pods": {func(s *rotation.State) { s.KeepPods = true }, false, switched},
		"the way back": {func(s *rotation.State) { s.Pass, s.Reverted = rotation.Accept, true }, false, time.Time{}},
	} {
		state := use
		tc.change(&state)
		got := (&Pass{Bundle: &rotation.Bundle{Rotation: &state}}).progressIn(stored)
		if got.Done != tc.done || got.Workloads != tc.done || !got.Switched.Equal(tc.switched) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestI14ASilentMemberIsNotTakenToRefuseAClient(t *testing.T) {
	t.Parallel()
	failed := errors.New("no answer")
	if err := judgeCall(false, failed, func() error { return failed }); err == nil {
		t.Error("a member that answers nobody has passed")
	}
	if err := judgeCall(false, nil, func() error { return nil }); !errors.Is(err, errAccepted) {
		t.Errorf("a member that accepts the client gives %v", err)
	}
	if err := judgeCall(false, failed, func() error { return nil }); err != nil {
		t.Errorf("a refusal gives %v", err)
	}
}
