package rollout_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

const kubeletSpec = "k8s.KubeletSpecController"

// retrying is a controller that has failed every 20 seconds for a while.
func retrying(source string, since time.Duration) []talos.Failure {
	attempts := since / (20 * time.Second)
	return []talos.Failure{{Source: source, Message: "unknown field", Attempts: int(attempts) + 1, Last: time.Now().Add(attempts*20*time.Second - since)}}
}

func failsAlways() []talos.Failure { return retrying(kubeletSpec, time.Since(time.Unix(0, 0))) }

var csr = []talos.Diagnostic{{ID: "kubelet-csr", Message: "the CSR is not approved"}}

func (x *observed) wantKept(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Errorf("the run ended with %v", err)
	}
	wantRepaired(x.world, x.wanted.String())
}

func (w *world) said(text string) bool {
	for _, e := range w.events {
		if strings.Contains(e.Message, text) {
			return true
		}
	}
	return false
}

func TestI21ATrialEndsOnWhatTalosNewlyReportsAndNotOnNoise(t *testing.T) {
	t.Parallel()
	transient := func(since time.Duration) []talos.Failure {
		f := retrying(kubeletSpec, since)
		f[0].Transient = true
		return f
	}
	// A case has what the node reports before the change, and with it until a time.
	for name, tc := range map[string]struct {
		before []talos.Failure
		after  func(since time.Duration) []talos.Failure
		until  time.Duration
		undone string
	}{
		"a new failure":             {nil, func(d time.Duration) []talos.Failure { return retrying(kubeletSpec, d) }, time.Hour, "its controller " + kubeletSpec + " keeps failing: unknown field"},
		"noise, and then a failure": {transient(time.Minute), func(d time.Duration) []talos.Failure { return retrying(kubeletSpec, d) }, time.Hour, kubeletSpec},
		"another controller":        {retrying(kubeletSpec, time.Hour), func(d time.Duration) []talos.Failure { return retrying("network.RouteSpecController", d) }, time.Hour, "RouteSpecController"},
		"a long backoff": {nil, func(d time.Duration) []talos.Failure {
			return []talos.Failure{{Source: kubeletSpec, Attempts: 9, Last: time.Now().Add(-(d % time.Minute))}}
		}, time.Hour, kubeletSpec},
		"two attempts":         {nil, func(d time.Duration) []talos.Failure { return retrying(kubeletSpec, min(d, 20*time.Second)) }, 30 * time.Second, ""},
		"one late attempt":     {nil, func(time.Duration) []talos.Failure { return []talos.Failure{{Source: kubeletSpec, Attempts: 1}} }, 90 * time.Second, ""},
		"an outage of the API": {nil, transient, 2 * time.Minute, ""},
		"an old failure":       {retrying(kubeletSpec, time.Hour), func(d time.Duration) []talos.Failure { return retrying(kubeletSpec, time.Hour+d) }, time.Hour, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1, 2, "v1.13.4")
				o := w.options("v1.13.4")
				x := observe(w, &o)
				x.reports = func(at moment, r *talos.Running) {
					if !at.changed {
						r.Failures = tc.before
					} else if at.since < tc.until {
						r.Failures = tc.after(at.since)
					}
				}
				result, err := x.run(o)
				if tc.undone == "" {
					x.wantKept(err)
					return
				}
				x.wantUndone(result, err, tc.undone)
				if took := x.restored["w-1"].Sub(x.tried["w-1"]); took != time.Minute {
					t.Errorf("the previous config came after %v", took)
				}
			})
		})
	}
}

