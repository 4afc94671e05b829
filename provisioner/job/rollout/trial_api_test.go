package rollout_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/talos"
)

// unprobed is a Kubernetes in which a rollout does without its probes.
type unprobed struct{ rollout.Kubernetes }

func (unprobed) ProbeKubelet(context.Context, string) error            { return errors.ErrUnsupported }
func (unprobed) RunProbePod(context.Context, workloads.ProbePod) error { return errors.ErrUnsupported }

func (unprobed) MirrorPods(context.Context, string) (map[string]string, error) { return nil, nil }

func (unprobed) NodeStatus(context.Context, string) (workloads.NodeStatus, error) {
	return workloads.NodeStatus{}, errors.ErrUnsupported
}

// startingAPI is a Kubernetes that does not respond until a time.
type startingAPI struct {
	rollout.Kubernetes
	serves time.Time
}

func (k *startingAPI) Nodes(ctx context.Context) ([]workloads.KubernetesNode, error) {
	if time.Now().Before(k.serves) {
		return nil, errors.New("net/http: TLS handshake timeout")
	}
	return k.Kubernetes.Nodes(ctx)
}

// As on real Talos: an API server without probes is a ready pod long before it serves.
func TestI24TheRollbackOfAControlPlaneWaitsForTheKubernetesAPI(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name        string
		outage      time.Duration
		wantServing bool
	}{
		{name: "until it responds", outage: 2 * time.Minute, wantServing: true},
		{name: "but not for ever", outage: 24 * time.Hour},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1, 0, "v1.13.4")
				o := w.options("v1.13.4")
				x := watch(w, &o)
				api := &startingAPI{Kubernetes: unprobed{o.Kubernetes}}
				o.Kubernetes = api
				x.report = func(_ *box, trying bool, since time.Duration) talos.Effects {
					pod := talos.PodEffect{Containers: "old", Ready: true}
					if trying {
						pod = talos.PodEffect{Definition: [32]byte{1}, Containers: "new", Restarts: int(since / (20 * time.Second)), Exit: "exit code 1"}
						api.serves = time.Now().Add(tc.outage)
					}
					return talos.Effects{Pods: map[string]talos.PodEffect{apiServer: pod}}
				}
				result, err := x.run(o)
				x.wantUndone(result, err, "kube-apiserver keeps crashing")
				if serving := !time.Now().Before(api.serves); serving != tc.wantServing {
					t.Errorf("the API responds at the end of the run: %t, want %t", serving, tc.wantServing)
				}
			})
		})
	}
}
