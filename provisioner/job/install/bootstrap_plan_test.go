package install

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// loseEtcd is `talosctl reset` of EPHEMERAL on all control planes.
func (s *stepsSim) loseEtcd() { s.bootstrapped = time.Time{} }

func (s *stepsSim) loseState() {
	state, err := store.Open(filepath.Join(s.t.TempDir(), "state.db"))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = state.Close() })
	s.options.Store = state
}

// etcdOutcome is what a run has planned and done about etcd.
type etcdOutcome struct {
	planned, dataLoss, bootstrapped bool
	held                            int
}

func (s *stepsSim) wantEtcd(r Request, want etcdOutcome) {
	s.t.Helper()
	before := s.bootstrapped
	plan, summary, err := s.command(s.t.Context(), r)
	got := etcdOutcome{plan.Etcd != nil, plan.Etcd != nil && plan.Etcd.DataLoss, !s.bootstrapped.Equal(before), len(summary.Held)}
	if got != want || err != nil {
		s.t.Fatalf("got %+v, want %+v; the run ends with %v", got, want, err)
	}
}

func withCluster(t *testing.T, test func(*stepsSim)) {
	t.Helper()
	withSteps(t, func(_ *testing.T, s *stepsSim) {
		s.applied = []string{"cni"}
		test(s)
	})
}

var (
	firstEtcd    = etcdOutcome{planned: true, bootstrapped: true}
	replacedEtcd = etcdOutcome{planned: true, dataLoss: true, bootstrapped: true}
	refusedEtcd  = etcdOutcome{held: 4}
)

func TestI22OnlyAnOperatorsFlagBootstrapsAClusterThatHasHadAnEtcd(t *testing.T) {
	withCluster(t, func(s *stepsSim) {
		s.wantEtcd(Request{}, firstEtcd)
		s.wantEtcd(Request{AcceptDataLoss: true}, etcdOutcome{})
		s.loseEtcd()
		s.wantEtcd(Request{}, refusedEtcd)
		s.wantEtcd(Request{Automatic: true, AcceptDataLoss: true}, refusedEtcd)
		s.wantEtcd(Request{Continued: true, AcceptDataLoss: true}, refusedEtcd)
		s.wantEtcd(Request{Until: api.UntilInstalled}, etcdOutcome{})
		s.wantEtcd(Request{AcceptDataLoss: true}, replacedEtcd)
		s.loseEtcd()
		s.wantEtcd(Request{}, refusedEtcd)
	})
}

func TestI22ARenamedClusterHasStillHadItsEtcd(t *testing.T) {
	withCluster(t, func(s *stepsSim) {
		s.wantEtcd(Request{}, firstEtcd)
		s.loseEtcd()
		s.setSteps()
		for i := range s.options.Inventory.Nodes {
			s.options.Inventory.Nodes[i].Cluster = "b"
		}
		s.restart()
		plan, err := s.c.Plan(s.t.Context(), Request{Cluster: "b", Selected: s.options.Inventory.Nodes})
		if err != nil || plan.Etcd != nil || plan.Show().Count(api.ActionHold) != 4 {
			s.t.Errorf("the plan has %+v, and holds %d nodes: %v", plan.Etcd, plan.Show().Count(api.ActionHold), err)
		}
	})
}

func TestI22AnAdoptedClusterIsKnownToHaveHadAnEtcd(t *testing.T) {
	withCluster(t, func(s *stepsSim) {
		s.wantEtcd(Request{}, firstEtcd)
		s.loseState()
		s.wantEtcd(Request{}, etcdOutcome{})
		s.loseEtcd()
		s.wantEtcd(Request{}, refusedEtcd)
	})
}

func TestI22WithoutAStateTheBackupsShowThatAClusterHasHadAnEtcd(t *testing.T) {
	for name, tt := range map[string]struct {
		newest  string
		err     error
		request Request
		want    etcdOutcome
	}{
		"no backup":                       {want: firstEtcd},
		"a backup":                        {newest: "/backups/a/etcd-1", want: refusedEtcd},
		"a backup, and the flag":          {newest: "/backups/a/etcd-1", request: Request{AcceptDataLoss: true}, want: replacedEtcd},
		"an outage, seen by an operator":  {err: errors.New("S3 is unreachable"), want: firstEtcd},
		"an outage, and an automatic run": {err: errors.New("S3 is unreachable"), request: Request{Automatic: true, InstallPoweredOn: true}, want: refusedEtcd},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(s *stepsSim) {
				s.options.Inventory.NewestSnapshot = func(context.Context, string) (string, error) { return tt.newest, tt.err }
				s.wantEtcd(tt.request, tt.want)
			})
		})
	}
}

// interruptAt ends a run at the first event that matches.
func (s *stepsSim) interruptAt(r Request, match func(store.Event) bool) {
	s.t.Helper()
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	s.onEvent = func(e store.Event) {
		if match(e) {
			cancel()
		}
	}
	if _, _, err := s.command(ctx, r); err == nil {
		s.t.Fatal("the run was not interrupted")
	}
	s.onEvent = nil
}

func TestI15AnApprovedBootstrapOutlastsAnInterruptionButNotAStopOrItsUse(t *testing.T) {
	atOnce := func(store.Event) bool { return true }
	for name, tt := range map[string]struct {
		at   func(store.Event) bool
		stop bool
		want etcdOutcome
	}{
		"interrupted":                   {at: atOnce, want: replacedEtcd},
		"stopped":                       {at: atOnce, stop: true, want: refusedEtcd},
		"interrupted after it was used": {at: func(e store.Event) bool { return e.State == string(lifecycle.Ready) }, want: refusedEtcd},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(s *stepsSim) {
				s.wantEtcd(Request{}, firstEtcd)
				s.loseEtcd()
				s.interruptAt(Request{AcceptDataLoss: true}, tt.at)
				if run, _, _ := s.options.Store.UnfinishedRun("a", ""); tt.stop {
					if err := s.options.Store.StopRun("a", "", run.ID); err != nil {
						s.t.Fatal(err)
					}
				}
				s.loseEtcd()
				s.wantEtcd(Request{}, tt.want)
			})
		})
	}
}

func TestAStaleControlPlaneThatIsOffDelaysNeitherTheRefusalNorTheBootstrap(t *testing.T) {
	withCluster(t, func(s *stepsSim) {
		nodes := s.options.Inventory.Nodes
		s.wantEtcd(Request{}, firstEtcd)
		s.loseEtcd()
		markStale(s.t, s.options.Store, nodes[2])
		if err := s.byHost[nodes[2].IP].PowerOff(s.t.Context()); err != nil {
			s.t.Fatal(err)
		}
		began := time.Now()
		if s.wantEtcd(Request{}, refusedEtcd); time.Since(began) > time.Minute {
			s.t.Errorf("the refusal took %s", time.Since(began))
		}
		s.wantEtcd(Request{AcceptDataLoss: true}, etcdOutcome{planned: true, dataLoss: true, bootstrapped: true, held: 1})
	})
}