func TestI21ATrialFailsIfTheNodeLosesWhatItCouldDoBefore(t *testing.T) {
	t.Parallel()
	after := func(at moment) bool { return at.changed }
	before := func(moment) bool { return true }
	briefly := func(at moment) bool { return at.changed && at.since <= time.Minute }
	for name, tc := range map[string]struct {
		observer     compare.Observer
		probe        string
		fails        func(moment) bool
		undone, says string
	}{
		"a wrong mirror":           {compare.ObservePull, "registry.example", after, "it can no longer pull from registry.example: refused", ""},
		"a registry that was down": {compare.ObservePull, "registry.example", before, "", "not verified: it cannot pull from registry.example before the change"},
		"one failed pull":          {compare.ObservePull, "registry.example", briefly, "", ""},
		"a dead resolver":          {compare.ObserveResolver, "resolver", after, "it can no longer resolve names", ""},
		"a resolver that was dead": {compare.ObserveResolver, "resolver", before, "", "not verified: it cannot resolve names"},
		"a kubelet without TLS":    {compare.ObserveKubelet, "kubelet", after, "it can no longer serve its kubelet API", ""},
		"a slow approver":          {compare.ObserveKubelet, "kubelet", func(at moment) bool { return at.changed && at.since < 2*time.Minute }, "", ""},
		"a wrong gateway":          {compare.ObserveAddresses, "resolver", after, "it can no longer resolve names", ""},
		"no pod starts":            {compare.NotVerified, "pod", after, "it can no longer start a pod: no sandbox: pull [hidden]", ""},
		"no pod started before":    {compare.NotVerified, "pod", before, "", "not verified: it cannot start a pod"},
		"a broken pod network":     {compare.NotVerified, "traffic", after, "it can no longer pass traffic to a pod", ""},
		"a network policy":         {compare.NotVerified, "traffic", before, "", "not verified: it cannot pass traffic"},
		"a slow CNI":               {compare.NotVerified, "pod", briefly, "", ""},
		"new pressure":             {compare.NotVerified, "pressure", after, "DiskPressure", ""},
		"old pressure":             {compare.NotVerified, "pressure", before, "", "not verified: it cannot keep its pods"},
		"a new eviction":           {compare.NotVerified, "eviction", after, "default/web", ""},
		"an old eviction":          {compare.NotVerified, "eviction", before, "", ""},
		"another key":              {compare.NotVerified, "registry.example", after, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1, 2, "v1.13.4")
				o := w.options("v1.13.4")
				x := observe(w, &o, tc.observer)
				x.fails = func(probe string, at moment) bool { return probe == tc.probe && tc.fails(at) }
				if result, err := x.run(o); tc.undone != "" {
					x.wantUndone(result, err, tc.undone)
				} else {
					x.wantKept(err)
				}
				if !w.said(tc.says) {
					t.Errorf("no event says %q", tc.says)
				}
			})
		})
	}
}

func TestAStagedConfigIsProbedAfterTheReboot(t *testing.T) {
	t.Parallel()
	for outage, fails := range map[time.Duration]bool{2 * time.Minute: false, time.Hour: true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			o := w.options("v1.13.4")
			x := observe(w, &o, compare.ObserveKubelet)
			x.wanted, x.fails = modelConfig{late: "new"}, func(probe string, at moment) bool { return probe == "kubelet" && at.changed && at.since < outage }
			if _, err := x.run(o); !fails {
				x.wantKept(err)
			} else if r := w.records["w-1"]; len(w.records) != 1 || !strings.Contains(r.Error, "can no longer serve its kubelet API") {
				t.Errorf("the run ended with %v: %+v", err, w.records)
			}
		})
	}
}

// A real node has needed two and a half minutes.
func TestI21ATrialWaitsForTheDiagnosticsOfAKubeletThatCannotBeProbed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 2, "v1.13.4")
		o := w.options("v1.13.4")
		x := observe(w, &o, compare.ObserveKubelet)
		x.fails = func(probe string, _ moment) bool { return probe == "kubelet" }
		x.reports = func(at moment, r *talos.Running) {
			if at.changed && at.since >= 3*time.Minute {
				r.Diagnostics = csr
			}
		}
		result, err := x.run(o)
		x.wantUndone(result, err, "the diagnostic kubelet-csr: the CSR is not approved")
	})
}

