package rollout_test

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// watched is a world whose nodes report the effects of their configs, and take a previous one back.
type watched struct {
	configs
	// report says what a node shows when it has tried a config for a while, or has not.
	report   func(b *box, trying bool, since time.Duration) talos.Effects
	vip      string
	newHost  string
	peer     func(*box) string
	tried    map[string]time.Time
	restored map[string]time.Time
}

func watch(w *world, o *rollout.Options) *watched {
	x := &watched{configs: configsOf(w, "new/"), tried: map[string]time.Time{}, restored: map[string]time.Time{}}
	w.onRecord = func(r rollout.Record) {
		if !r.Tried.IsZero() {
			x.tried[r.Node] = r.Tried
		}
	}
	o.Talos, o.Configs = x, x
	return x
}

func (x *watched) run(o rollout.Options) (rollout.Result, error) {
	return x.carryOut(func() (*rollout.Runner, error) { return configRunner(x.world, o) })
}

func (x *watched) Effects(ctx context.Context, host string) (e talos.Effects, err error) {
	err = x.node(ctx, "Effects", host, func(b *box) error {
		if x.report != nil {
			e = x.report(b, b.active().live != "", time.Since(x.tried[b.Name]))
		}
		return nil
	})
	return e, err
}

func (x *watched) Inspect(ctx context.Context, host string) talos.Running {
	seen := x.world.Inspect(ctx, host)
	seen.Etcd.Healthy = true
	return seen
}

func (x *watched) EtcdMembers(ctx context.Context, host string) ([]talos.Member, error) {
	members, err := x.world.EtcdMembers(ctx, host)
	for i := 0; i < len(members) && x.peer != nil; i++ {
		x.with(func() { members[i].PeerURLs = []string{"https://" + x.peer(x.boxes[members[i].Hostname]) + ":2380"} })
	}
	return members, err
}

func (x *watched) HoldsVIP(_ context.Context, host string) (bool, error) { return host == x.vip, nil }

func (x *watched) Drift(ctx context.Context, node, host, version string) rollout.Drift {
	d := x.configs.Drift(ctx, node, host, version)
	if d.RestartsAPI = d.Live; d.Live {
		d.NewHost = x.newHost
	}
	return d
}

func (*watched) Remember(context.Context, rollout.Record) (string, error) { return "previous", nil }

func (x *watched) Restore(ctx context.Context, _ rollout.Record, host string) error {
	return x.node(ctx, "Restore", host, func(b *box) error {
		if time.Now().Before(b.triedUntil) {
			b.triedUntil, x.restored[b.Name] = time.Time{}, time.Now()
		}
		return nil
	})
}

// wantUndone checks that only one node has tried the config, and why it has undone it.
func (x *watched) wantUndone(result rollout.Result, err error, why string) {
	x.t.Helper()
	if !errors.Is(err, rollout.ErrFailed) || len(result.Nodes) != 1 || result.Nodes[0].Verdict != rollout.VerdictUndone || !strings.Contains(result.Nodes[0].Error, why) || x.unfinished() {
		x.t.Fatalf("the run ended with %v, want a rollback because of %q: %+v", err, why, result.Nodes)
	}
	for name, b := range x.boxes {
		if b.active() != (modelConfig{}) || b.stored != (modelConfig{}) {
			x.t.Errorf("%s runs %q and has stored %q", name, b.active(), b.stored)
		}
	}
	x.sound()
}

const apiServer, scheduler = "kube-system/kube-apiserver", "kube-system/kube-scheduler"

// replacedPods shows the old pods as ready for longer than a node must be healthy, and then what next says.
func replacedPods(next func(since time.Duration) (api, other talos.PodEffect)) func(*box, bool, time.Duration) talos.Effects {
	return func(_ *box, trying bool, since time.Duration) talos.Effects {
		api, other := talos.PodEffect{Containers: "old", Ready: true}, talos.PodEffect{Containers: "old", Ready: true}
		if trying && since > 70*time.Second {
			api, other = next(since - 70*time.Second)
			api.Containers, other.Containers = "new", "new"
		}
		if trying {
			api.Definition[0], other.Definition[0] = 1, 1
		}
		return talos.Effects{Pods: map[string]talos.PodEffect{apiServer: api, scheduler: other}}
	}
}

