package restore

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"
	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func (s *site) writeFile(content []byte) string {
	file := filepath.Join(s.t.TempDir(), "db.snapshot")
	must(s.t, os.WriteFile(file, content, 0o600))
	return file
}

func (s *site) remains(node string) []string {
	found, _ := filepath.Glob(filepath.Join(s.folder, "prod", "remains-*"+node+"*")) // the pattern is valid
	return found
}

func (s *site) unfinished() bool {
	record, err := clusters.LoadRestore(clusters.Registry{State: s.state}, "prod")
	must(s.t, err)
	return record.Run != ""
}

func withFile(content []byte) func(*site, *api.RestoreRequest) {
	return func(s *site, r *api.RestoreRequest) { r.Snapshot = s.writeFile(content) }
}

func TestI12ARefusedRestoreTouchesNothing(t *testing.T) {
	t.Parallel()
	whole := snapshotOf("prod", "backed up")
	otherKey, err := age.GenerateX25519Identity()
	must(t, err)
	for name, tt := range map[string]struct {
		prepare func(*site, *api.RestoreRequest)
		code    string
	}{
		"a truncated snapshot": {withFile(whole[:len(whole)-1]), "snapshot-unusable"},
		"a changed snapshot":   {withFile(append([]byte("B"), whole[1:]...)), "snapshot-unusable"},
		"a text":               {withFile([]byte("hello")), "snapshot-unusable"},
		"an empty file":        {withFile(nil), "snapshot-unusable"},
		"another key":          {func(_ *site, r *api.RestoreRequest) { r.Identities = api.Identities(otherKey.String()) }, "snapshot-unusable"},
		"another cluster's":    {withFile(snapshotOf("stage", "backed up")), "snapshot-foreign"},
		"a quorum":             {func(s *site, _ *api.RestoreRequest) { s.controlPlanes[1].data = "newer" }, "quorum"},
		"a silent member":      {func(s *site, _ *api.RestoreRequest) { s.controlPlanes[1].silent = true }, "unreachable"},
		"a lost one answers":   {func(_ *site, r *api.RestoreRequest) { r.Lost = []string{"cp-2"} }, "alive"},
		"hostPath data":        {func(s *site, _ *api.RestoreRequest) { s.controlPlanes[0].hostData = []string{"/var/lib/longhorn"} }, "volumes"},
		"a hold": {func(s *site, _ *api.RestoreRequest) {
			must(s.t, machines.Hold(s.state, s.controlPlanes[1].Node, store.Hold{Reason: "new DIMM"}))
		}, "held"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s, request := newSite(t), api.RestoreRequest{}
				s.loseQuorum()
				tt.prepare(s, &request)
				r := s.newRestore(request)
				plan, err := r.Plan(t.Context())
				if err != nil || len(plan.Refusals) != 1 || plan.Refusals[0].Code != tt.code || plan.Digest != "" {
					t.Errorf("the plan is %+v, %v; want only the refusal %s", plan, err, tt.code)
				}
				if _, refused := errors.AsType[live.Refused](r.Execute(t.Context())); !refused {
					t.Error("the refused plan was executed")
				}
				if slices.Max(s.wipes()) > 0 || len(s.remains("")) > 0 || s.unfinished() {
					t.Errorf("wipes %v, saved %q, unfinished %t", s.wipes(), s.remains(""), s.unfinished())
				}
			})
		})
	}
}

func TestAnUnknownSnapshotOrControlPlaneIsAnInvalidRequest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		for _, request := range []api.RestoreRequest{{Snapshot: "etcd-none"}, {Lost: []string{"w-1"}}} {
			if _, err := s.newRestore(request).Plan(t.Context()); !errors.Is(err, api.ErrInvalid) {
				t.Errorf("%+v: %v", request, err)
			}
		}
	})
}

