package rollout_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/talos"
)

func surveyWith(t *testing.T, o rollout.Options) rollout.Survey {
	t.Helper()

	runner, err := rollout.New(o)
	if err != nil {
		t.Fatal(err)
	}

	s, err := runner.Survey(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	return s
}

func TestASurveyHasTheVersionOfAnAPIServerThatCannotListTheNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		w.broken["Nodes"] = errAway

		if s := surveyWith(t, w.options("v1.13.9")); s.Kubernetes == "" || !errors.Is(s.KubernetesErr, errAway) {
			t.Errorf("the version is %q, with the error %v", s.Kubernetes, s.KubernetesErr)
		}
	})
}

// rehosted is a world whose nodes have got hostnames that their kubelets have not registered.
type rehosted struct{ *world }

func (r rehosted) Inspect(ctx context.Context, host string) talos.Running {
	seen := r.world.Inspect(ctx, host)
	seen.Kubernetes.Name += "-new"

	return seen
}

func TestANodeWhoseNewNameIsNotRegisteredKeepsTheNodeAtItsAddress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 1, "v1.13.4")
		o := w.options("v1.13.9")
		o.Talos = rehosted{w}

		s := surveyWith(t, o)
		for _, m := range s.Machines {
			if m.Kubernetes == nil || m.Kubernetes.Name != w.boxes[m.Name].k.Name || len(s.Strangers) > 0 {
				t.Errorf("%s has the Node %+v, beside the strangers %+v", m.Name, m.Kubernetes, s.Strangers)
			}
		}
	})
}