func TestI21AStaticPodThatCrashesAfterItsPredecessorWasReadyEndsTheTrialAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 0, "v1.13.4")
		o := w.options("v1.13.4")
		x := watch(w, &o)
		x.report = replacedPods(func(time.Duration) (api, other talos.PodEffect) {
			return talos.PodEffect{Restarts: 2, Exit: "exit code 7"}, talos.PodEffect{}
		})
		result, err := x.run(o)
		x.wantUndone(result, err, "kube-apiserver keeps crashing: exit code 7")
		if took := x.restored["cp-2"].Sub(x.tried["cp-2"]); took < 70*time.Second || took > 80*time.Second {
			t.Errorf("the previous config came after %v", took)
		}
	})
}

func TestAPodThatCrashesWhileTheAPIServerStartsIsWaitedFor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 0, "v1.13.4")
		o := w.options("v1.13.4")
		x := watch(w, &o)
		x.report = replacedPods(func(since time.Duration) (api, other talos.PodEffect) {
			if since > time.Minute {
				return talos.PodEffect{Ready: true}, talos.PodEffect{Ready: true, Restarts: 4}
			}
			return talos.PodEffect{Ready: since > 30*time.Second}, talos.PodEffect{Restarts: 3, Exit: "exit code 1"}
		})
		if _, err := x.run(o); err != nil || w.boxes["cp-1"].stored.live != "new" {
			t.Errorf("the run ended with %v", err)
		}
	})
}

// As on real Talos: the statuses come every 15 seconds, and the first with a ready API server has restarts from before.
func TestRestartsBetweenTwoStatusesAreNotBlamedOnTheConfig(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 0, "v1.13.4")
		o := w.options("v1.13.4")
		x := watch(w, &o)
		x.report = replacedPods(func(since time.Duration) (api, other talos.PodEffect) {
			switch {
			case since < 15*time.Second:
				return talos.PodEffect{}, talos.PodEffect{Restarts: 1, Exit: "exit code 1"}
			case since < 2*time.Minute:
				return talos.PodEffect{Ready: true}, talos.PodEffect{Restarts: 3, Exit: "exit code 1"}
			}
			return talos.PodEffect{Ready: true}, talos.PodEffect{Ready: true, Restarts: 4}
		})
		if _, err := x.run(o); err != nil || w.boxes["cp-1"].stored.live != "new" {
			t.Errorf("the run ended with %v", err)
		}
	})
}

func TestI21ATrialComparesWhatItChangesWithTheNodeObject(t *testing.T) {
	t.Parallel()
	type keys = map[string]string
	for name, tc := range map[string]struct {
		before, wanted, object keys
		undone                 bool
	}{
		"added":                {nil, keys{"a": "1"}, keys{"a": "1", "other": "x"}, false},
		"refused":              {nil, keys{"a": ""}, nil, true},
		"not changed":          {keys{"a": "1"}, keys{"a": "2"}, keys{"a": "1"}, true},
		"not removed":          {keys{"a": "1"}, nil, keys{"a": "1"}, true},
		"refused and reverted": {keys{"a": "1"}, nil, nil, false},
		"refused before":       {keys{"a": "1"}, keys{"a": "1", "b": "1"}, keys{"b": "1"}, false},
	} {
		for _, what := range []string{"label", "taint"} {
			t.Run(what+" "+name, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t, 1, 0, "v1.13.4")
					o := w.options("v1.13.4")
					x := watch(w, &o)
					x.report = func(b *box, trying bool, _ time.Duration) talos.Effects {
						spec := map[bool]keys{false: tc.before, true: tc.wanted}[trying]
						if what == "label" {
							b.k.Labels = tc.object
							return talos.Effects{Labels: spec}
						}
						b.k.Taints = tc.object
						return talos.Effects{Taints: spec}
					}
					if result, err := x.run(o); tc.undone {
						x.wantUndone(result, err, "the "+what+" a")
					} else if err != nil {
						t.Error(err)
					}
				})
			})
		}
	}
}