func TestI21AStaticPodOfAWorkerIsJudgedByItsMirror(t *testing.T) {
	t.Parallel()
	for _, ready := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1, 1, "v1.13.4")
			o := w.options("v1.13.4")
			x := observe(w, &o)
			x.fails = func(probe string, at moment) bool { return probe == "mirror" && (!ready || at.since < time.Minute) }
			x.report = func(_ *box, trying bool, _ time.Duration) (e talos.Effects) {
				if trying {
					e.Pods = map[string]talos.PodEffect{"default/web": {Definition: [32]byte{1}, Containers: "web", Ready: true}}
				}
				return e
			}
			if result, err := x.run(o); ready {
				x.wantKept(err)
			} else {
				x.wantUndone(result, err, "its static pod default/web is not ready (ImagePullBackOff)")
			}
			waits := slices.DeleteFunc(w.events, func(e store.Event) bool {
				return e.Node != "w-1" || !strings.HasPrefix(e.Message, "waiting: its static pod default/web is not ready")
			})
			if len(waits) != 1 || !waits[0].Time.Equal(x.tried["w-1"]) {
				t.Errorf("the probation has said %+v", waits)
			}
		})
	}
}

func TestARollbackNamesTheObjectsThatTheFailedConfigHasCreated(t *testing.T) {
	t.Parallel()
	for unread, want := range map[bool]string{
		false: "which stay in the cluster: ResourceQuota default/no-pods",
		true:  "objects that Talos has created from its new manifests stay in the cluster",
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1, 0, "v1.13.4")
			o := w.options("v1.13.4")
			x := observe(w, &o, compare.ObserveManifests)
			x.fails = func(_ string, at moment) bool { return unread && !at.changed }
			x.reports = func(at moment, r *talos.Running) { r.Ready = !at.changed }
			result, err := x.run(o)
			x.wantUndone(result, err, want)
			if r := result.Nodes[0]; strings.Contains(r.Error, "kube-proxy") || !strings.Contains(r.Hint, "config apply --cluster prod --manifests prune") {
				t.Errorf("%s: %s", r.Error, r.Hint)
			}
		})
	}
}

func findingOf(plan rollout.Plan, code finding.Code) finding.Finding {
	if i := slices.IndexFunc(plan.All(), func(f finding.Finding) bool { return f.Code == code }); i >= 0 {
		return plan.All()[i]
	}
	return finding.Finding{}
}

func TestI21ThePlanSaysWhatIsNotVerifiedAndWhatComesTooLate(t *testing.T) {
	t.Parallel()
	for code, observers := range map[finding.Code][]compare.Observer{
		finding.CodeNotVerified: {compare.NotVerified, compare.ObserveKubelet},
		finding.CodeTwoCommits:  {compare.ObserveManifests, compare.ObserveKubelet},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1, 2, "v1.13.4")
			o := w.options("v1.13.4")
			x := observe(w, &o, observers...)
			plan, _, err := applyPlan(w, o)
			if found := plan.All(); len(found) != 1 || found[0].Code != code || !strings.HasSuffix(found[0].Text, fmt.Sprint(" key of ", observers[0])) || strings.Count(found[0].Text, "key of") != 1 {
				t.Errorf("the plan has %v", found)
			}
			x.wantKept(err)
		})
	}
}

func TestANodeWithAFailingControllerIsNeitherRebootedNorUpgraded(t *testing.T) {
	t.Parallel()
	for _, k := range rolloutKinds {
		if k.software != rollout.SoftwareTalos && k.software != rollout.SoftwareReboot && k.software != rollout.SoftwareConfig {
			continue
		}
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 2, "v1.13.4")
			o := w.options("v1.13.9")
			x := observe(w, &o)
			x.wanted.late, x.reports = "new", func(at moment, r *talos.Running) {
				if at.Name == "w-1" {
					r.Failures = failsAlways()
				}
			}
			result, err := w.carryOut(func() (*rollout.Runner, error) { return k.runner(w, o) })
			if !errors.Is(err, rollout.ErrHeld) || !strings.Contains(err.Error(), kubeletSpec) || w.boxes["w-1"].boot+w.boxes["w-1"].installs > 0 || !k.done(w.boxes["w-2"]) {
				t.Fatalf("%s ended with %v: %+v", k.name, err, result.Nodes)
			}
			if hint := w.records["w-1"].Hint; strings.Contains(hint, "--cluster prod --node w-1") != (k.software == rollout.SoftwareConfig) {
				t.Errorf("%s: the hint is %q", k.name, hint)
			}
		})
	}
}

