package install

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install/bootstrap"
	kube "github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// stepsSim is a sim whose configs have no CNI. Its nodes are Ready once an object named cni is applied.
type stepsSim struct {
	*sim
	// apiDelay is how long after the bootstrap the API answers.
	apiDelay time.Duration
	// installing is called for each object before it is applied. It may be nil.
	installing func(ctx context.Context, name string) error
	conflicts  []kube.Conflict

	objects sync.Mutex
	applied []string
}

func withSteps(t *testing.T, test func(*testing.T, *stepsSim), names ...string) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &stepsSim{sim: newSim(t, 4, redfishtest.Generic()), apiDelay: 90 * time.Second}
		i := &s.options.Inventory
		i.Folder, i.Configs = t.TempDir(), s
		i.Access = func(inventory.Node, func(identity.Facts) error) (Admin, error) { return s, nil }
		s.setSteps(names...)
		test(t, s)
	})
}

// setSteps gives the cluster a step for each name, which applies an object of that name.
func (s *stepsSim) setSteps(names ...string) {
	steps := make(maintenance.BootstrapSteps, 0, len(names))
	for _, name := range names {
		steps = append(steps, maintenance.BootstrapStep{Name: name, Manifests: name + ".yaml"})
		s.write(name, "{apiVersion: v1, kind: ConfigMap, metadata: {name: "+name+"}}")
	}
	s.options.Inventory.Nodes = slices.Clone(s.options.Inventory.Nodes)
	for i := range s.options.Inventory.Nodes {
		s.options.Inventory.Nodes[i].Bootstrap = steps
	}
}

