package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/talos"
)

// checked is a world in which Talos' health check does what the test says.
type checked struct {
	*world
	health func(talos.HealthRequest) error
	peer   string
}

func (c checked) Health(_ context.Context, _ string, request talos.HealthRequest, _ func(string)) error {
	return c.health(request)
}

func (c checked) EtcdMembers(ctx context.Context, host string) ([]talos.Member, error) {
	members, err := c.world.EtcdMembers(ctx, host)
	for i := range members {
		members[i].PeerURLs = []string{fmt.Sprintf("https://%s.%d:2380", c.peer, i+1)}
	}
	return members, err
}

func TestAGateSaysAtOnceWhatItWaitsForAndKeepsItsTimeout(t *testing.T) {
	t.Parallel()
	for _, limit := range []time.Duration{5 * time.Second, 30 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			o, began, told := w.options("v1.13.9"), time.Now(), time.Duration(-1)
			o.Timeouts.Gate, o.Talos = limit, checked{w, func(r talos.HealthRequest) error {
				if !r.Once {
					time.Sleep(r.Timeout)
				}
				return fmt.Errorf("%w: coredns is not ready", talos.ErrUnhealthy)
			}, "10.0.0"}
			w.onCall = func(call, _ string) {
				if call == "Tell" && told < 0 {
					told = time.Since(began)
				}
			}
			_, err := w.upgrade(o)
			if took := time.Since(began); !errors.Is(err, rollout.ErrParked) || took < limit || took > limit+5*time.Second || told != 0 || !w.said("waiting: Talos' health check fails: coredns is not ready") {
				t.Errorf("a gate of %v ended after %v with %v, and said after %v: %+v", limit, took, err, told, w.events)
			}
		})
	}
}

func TestTalosIsToldNoAddressesIfEtcdOrAKubeletUsesOthers(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		etcd, kubelet string
		addresses     int
	}{{"10.0.0", "10.0.1.1", 4}, {"172.16.0", "10.0.1.1", 0}, {"10.0.0", "172.16.1.1", 0}} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			o, asked := w.options("v1.13.9"), 0
			w.boxes["w-1"].k.Addresses = []string{tc.kubelet}
			o.Talos = checked{w, func(r talos.HealthRequest) error {
				if asked++; len(r.ControlPlanes)+len(r.Workers) != tc.addresses || r.OtherAddresses != (tc.addresses == 0) {
					t.Errorf("%+v: the request is %+v", tc, r)
				}
				return nil
			}, tc.etcd}
			if _, err := w.upgrade(o); err != nil || asked == 0 {
				t.Errorf("%+v: the run ended with %v after %d checks", tc, err, asked)
			}
		})
	}
}
