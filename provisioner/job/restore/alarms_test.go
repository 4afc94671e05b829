package restore

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// withoutQuorum runs a test on the virtual clock, with a site that needs a restore.
func withoutQuorum(t *testing.T, name string, test func(*testing.T, *site)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			s.loseQuorum()
			test(t, s)
		})
	})
}

func (s *site) told(text string) bool {
	return slices.ContainsFunc(s.events, func(e store.Event) bool { return strings.Contains(e.Message, text) })
}

func TestI22ARestorePrefersACleanSnapshotAndNamesTheNewerOne(t *testing.T) {
	t.Parallel()
	for name, clusterID := range map[string]string{"own": "0123456789abcdef", "after a lost state": anotherID} {
		withoutQuorum(t, name, func(t *testing.T, s *site) {
			t.Helper()
			marked := s.backUpUnder(talos.AlarmNoSpace, "full")
			s.clusterID = clusterID
			for _, request := range []api.RestoreRequest{{}, {Snapshot: marked}} {
				plan, err := s.newRestore(request).Plan(t.Context())
				if err != nil || len(plan.Refusals) > 0 || strings.HasSuffix(plan.Snapshot.Location, marked) != (request.Snapshot != "") ||
					strings.Count(strings.Join(plan.Notes, "\n"), marked) != 1 {
					t.Errorf("with --snapshot %q, the plan is %+v, %v", request.Snapshot, plan, err)
				}
			}
		})
	}
}

func TestARestoreDisarmsTheAlarmOfItsSnapshotAndWrites(t *testing.T) {
	t.Parallel()
	for _, alarm := range []string{"", talos.AlarmNoSpace, talos.AlarmCorrupt} {
		withoutQuorum(t, alarm, func(t *testing.T, s *site) {
			t.Helper()
			s.apiServerWrites, s.withoutDiscovery = true, true
			must(t, s.restore(t.Context(), api.RestoreRequest{Snapshot: s.backUpUnder(alarm, "latest")}))
			if s.alarm != "" || s.writes != 1 || s.unfinished() || alarm != "" && !s.told(alarm) {
				t.Errorf("alarm %q, %d writes, unfinished %t, events %+v", s.alarm, s.writes, s.unfinished(), s.events)
			}
			if got := s.controlPlanes[2].defragmented; got != (alarm == talos.AlarmNoSpace) {
				t.Errorf("defragmented: %t", got)
			}
		})
	}
}

func TestI8ARestoreThatIsKilledAnywhereStillDisarms(t *testing.T) {
	t.Parallel()
	for step, killed := 0, true; killed; step++ {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			s.loseQuorum()
			request := api.RestoreRequest{Snapshot: s.backUpUnder(talos.AlarmNoSpace, "full")}
			if killed = s.killAt(step, request); killed && (s.unfinished() || s.recoveries == 0) {
				must(t, s.restore(t.Context(), request))
			}
			if s.alarm != "" || s.writes == 0 || s.recoveries != 1 {
				t.Errorf("killed at step %d: alarm %q, %d writes, %d recoveries", step, s.alarm, s.writes, s.recoveries)
			}
		})
	}
}

func TestAnAlarmThatReturnsEndsTheRestoreWithItsRemedy(t *testing.T) {
	t.Parallel()
	const quota = "quota-backend-bytes, and run `provision config apply --cluster prod`"
	for name, tt := range map[string]struct {
		inSnapshot, relapse, remedy string
		apiServerWrites             bool
	}{
		"at the write":             {talos.AlarmNoSpace, talos.AlarmNoSpace, quota, false},
		"while Kubernetes starts":  {talos.AlarmNoSpace, talos.AlarmNoSpace, quota, true},
		"after a clean snapshot":   {"", talos.AlarmNoSpace, quota, false},
		"for data that is corrupt": {talos.AlarmCorrupt, talos.AlarmCorrupt, "--snapshot", true},
	} {
		withoutQuorum(t, name, func(t *testing.T, s *site) {
			t.Helper()
			s.relapse, s.apiServerWrites = tt.relapse, tt.apiServerWrites
			began := time.Now()
			err := s.restore(t.Context(), api.RestoreRequest{Snapshot: s.backUpUnder(tt.inSnapshot, "latest")})
			if err == nil || !strings.Contains(err.Error(), tt.relapse) || !strings.Contains(err.Error(), tt.remedy) {
				t.Errorf("the error is %v", err)
			}
			if last := s.events[len(s.events)-1]; last.State != string(lifecycle.Failed) || !strings.Contains(last.Hint, tt.remedy) {
				t.Errorf("the last event is %+v", last)
			}
			if took := time.Since(began); s.unfinished() || took > 5*time.Minute {
				t.Errorf("unfinished %t after %v", s.unfinished(), took)
			}
		})
	}
}

func TestTheWriteOfARestoreIsRetriedUntilTheTimeout(t *testing.T) {
	t.Parallel()
	for refusedFor, succeeds := range map[time.Duration]bool{8 * time.Minute: true, time.Hour: false} {
		withoutQuorum(t, refusedFor.String(), func(t *testing.T, s *site) {
			t.Helper()
			s.writeErr, s.writableAt = errors.New("a webhook is down"), time.Now().Add(refusedFor)
			err := s.restore(t.Context(), api.RestoreRequest{})
			if succeeds && (err != nil || s.writes != 1) || !succeeds && !errors.Is(err, s.writeErr) || s.unfinished() == succeeds {
				t.Errorf("%d writes, unfinished %t: %v", s.writes, s.unfinished(), err)
			}
		})
	}
}

func TestARestoreSucceedsWithoutARouteToKubernetesAndSaysSo(t *testing.T) {
	t.Parallel()
	withoutQuorum(t, "unreachable", func(t *testing.T, s *site) {
		t.Helper()
		s.apiErr = errors.New("no route to the API")
		began := time.Now()
		must(t, s.restore(t.Context(), api.RestoreRequest{}))
		if took := time.Since(began); !s.told(s.apiErr.Error()) || s.unfinished() || took > 5*time.Minute {
			t.Errorf("unfinished %t after %v, events %+v", s.unfinished(), took, s.events)
		}
	})
}