func (s *stepsSim) write(step, text string) {
	if err := os.WriteFile(filepath.Join(s.options.Inventory.Folder, step+".yaml"), []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func (s *stepsSim) Render(n inventory.Node) (machineconfig.Config, bool, error) {
	config, _, _ := s.sim.Render(n)
	config, err := machineconfig.Parse([]byte(strings.Replace(string(config.Data()), "clusterName: a", "clusterName: a, network: {cni: {name: none}}", 1)))
	return config, true, err
}

func (s *stepsSim) Inspect(ctx context.Context, host string) talos.Running {
	r := s.sim.Inspect(ctx, host)
	if r.Ready && !slices.Contains(s.all(), "cni") {
		r.Ready, r.Kubernetes.Ready, r.Unmet = false, false, []string{"nodeReady: node is not ready"}
	}
	return r
}

func (s *stepsSim) EtcdMembers(context.Context, string) ([]talos.Member, error) {
	return []talos.Member{{ID: 1}}, nil // it is only asked if etcd does not wait
}

func (s *stepsSim) EtcdEmpty(context.Context, string) (bool, error) { return true, nil }

func (s *stepsSim) Kubeconfig(context.Context, string) ([]byte, error) { return []byte("admin"), nil }

func (s *stepsSim) Ready(context.Context) error {
	s.lock.Lock()
	defer s.lock.Unlock()
	if s.bootstrapped.IsZero() || time.Since(s.bootstrapped) < s.apiDelay {
		return errSilent
	}
	return nil
}

func (*stepsSim) SyncManifests(context.Context, []map[string]any, kube.SyncOptions, func(string)) error {
	return errors.ErrUnsupported
}

func (s *stepsSim) Conflicts(context.Context, []kube.Manifest, kube.InstallOptions) ([]kube.Conflict, error) {
	return s.conflicts, nil
}

func (s *stepsSim) InstallWithWarnings(ctx context.Context, manifests []kube.Manifest, _ kube.InstallOptions, _, _ func(string)) error {
	name := manifests[0].Object.GetName()
	if err := s.Ready(ctx); err != nil {
		return err
	}
	if s.installing != nil {
		if err := s.installing(ctx, name); err != nil {
			return err
		}
	}
	s.objects.Lock()
	defer s.objects.Unlock()
	s.applied = append(s.applied, name)
	return nil
}

func (s *stepsSim) all() []string {
	s.objects.Lock()
	defer s.objects.Unlock()
	return slices.Clone(s.applied)
}

// command plans and runs a request in a new process.
func (s *stepsSim) command(ctx context.Context, r Request) (Plan, Summary, error) {
	s.t.Helper()
	s.restart()
	s.c.env.connectAPI = func([]byte) (bootstrap.API, error) { return s, nil }
	if r.Cluster, r.AllAtOnce = "a", true; !r.Bootstrap && r.Selected == nil {
		r.Selected = s.options.Inventory.Nodes
	}
	plan, err := s.c.Plan(ctx, r)
	if err != nil {
		s.t.Fatal(err)
	}
	summary, err := s.c.Run(ctx, plan)
	return plan, summary, err
}

// expect runs a request, and compares the actions of its plan, its result, and all that was ever applied.
func (s *stepsSim) expect(r Request, actions string, fails bool, applied ...string) Summary {
	s.t.Helper()
	plan, summary, err := s.command(s.t.Context(), r)
	planned := make([]string, 0, len(plan.Bootstrap))
	for _, step := range plan.Bootstrap {
		planned = append(planned, string(step.Action))
	}
	if got := strings.Join(planned, " "); got != actions || (err != nil) != fails {
		s.t.Fatalf("the plan has %q, want %q; the run ends with %v", got, actions, err)
	}
	if diff := cmp.Diff(applied, s.all()); diff != "" {
		s.t.Fatalf("applied (-want +got):\n%s", diff)
	}
	return summary
}

// failAt lets the API refuse one object.
func (s *stepsSim) failAt(refused string) {
	s.installing = func(_ context.Context, name string) error {
		if name == refused {
			return errors.New("refused")
		}
		return nil
	}
}

// killAt runs a request until it begins to apply an object.
func (s *stepsSim) killAt(r Request, last string) {
	s.t.Helper()
	ctx, kill := context.WithCancel(s.t.Context())
	defer kill()
	s.installing = func(ctx context.Context, name string) error {
		if name == last {
			kill()
		}
		return ctx.Err()
	}
	if _, _, err := s.command(ctx, r); !errors.Is(err, context.Canceled) {
		s.t.Fatalf("the run ends with %v", err)
	}
	s.installing = nil
}

func wantDone(t *testing.T, summary Summary, state lifecycle.State) {
	t.Helper()
	for _, n := range summary.Done {
		if n.State != string(state) {
			t.Errorf("%s is %s, want %s", n.Name, n.State, state)
		}
	}
	if len(summary.Done) != 4 {
		t.Errorf("%d nodes are done: %+v", len(summary.Done), summary.Failed)
	}
}

func TestBootstrapStepsRunOnceInOrderAndTheRunGoesOnToReady(t *testing.T) {
	withSteps(t, func(t *testing.T, s *stepsSim) {
		s.installing = func(ctx context.Context, _ string) error { return clock.Sleep(ctx, 9*time.Minute) }
		s.options.Budgets.ReadyTimeout = 5 * time.Minute // the time of the steps does not count
		wantDone(t, s.expect(Request{}, "run run run", false, "crds", "cni", "flux"), lifecycle.Ready)
		s.expect(Request{}, "done done done", false, "crds", "cni", "flux")
		s.setSteps("crds", "cni", "flux", "later")
		s.expect(Request{}, "done done done skip", false, "crds", "cni", "flux")
	}, "crds", "cni", "flux")
}

func TestBootstrapStepsWaitForARunThatGoesToReady(t *testing.T) {
	withSteps(t, func(t *testing.T, s *stepsSim) {
		s.expect(Request{Until: api.UntilInstalled}, "", false)
		wantDone(t, s.expect(Request{}, "run", false, "cni"), lifecycle.Ready)
	}, "cni")
}

func TestAFailedBootstrapStepFailsTheRunAndIsResumed(t *testing.T) {
	withSteps(t, func(t *testing.T, s *stepsSim) {
		s.failAt("cni")
		wantDone(t, s.expect(Request{}, "run run run", true, "crds"), lifecycle.Installed)
		s.failAt("flux")
		s.expect(Request{}, "done run run", true, "crds", "cni")
		s.expect(Request{Automatic: true}, "done done skip", false, "crds", "cni")
		s.setSteps("crds", "cni", "argo") // all nodes are Ready
		s.expect(Request{}, "done done run", false, "crds", "cni", "argo")
	}, "crds", "cni", "flux")
}

func TestAStepThatFollowsARemovedOneDoesNotRunByItself(t *testing.T) {
	withSteps(t, func(_ *testing.T, s *stepsSim) {
		s.failAt("flux")
		s.expect(Request{}, "run run", true, "cni")
		s.setSteps("cni")
		s.expect(Request{}, "done", false, "cni")
		s.setSteps("cni", "argo")
		s.expect(Request{}, "done skip", false, "cni")
	}, "cni", "flux")
}

func TestI8ADaemonResumesAtTheInterruptedBootstrapStep(t *testing.T) {
	withSteps(t, func(t *testing.T, s *stepsSim) {
		s.killAt(Request{Automatic: true, InstallPoweredOn: true}, "cni")
		wantDone(t, s.expect(Request{Automatic: true, Continued: true}, "done run run", false, "crds", "cni", "flux"), lifecycle.Ready)

		s.killAt(Request{Bootstrap: true, Steps: []string{"crds", "flux"}}, "flux")
		s.expect(Request{Continued: true, Selected: []inventory.Node{}}, "done done run", false, "crds", "cni", "flux", "crds", "flux")
	}, "crds", "cni", "flux")
}

func TestARequestForStepsDoesNotTakeThePlaceOfAnUnfinishedRun(t *testing.T) {
	withSteps(t, func(_ *testing.T, s *stepsSim) {
		s.killAt(Request{}, "cni")
		s.expect(Request{Bootstrap: true, Steps: []string{"cni"}}, "fail", true)
		s.expect(Request{Continued: true}, "run", false, "cni")
	}, "cni")
}

func TestI18AStepThatWasEditedAfterItsApprovalNeedsANewOne(t *testing.T) {
	withSteps(t, func(_ *testing.T, s *stepsSim) {
		s.killAt(Request{}, "cni")
		s.write("cni", "{apiVersion: v1, kind: Secret, metadata: {name: cni}}")
		s.expect(Request{Continued: true}, "run", true)
		s.expect(Request{}, "run", false, "cni")
	}, "cni")
}

func TestI18AStepThatLeavesTheInventoryDuringTheRunDoesNotRun(t *testing.T) {
	withSteps(t, func(_ *testing.T, s *stepsSim) {
		s.installing = func(context.Context, string) error {
			s.setSteps("cni")
			s.controller().SetInventory(s.options.Inventory)
			return nil
		}
		s.expect(Request{}, "run run", true, "cni")
	}, "cni", "flux")
}

func TestI12ABrokenBootstrapStepLeavesEveryMachineAlone(t *testing.T) {
	withSteps(t, func(t *testing.T, s *stepsSim) {
		s.write("flux", "kind: [")
		if summary := s.expect(Request{}, "run fail", false); len(summary.Failed) != 4 {
			t.Errorf("%d nodes failed", len(summary.Failed))
		}
		for _, m := range s.servers {
			if m.bmc.PowerOns() > 0 {
				t.Errorf("%s was power cycled", m.ip)
			}
		}
	}, "cni", "flux")
}

func TestBootstrapStepsGiveUpOnAnAPIThatNeverAnswers(t *testing.T) {
	withSteps(t, func(_ *testing.T, s *stepsSim) {
		s.apiDelay = 24 * time.Hour
		s.expect(Request{}, "run", true)
		s.apiDelay = 0
		s.expect(Request{}, "run", false, "cni")
	}, "cni")
}

func TestStepsOfAClusterThatWasBootstrappedWithoutThemOnlyRunOnRequest(t *testing.T) {
	withSteps(t, func(t *testing.T, s *stepsSim) {
		s.expect(Request{}, "", false)
		s.setSteps("cni", "flux")
		wantDone(t, s.expect(Request{}, "skip skip", false), lifecycle.Installed)
		s.failAt("flux")
		s.expect(Request{Bootstrap: true}, "run run", true, "cni")
		wantDone(t, s.expect(Request{}, "done skip", false, "cni"), lifecycle.Ready)
		s.failAt("")
		s.expect(Request{Bootstrap: true}, "done run", false, "cni", "flux")
		s.expect(Request{Bootstrap: true, Steps: []string{"cni"}}, "run done", false, "cni", "flux", "cni")
	})
}

func TestANodeThatJoinsAnAdoptedClusterRunsNoBootstrapStep(t *testing.T) {
	withSteps(t, func(t *testing.T, s *stepsSim) {
		s.bootstrapped, s.applied = time.Now(), []string{"cni"}
		nodes := s.options.Inventory.Nodes
		s.expect(Request{Selected: nodes[:2], Until: api.UntilInstalled}, "", false, "cni")
		wantDone(t, s.expect(Request{}, "", false, "cni"), lifecycle.Ready)
	}, "cni", "flux")
}

func TestAClusterThatIsBootstrappedAnewGetsItsStepsAgain(t *testing.T) {
	withSteps(t, func(_ *testing.T, s *stepsSim) {
		s.expect(Request{}, "run", false, "cni")
		s.bootstrapped, s.applied = time.Time{}, nil // as after `talosctl reset` of EPHEMERAL
		s.expect(Request{AcceptDataLoss: true}, "run", false, "cni")
	}, "cni")
}

func TestAPlanSaysThatAFinishedStepDiffersFromWhatWasApplied(t *testing.T) {
	withSteps(t, func(t *testing.T, s *stepsSim) {
		s.expect(Request{}, "run run", false, "cni", "flux")
		s.write("flux", "{apiVersion: v1, kind: ConfigMap, metadata: {name: flux}, data: {a: b}}")
		differing := func(r Request) (names []string) {
			plan, _, _ := s.command(t.Context(), r)
			for _, step := range plan.Bootstrap {
				if strings.Contains(step.Reason, "--step "+step.Name) {
					names = append(names, step.Name)
				}
			}
			return names
		}
		if diff := cmp.Diff([]string{"flux"}, differing(Request{Bootstrap: true})); diff != "" {
			t.Errorf("steps that differ (-want +got):\n%s", diff)
		}
		s.expect(Request{Bootstrap: true, Steps: []string{"flux"}}, "done run", false, "cni", "flux", "flux")
		if names := differing(Request{Bootstrap: true}); names != nil {
			t.Errorf("after the rerun, %v differ", names)
		}
	}, "cni", "flux")
}

func TestI16APlanNamesTheFieldsThatARerunTakesFromOtherManagers(t *testing.T) {
	withSteps(t, func(t *testing.T, s *stepsSim) {
		s.expect(Request{}, "run run", false, "cni", "flux")
		s.conflicts = []kube.Conflict{{Object: "ConfigMap cni", Manager: "helm", Fields: []string{".data.mode"}}}
		plan, _, _ := s.command(t.Context(), Request{Bootstrap: true, Steps: []string{"cni"}})
		want := []api.StepConflict{{Step: "cni", Object: "ConfigMap cni", Manager: "helm", Fields: []string{".data.mode"}}}
		if diff := cmp.Diff(want, plan.BootstrapConflicts); diff != "" {
			t.Errorf("conflicts (-want +got):\n%s", diff)
		}
		s.apiDelay = time.Since(s.bootstrapped) + time.Minute
		if plan, _, _ = s.command(t.Context(), Request{Bootstrap: true, Steps: []string{"cni"}}); !strings.Contains(plan.Bootstrap[0].Reason, errSilent.Error()) {
			t.Errorf("I14: without an answer of the API, the plan says %q", plan.Bootstrap[0].Reason)
		}
	}, "cni", "flux")
}
