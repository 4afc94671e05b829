package rollout_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// slowPods is a Kubernetes whose probe pods take some time. ended is called after each.
type slowPods struct {
	observedKube
	takes time.Duration
	ended func()
}

func (k slowPods) RunProbePod(ctx context.Context, p workloads.ProbePod) error {
	err := errors.Join(k.observedKube.RunProbePod(ctx, p), clock.Sleep(ctx, k.takes))
	k.with(k.ended)

	return err
}

func TestTheProbePodRunsWhileARebootedNodeProvesThatItStaysReady(t *testing.T) {
	t.Parallel()
	verifying := map[time.Duration]time.Duration{}
	for _, takes := range []time.Duration{0, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			o := w.options("v1.13.9")
			o.Kubernetes = slowPods{observedKube{kube{w}, observe(w, &o)}, takes, func() {}}
			w.onRecord = func(r rollout.Record) {
				if r.Node == "w-1" && r.State == lifecycle.Verifying {
					verifying[takes] = time.Since(r.Since).Round(time.Second)
				}
			}

			if _, err := w.upgrade(o); err != nil {
				t.Fatal(err)
			}
		})
	}

	if verifying[0] == 0 || verifying[time.Second] != verifying[0] {
		t.Errorf("by the time of the probe pod, the node was verified for %v", verifying)
	}
}

func TestI21AProbePodFromBeforeARelapseDoesNotCount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		o := w.options("v1.13.9")
		x := observe(w, &o)
		b := w.boxes["w-1"]
		hasRelapsed := false
		x.fails = func(probe string, _ moment) bool { return probe == "pod" && hasRelapsed }
		o.Kubernetes = slowPods{observedKube{kube{w}, x}, time.Second, func() {
			if b.boot > 0 && !hasRelapsed {
				hasRelapsed = true
				b.unready = true
				time.AfterFunc(20*time.Second, func() { w.with(func() { b.unready = false }) })
			}
		}}

		if _, err := w.upgrade(o); !errors.Is(err, rollout.ErrFailed) || !b.k.Unschedulable {
			t.Errorf("cordoned %t: %v", b.k.Unschedulable, err)
		}
	})
}
