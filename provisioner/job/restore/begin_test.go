package restore

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/machines"
)

// stale returns the control planes that the state takes for stale.
func (s *site) stale() (names []string) {
	for _, c := range s.controlPlanes {
		found, err := machines.At(s.state, c.Node)
		if must(s.t, err); found.Stale != nil {
			names = append(names, c.Name)
		}
	}
	return names
}

func (s *site) plan(request api.RestoreRequest) api.RestorePlan {
	s.t.Helper()
	plan, err := s.newRestore(request).Plan(s.t.Context())
	must(s.t, err)
	return plan
}

// killAfterWipe leaves an unfinished restore.
func (s *site) killAfterWipe(request api.RestoreRequest) {
	for step := 0; slices.Max(s.wipes()) == 0; step++ {
		s.killAt(step, request)
	}
}

func TestI15ARestoreThatHasWipedNothingLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	request := api.RestoreRequest{AcceptDataLoss: true}
	fails := func(s *site) {
		if s.restore(s.t.Context(), request) == nil {
			s.t.Fatal("the restore has succeeded")
		}
	}
	for name, end := range map[string]func(*site){
		"killed before the copies": func(s *site) { s.killAt(0, request) },
		"killed before the wipe":   func(s *site) { s.killAt(3, request) },
		"stopped": func(s *site) {
			ctx, stop := context.WithCancel(s.t.Context())
			s.atStep = stop
			_ = s.restore(ctx, request) // it is that of ctx
		},
		"the copy fails": func(s *site) {
			s.controlPlanes[1].refuses = "copy"
			fails(s)
		},
		"every wipe is refused": func(s *site) {
			s.controlPlanes[0].refuses, s.controlPlanes[1].refuses = "wipe", "wipe"
			fails(s)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t)
				s.controlPlanes[2].off = true
				if end(s); s.unfinished() || s.stale() != nil || s.suspended || slices.Max(s.wipes()) > 0 {
					t.Errorf("unfinished %t, stale %q, suspended %t, wipes %v", s.unfinished(), s.stale(), s.suspended, s.wipes())
				}
				if plan := s.plan(api.RestoreRequest{}); len(plan.Refusals) != 1 || plan.Refusals[0].Code != codeQuorum || plan.Accepted != nil {
					t.Errorf("the next plan is %+v", plan)
				}
			})
		})
	}
}

func TestARestoreThatHasWipedOneControlPlaneIsUnfinished(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.controlPlanes[1].refuses, s.controlPlanes[2].data = "wipe", ""
		err := s.restore(t.Context(), api.RestoreRequest{AcceptDataLoss: true})
		record, _ := clusters.LoadRestore(clusters.Registry{State: s.state}, "prod") // it is empty then
		if want := []string{"cp-1", "cp-3"}; err == nil || !s.suspended || !slices.Equal(record.Emptied(), want) {
			t.Errorf("%v, suspended %t, empty %q, want %q", err, s.suspended, record.Emptied(), want)
		}
	})
}

func TestI8ARestoreOfEmptyControlPlanesIsUnfinishedOnceItRecovers(t *testing.T) {
	t.Parallel()
	for step, killed := 0, true; killed && !t.Failed(); step++ {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			s.controlPlanes[0].data, s.controlPlanes[1].data, s.controlPlanes[2].off = "", "", true
			killed = s.killAt(step, api.RestoreRequest{})
			if recovers := s.recoveries > 0; (s.stale() != nil) != recovers || s.unfinished() && !recovers {
				t.Errorf("step %d: %d recoveries, stale %q, unfinished %t", step, s.recoveries, s.stale(), s.unfinished())
			}
			if s.unfinished() || s.recoveries == 0 {
				must(t, s.restore(t.Context(), api.RestoreRequest{}))
			}
			if time.Sleep(recoveryTime); s.recoveries != 1 || !slices.Equal(s.allData(), []string{"backed up", "backed up", "newer"}) {
				t.Errorf("step %d: %d recoveries, data %q", step, s.recoveries, s.allData())
			}
		})
	}
}

func TestAPlanNamesTheAcceptedRisksAndWhereTheyAreFrom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.controlPlanes[2].silent = true
		s.killAfterWipe(api.RestoreRequest{AcceptDataLoss: true, Lost: []string{"cp-3"}})
		remembered := map[string]bool{}
		for _, risk := range s.plan(api.RestoreRequest{NoSave: true, WipeVolumes: "data"}).Accepted {
			remembered[risk.Flag] = risk.Remembered
		}
		if diff := cmp.Diff(map[string]bool{"--accept-data-loss": true, "--lost cp-3": true, "--no-save": false, "--wipe-volumes data": false}, remembered); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

// withStaleMembers returns a site that was restored while cp-2 and cp-3 were off.
func withStaleMembers(t *testing.T) *site {
	t.Helper()
	s := newSite(t)
	s.controlPlanes[1].off, s.controlPlanes[2].off = true, true
	must(t, s.restore(t.Context(), api.RestoreRequest{}))
	if !slices.Equal(s.stale(), []string{"cp-2", "cp-3"}) {
		t.Fatalf("stale are %q", s.stale())
	}
	return s
}

func TestALaterRestoreEndsOnlyTheStaleDataThatItWipes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := withStaleMembers(t)
		s.controlPlanes[1].off, s.recovered = false, ""
		request := api.RestoreRequest{AcceptDataLoss: true}
		if notes := s.plan(request).Notes; slices.ContainsFunc(notes, func(note string) bool { return strings.Contains(note, "power on") }) {
			t.Errorf("the plan advises a power-on: %q", notes)
		}
		if must(t, s.restore(t.Context(), request)); !slices.Equal(s.stale(), []string{"cp-3"}) {
			t.Errorf("stale are %q", s.stale())
		}
	})
}

func TestAStaleMemberThatWasWipedByHandAndHasRejoinedIsNotStale(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := withStaleMembers(t)
		staleAfterAJob := func(want ...string) {
			t.Helper()
			cluster := s.newRestore(api.RestoreRequest{}).cluster
			must(t, cluster.Identify(t.Context(), nil))
			if must(t, cluster.NoteInstalled("job")); !slices.Equal(s.stale(), want) {
				t.Errorf("stale are %q, want %q", s.stale(), want)
			}
		}
		s.controlPlanes[1].off, s.controlPlanes[2].off = false, false
		staleAfterAJob("cp-2", "cp-3") // they have formed the old etcd
		staleAfterAJob("cp-2", "cp-3") // and the state knows their roles now
		s.controlPlanes[1].data = ""
		staleAfterAJob("cp-3")
	})
}