func TestAConfigThatBreaksACheckOfTheUserIsNotKept(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 2, "v1.13.4")
		o := w.options("v1.13.4")
		x := watch(w, &o)
		o.Custom = checkOf(w, func(b *box) bool { return b.active().live == "new" })
		result, err := x.run(o)
		x.wantUndone(result, err, "the check storage does not pass")
	})
}

// etcd lists the member at its new address after three minutes, and after a rollback at the old one as late.
func TestAControlPlaneHasTimeToMoveItsMemberOfEtcd(t *testing.T) {
	t.Parallel()
	const old, moved, lag = "10.0.0.2", "10.0.0.9", 200 * time.Second
	for _, kept := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 0, "v1.13.4")
			o := w.options("v1.13.4")
			o.Exclude = []string{"cp-1", "cp-3"}
			x, b := watch(w, &o), w.boxes["cp-2"]
			w.onCall = func(string, string) { b.Host = map[bool]string{true: moved, false: old}[b.active().live == "new"] }
			x.newHost, x.peer = moved, func(*box) string {
				if back, restored := x.restored["cp-2"]; b.tries == 0 || time.Since(x.tried["cp-2"]) < lag || restored && time.Since(back) > lag {
					return old
				}
				return moved
			}
			x.report = func(b *box, trying bool, since time.Duration) talos.Effects {
				b.unready = trying && !kept && since > lag
				return talos.Effects{Advertised: []netip.Addr{netip.MustParseAddr(b.Host)}}
			}
			o.Configs = moving{x}
			result, err := x.run(o)
			if !kept {
				x.wantUndone(result, err, "responds at "+old)
			}
			if took := time.Since(x.tried["cp-2"]); kept && (err != nil || took < 4*time.Minute) || x.peer(b) != b.Host {
				t.Errorf("kept %t: the run ended after %v with %v, and etcd has the node at %s", kept, took, err, x.peer(b))
			}
		})
	}
}

// moving keeps a config at the new address.
type moving struct{ *watched }

func (m moving) Send(ctx context.Context, r rollout.Record, mode talos.ApplyMode, undoAfter time.Duration) error {
	if mode == talos.ApplyNow {
		r.Host = r.NewHost
	}
	return m.watched.Send(ctx, r, mode, undoAfter)
}

func TestI8AContinuedTrialWaitsForTheTimerThatTheNodeHas(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		first, second time.Duration
		released      bool // its record lacks the end
	}{{20 * time.Minute, time.Minute, false}, {75 * time.Second, 20 * time.Minute, false}, {time.Minute, time.Minute, true}} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1, 1, "v1.13.4")
			o := w.options("v1.13.4")
			o.Timeouts.Try, o.Timeouts.Verify = tc.first, time.Minute
			w.onRecord = func(r rollout.Record) {
				if r.State == lifecycle.Verifying {
					w.killAt = w.calls + 1
				}
			}
			if _, err := changeConfigs(w, o, cutOff+"/"); !errors.Is(err, errKilled) {
				t.Fatal(err)
			}
			if r := w.records["w-1"]; tc.released {
				r.TryEnds = time.Time{}
				w.records["w-1"] = r
			}
			var again time.Time
			ends, told := w.boxes["w-1"].triedUntil, len(w.events)
			w.onRecord = func(r rollout.Record) {
				if again.IsZero() && r.State == lifecycle.Gated {
					again = time.Now()
				}
			}
			o.Timeouts.Try, o.Continue = tc.second, true
			result, _ := changeConfigs(w, o, cutOff+"/")
			if late := again.Sub(ends); late < 0 || late > 10*time.Second || result.Nodes[0].Verdict != rollout.VerdictUndone {
				t.Errorf("%+v: it went on %v after the timer: %+v", tc, late, result.Nodes)
			}
			if message := w.events[told].Message; !strings.Contains(message, ends.Add(5*time.Second).UTC().Format(time.TimeOnly)) {
				t.Errorf("%+v: the event %q lacks the end of the wait", tc, message)
			}
			w.sound()
		})
	}
}