func TestAFailureSinceTheBootOnlyStopsTheUpgradeThatHasBroughtIt(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		old, accepted, passes bool
	}{
		"old": {old: true, passes: true}, "new": {}, "new and accepted": {accepted: true, passes: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 2, "v1.13.4")
			o := w.options("v1.13.9")
			observe(w, &o).reports = func(_ moment, r *talos.Running) {
				if tc.old || r.Version == "v1.13.9" {
					r.Failures = failsAlways()
					r.Failures[0].SinceBoot, r.Failures[0].Accepted = true, tc.accepted
				}
			}
			_, err := w.carryOut(func() (*rollout.Runner, error) { return rollout.New(o) })
			if (err == nil) != tc.passes || (w.boxes["w-2"].installs > 0) != tc.passes {
				t.Errorf("%s: the upgrade ended with %v", name, err)
			}
		})
	}
}

func TestWhatANodeReportsDoesNotBlockItsCure(t *testing.T) {
	t.Parallel()
	failing := func(r *talos.Running) { r.Failures = failsAlways() }
	for name, tc := range map[string]struct {
		ail     func(*talos.Running)
		cure    modelConfig
		exclude []string
	}{
		"a controller":               {failing, modelConfig{live: "new"}, nil},
		"a controller, and a reboot": {failing, modelConfig{late: "new"}, []string{"cp-1", "w-2"}},
		"a diagnostic":               {func(r *talos.Running) { r.Diagnostics = csr }, modelConfig{live: "new"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1, 2, "v1.13.4")
				o := w.options("v1.13.4")
				x := observe(w, &o)
				x.wanted, o.Exclude = tc.cure, tc.exclude
				x.reports = func(at moment, r *talos.Running) {
					if r.Role == rollout.Worker && (!at.changed || at.since < 70*time.Second) {
						tc.ail(r)
					}
				}
				if _, _, err := applyPlan(w, o); err != nil || w.boxes["w-1"].stored != tc.cure {
					t.Errorf("the run ended with %v: %+v", err, w.records)
				}
			})
		})
	}
}

func TestI8AContinuedRunKnowsWhichFailuresAreOld(t *testing.T) {
	t.Parallel()
	for _, old := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1, 2, "v1.13.4")
			o := w.options("v1.13.4")
			x := observe(w, &o)
			x.reports = func(at moment, r *talos.Running) {
				if at.Name == "w-1" && (old || o.Continue) {
					r.Failures = failsAlways()
				}
			}
			w.onCall = func(string, string) {
				if w.records["w-1"].State == lifecycle.Upgraded && !o.Continue {
					w.killAt = w.calls + 1
				}
			}
			if _, err := x.run(o); !errors.Is(err, errKilled) {
				t.Fatal(err)
			}
			o.Continue = true
			if _, err := x.run(o); old {
				x.wantKept(err)
			} else if !errors.Is(err, rollout.ErrParked) || w.boxes["w-2"].tries > 0 {
				t.Errorf("the run ended with %v after a new failure", err)
			}
		})
	}
}

func TestARepairThatLeavesTheAPIDownSaysThatItHasNotHelped(t *testing.T) {
	t.Parallel()
	for _, attempt := range []string{"/other", "new/" + badEtcd} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1, 1, "v1.13.4")
			o := w.options("v1.13.4")
			o.SingleNode = true
			o = breakNode(w, o, "/"+badEtcd, attempt)
			for _, call := range []string{"Version", "Nodes", "Cordon", "Drain", "Uncordon"} {
				w.broken[call] = errAway
			}
			_, _, err := applyPlan(w, o)
			if r := w.records["cp-1"]; r.Verdict != rollout.VerdictUnfit || !strings.Contains(r.Error, "has not helped") || strings.Contains(r.Hint, "complete") {
				t.Errorf("%s: the run ended with %v: %s", attempt, err, r.Hint)
			}
		})
	}
}
