package daemon

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/web/dashboard"
)

// defragOp is a kind of job that only this test knows.
type defragOp struct{}

func (defragOp) Plan(context.Context) (planned, error) {
	return planned{past: store.Past{ID: "D1", Cluster: "demo", Kind: "defragmentation"}, digest: "confirmed"}, nil
}

func (defragOp) Run(ctx context.Context) error { return untilStopped(ctx) }

func (s *site) defragment() {
	s.t.Helper()
	_, err := s.runner.submit(s.t.Context(), "confirmed", func(context.Context, *leading) (*job, error) { return &job{op: defragOp{}}, nil })
	must(s.t, err)
}

func TestANewKindOfJobIsListedShownAndStopped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, openState(t), versions("g1", good), done)
		s.defragment()
		pages, err := dashboard.New(dashboard.Options{Control: s.Daemon, Viewer: func(context.Context) dashboard.Viewer { return dashboard.Viewer{MayAct: true} }})
		must(t, err)
		for _, step := range []struct{ method, path, want string }{
			{http.MethodGet, "/", `href="/runs/D1">defragmentation<`},
			{http.MethodGet, "/runs/D1", `action="/runs/D1/stop"`},
			{http.MethodPost, "/runs/D1/stop", ""},
		} {
			if jobs, err := s.Jobs(t.Context(), ""); err != nil || len(jobs) != 1 || !jobs[0].Active {
				t.Fatalf("before %s %s, the jobs are %+v, %v", step.method, step.path, jobs, err)
			}
			page := httptest.NewRecorder()
			pages.ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), step.method, step.path, nil))
			if page.Code >= http.StatusBadRequest || !strings.Contains(page.Body.String(), step.want) {
				t.Errorf("%s %s has the status %d, and lacks %s:\n%s", step.method, step.path, page.Code, step.want, page.Body)
			}
		}
		if jobs, err := s.Jobs(t.Context(), "demo"); err != nil || len(jobs) != 1 || jobs[0].Active || jobs[0].Outcome != store.PastStopped {
			t.Errorf("after the stop, the jobs are %+v, %v", jobs, err)
		}
		s.expect("after the stop", "demo stop", 0)
	})
}

func TestAutomaticWorkWaitsForAJobOfAnotherKind(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, openState(t), versions("g1", good), done)
		s.defragment()
		s.Apply(versions("g2", bad))
		if err := s.Stop(t.Context(), ""); !errors.Is(err, api.ErrNotFound) {
			t.Errorf("a stop without a cluster: %v", err)
		}
		s.expect("beside the job", "", 0)
		must(t, s.Stop(t.Context(), "demo"))
		s.resume("demo")
		s.expect("after the job", "", 1)
	})
}

func TestI16APlanThatAnotherJobHasBlockedConfirmsNothingAfterThatJob(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, openState(t), versions("g1", good), done)
		s.defragment()
		request := api.UpgradeRequest{Cluster: "demo", To: bad}
		blocked, err := s.PlanUpgrade(t.Context(), request)
		must(t, errors.Join(err, s.StopJob(t.Context(), "D1")))
		request.Digest = blocked.Digest
		if _, err := s.StartUpgrade(t.Context(), request); !errors.Is(err, api.ErrPlanChanged) {
			t.Errorf("the start with the blocked plan's digest: %v", err)
		}
	})
}

// A pipeline runs `provision install` after each merge, also for a cluster whose nodes all have install: false.
func TestAnInstallationWithoutNodesRunsBesideAnotherJob(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, openState(t), versions("g1", good), done)
		s.defragment()
		answer, err := s.Plan(t.Context(), api.RunRequest{Cluster: "demo"})
		must(t, err)
		_, err = s.Start(t.Context(), api.RunRequest{Cluster: "demo", Digest: answer.Digest})
		must(t, err)
		time.Sleep(time.Minute)
		if runs, err := s.Runs(t.Context()); err != nil || len(runs) != 1 || runs[0].Finished.IsZero() || runs[0].Error != "" {
			t.Errorf("the runs are %+v, %v", runs, err)
		}
	})
}