func TestI8ARestoreContinuesAfterAKillAtEachStep(t *testing.T) {
	t.Parallel()
	for name, downtime := range map[string]time.Duration{"at once": 0, "after the reboots": time.Hour} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			steps := 0
			for killed := true; killed && !t.Failed(); steps++ {
				synctest.Test(t, func(t *testing.T) { killed = killAndContinue(t, steps, downtime) })
			}
			if steps < 15 {
				t.Errorf("only %d steps were seen", steps)
			}
		})
	}
}

func killAndContinue(t *testing.T, step int, downtime time.Duration) (killed bool) {
	t.Helper()
	s := newSite(t)
	s.controlPlanes[2].off = true
	killed = s.killAt(step, api.RestoreRequest{AcceptDataLoss: true})
	if slices.Max(s.wipes()) > 0 && s.stale() == nil {
		t.Errorf("after a kill at step %d, the machine with the old data may be powered on", step)
	}
	if time.Sleep(downtime); s.unfinished() {
		must(t, s.restore(t.Context(), api.RestoreRequest{})) // the flag is stored
	} else if s.recoveries == 0 {
		must(t, s.restore(t.Context(), api.RestoreRequest{AcceptDataLoss: true}))
	}
	if diff := cmp.Diff([]string{"backed up", "backed up", "newer"}, s.allData()); diff != "" || s.recoveries != 1 || s.unfinished() {
		t.Errorf("after a kill at step %d: %d recoveries, unfinished %t, data (-want +got):\n%s", step, s.recoveries, s.unfinished(), diff)
	}
	if !slices.Equal(s.wipes(), []int{1, 1, 0}) || len(s.remains("cp-1")) == 0 || len(s.remains("cp-2")) == 0 {
		t.Errorf("after a kill at step %d: wipes %v, saved %q", step, s.wipes(), s.remains(""))
	}
	if !slices.Equal(s.stale(), []string{"cp-3"}) || !s.suspended {
		t.Errorf("after a kill at step %d: stale %q, suspended %t", step, s.stale(), s.suspended)
	}
	return killed
}

func TestAnUnfinishedRestoreKeepsItsSnapshot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.killAfterWipe(api.RestoreRequest{AcceptDataLoss: true})
		later := s.backUp("a later backup")
		plan, err := s.newRestore(api.RestoreRequest{Snapshot: later}).Plan(t.Context())
		if err != nil || len(plan.Refusals) != 1 || plan.Refusals[0].Code != "restore-unfinished" {
			t.Errorf("the plan for another snapshot is %+v, %v", plan, err)
		}
		if must(t, s.restore(t.Context(), api.RestoreRequest{})); s.recovered != "backed up" {
			t.Errorf("etcd was recovered from %q", s.recovered)
		}
	})
}

func TestAControlPlaneThatHasDataAfterItsWipeIsWipedAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.controlPlanes[1].rejoins = true
		must(t, s.restore(t.Context(), api.RestoreRequest{AcceptDataLoss: true}))
		if !slices.Equal(s.wipes(), []int{1, 2, 1}) || !slices.Equal(s.allData(), slices.Repeat([]string{"backed up"}, 3)) {
			t.Errorf("wipes %v, data %q", s.wipes(), s.allData())
		}
	})
}

func TestI15NothingIsWipedIfTheClusterHasChangedSinceThePlan(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*site){
		"the quorum is back":        func(s *site) { s.controlPlanes[1].data = "newer" },
		"a member has gone silent":  func(s *site) { s.controlPlanes[2].silent = true },
		"a commit removes the node": func(s *site) { s.tree = &inventory.Tree{Nodes: s.tree.Nodes[1:]} },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			s.loseQuorum()
			r := s.newRestore(api.RestoreRequest{})
			plan, err := r.Plan(t.Context())
			if must(t, err); plan.Digest == "" {
				t.Fatalf("the plan is refused: %+v", plan.Refusals)
			}
			change(s)
			if err := r.Execute(t.Context()); err == nil || slices.Max(s.wipes()) > 0 {
				t.Errorf("%s: wipes %v, error %v", name, s.wipes(), err)
			}
		})
	}
}
