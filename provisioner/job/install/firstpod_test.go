package install

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	noSubnet   = "failed to load flannel 'subnet.env' file"
	noPodCIDR  = "pod cidr not assigned"
	noAdmitter = `kube-apiserver logs: enable-admission-plugins plugin "PodSecurityPolicy" is unknown`
)

// joiningSim is a new cluster with one node. Its fields are what goes wrong when that node has joined.
type joiningSim struct {
	*sim

	crashes bool
	// podError is the result of each probe pod, and connectError that of connecting to Kubernetes.
	podError, connectError error
	// runsNoPod hides the sandbox image at the first question.
	runsNoPod atomic.Bool
	probes    atomic.Int64
	// responseTime is how long each inspection keeps the node busy, and busy is their sum.
	responseTime time.Duration
	busy         atomic.Int64
}

func newJoiningSim(t *testing.T) *joiningSim {
	t.Helper()

	s := &joiningSim{sim: newSim(t, 1, redfishtest.Generic())}
	s.options.Inventory.Access = func(inventory.Node, func(identity.Facts) error) (Admin, error) { return s, nil }
	s.options.Inventory.Pods = func(context.Context, string) (Pods, error) { return s, s.connectError }
	s.restart()

	return s
}

func (s *joiningSim) Inspect(ctx context.Context, host string) talos.Running {
	r := s.sim.Inspect(ctx, host)
	if r.Reached {
		time.Sleep(s.responseTime)
		s.busy.Add(int64(s.responseTime))
	}
	if r.Role = "controlplane"; s.crashes {
		r.UnreadyPods = []talos.Component{talos.APIServer}
	}

	return r
}

func (s *joiningSim) FailureCauses(context.Context, string) ([]string, error) {
	if s.crashes {
		return []string{noAdmitter}, nil
	}

	return nil, nil
}

func (*joiningSim) Redact(_ context.Context, _, message string) (string, error) { return message, nil }

func (s *joiningSim) SandboxImage(ctx context.Context, host string) (string, error) {
	if s.runsNoPod.Swap(false) {
		return "", errors.New("it runs no pod")
	}

	return s.sim.SandboxImage(ctx, host)
}

func (s *joiningSim) RunProbePod(ctx context.Context, pod workloads.ProbePod) error {
	s.probes.Add(1)

	return errors.Join(s.sim.RunProbePod(ctx, pod), s.podError)
}

func (*joiningSim) FindNetworkFaults(context.Context, map[string]bool) ([]*workloads.PodFault, error) {
	return []*workloads.PodFault{{Pod: "kube-flannel", ReadLog: func(context.Context) string { return noPodCIDR }}}, nil
}

func (s *joiningSim) install(r Request) store.Node {
	s.t.Helper()

	r.Until = api.UntilReady
	s.run(r, longest)

	n, _, err := s.options.Store.Node("a", "node-1")
	if err != nil {
		s.t.Fatal(err)
	}

	return n
}

func wantNeverReady(t *testing.T, n store.Node, quotes ...string) {
	t.Helper()

	if api.Cause(n.Cause) != api.CauseNotReady {
		t.Errorf("it is %s (%s): %s", n.State, n.Cause, n.Message)
	}

	for _, quote := range quotes {
		if !strings.Contains(n.Error, quote) {
			t.Errorf("%q lacks %q", n.Error, quote)
		}
	}
}

func TestASlowNodeKeepsMostOfItsTimeToBecomeReady(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newJoiningSim(t)
		s.crashes, s.responseTime = true, 3*time.Second

		began := time.Now()
		wantNeverReady(t, s.install(Request{}))

		if busy, took := time.Duration(s.busy.Load()), time.Since(began); busy > took/4 {
			t.Errorf("it has spent %s of %s on responses", busy, took)
		}
	})
}

func TestI21AnInstallationQuotesTheStaticPodThatCrashes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newJoiningSim(t)
		s.crashes = true

		n := s.install(Request{})
		wantNeverReady(t, n, noAdmitter)

		if !strings.Contains(n.Hint, "provision config apply --cluster a --node node-1") {
			t.Errorf("the remedy is %q", n.Hint)
		}
	})
}

func TestI21ANodeIsNotReadyUntilItHasStartedAPod(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newJoiningSim(t)
		s.podError = &workloads.ProbeError{Problem: "the kubelet has not started the probe pod", Message: noSubnet}

		wantNeverReady(t, s.install(Request{}), noSubnet, noPodCIDR)

		s.members = map[string]bool{s.servers[0].ip.String(): true}
		wantNeverReady(t, s.install(Request{}), noSubnet, noPodCIDR)

		s.podError = nil
		if n := s.install(Request{}); lifecycle.State(n.State) != lifecycle.Ready || len(s.told("powering on")) != 1 {
			t.Errorf("after the repair it is %s, with %d power-ons", n.State, len(s.told("powering on")))
		}
	})
}

func TestI21ANodeIsReadyAtOnceUnlessItsOwnPodFails(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		prepare            func(*joiningSim, *Request)
		probes, unverified bool
	}{
		"the pod starts":     {prepare: func(*joiningSim, *Request) {}, probes: true},
		"it runs no pod yet": {prepare: func(s *joiningSim, _ *Request) { s.runsNoPod.Store(true) }, probes: true},
		"--no-drain":         {prepare: func(_ *joiningSim, r *Request) { r.NoDrain = true }},
		"upgrade.noProbePod": {prepare: func(s *joiningSim, _ *Request) { s.connectError = errors.ErrUnsupported }},
		"no kubeconfig":      {prepare: func(s *joiningSim, _ *Request) { s.connectError = errSilent }, unverified: true},
		"no API or admission": {
			prepare: func(s *joiningSim, _ *Request) {
				s.podError = &workloads.ProbeError{Problem: "refused", NotCreated: true}
			},
			probes: true, unverified: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var r Request

				s := newJoiningSim(t)
				tt.prepare(s, &r)
				n := s.install(r)

				if late := n.Since.Sub(s.bootstrapped) - simJoin; lifecycle.State(n.State) != lifecycle.Ready || late > 30*time.Second {
					t.Errorf("it is %s, %s after it has joined: %s", n.State, late, n.Error)
				}

				if s.probes.Load() > 0 != tt.probes || strings.Contains(n.Message, "not verified") != tt.unverified {
					t.Errorf("after %d probes, the result is %q", s.probes.Load(), n.Message)
				}
			})
		})
	}
}