func TestTheHolderOfTheVIPGetsAConfigLast(t *testing.T) {
	t.Parallel()
	for controlPlanes, code := range map[int]finding.Code{3: finding.CodeHoldsVIP, 1: finding.CodeAPIRestarts} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, controlPlanes, 1, "v1.13.4")
			o := w.options("v1.13.4")
			x, holder := watch(w, &o), w.controlPlanes()[controlPlanes/2]
			x.vip = holder.Host
			plan, _, err := applyPlan(w, o)
			if found := plan.All(); err != nil || len(found) != 1 || found[0].Code != code || found[0].Node != holder.Name {
				t.Errorf("the run ended with %v, and its plan has %v", err, found)
			}
			order := slices.SortedFunc(maps.Keys(x.tried), func(a, b string) int { return x.tried[a].Compare(x.tried[b]) })
			if len(order) != controlPlanes+1 || order[controlPlanes] != holder.Name {
				t.Errorf("the order was %v", order)
			}
		})
	}
}

// As on real Talos: a kubelet that has restarted starts the new API server while the old one still has the port.
func TestAPodThatWaitsForThePortOfItsPredecessorIsNotBlamedOnTheConfig(t *testing.T) {
	t.Parallel()
	for _, recovers := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1, 0, "v1.13.4")
			o := w.options("v1.13.4")
			x := observe(w, &o, compare.ObserveKubelet)
			x.report = func(_ *box, trying bool, since time.Duration) talos.Effects {
				api := talos.PodEffect{Containers: "old", Ready: true}
				if trying {
					api = talos.PodEffect{Definition: [32]byte{1}, Containers: "new", Restarts: 2 + int(since/(40*time.Second)), Exit: "exit code 1"}
				}
				if trying && recovers && since > 40*time.Second {
					api.Ready, api.Exit = true, ""
				}
				return talos.Effects{Pods: map[string]talos.PodEffect{apiServer: api}}
			}
			if result, err := x.run(o); !recovers {
				x.wantUndone(result, err, "kube-apiserver keeps crashing")
			} else if err != nil {
				t.Errorf("the run ended with %v", err)
			}
		})
	}
}

// lateLeases is a Kubernetes that calls every Node not Ready until a time.
type lateLeases struct {
	rollout.Kubernetes
	until *time.Time
}

func (k lateLeases) Nodes(ctx context.Context) ([]workloads.KubernetesNode, error) {
	nodes, err := k.Kubernetes.Nodes(ctx)
	for i := range nodes {
		nodes[i].Ready = nodes[i].Ready && time.Now().After(*k.until)
	}
	return nodes, err
}

// As on real Talos: a control plane without its API server misses that its Node turns NotReady, and still reports it Ready.
func TestARollbackEndsOnlyWhenTheNodeObjectIsReadyAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 0, "v1.13.4")
		o := w.options("v1.13.4")
		x := observe(w, &o, compare.ObserveKubelet)
		var ready time.Time
		o.Kubernetes = lateLeases{unprobed{o.Kubernetes}, &ready}
		x.report = func(_ *box, trying bool, since time.Duration) talos.Effects {
			api := talos.PodEffect{Containers: "old", Ready: true}
			if trying {
				api = talos.PodEffect{Definition: [32]byte{1}, Containers: "new", Restarts: int(since / (20 * time.Second)), Exit: "exit code 1"}
				ready = time.Now().Add(2 * time.Minute)
			}
			return talos.Effects{Pods: map[string]talos.PodEffect{apiServer: api}}
		}
		result, err := x.run(o)
		if x.wantUndone(result, err, "kube-apiserver keeps crashing"); time.Now().Before(ready) {
			t.Errorf("the run ended %v before the Node was Ready", time.Until(ready))
		}
	})
}
