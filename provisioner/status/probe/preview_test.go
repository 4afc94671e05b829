package probe

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

func TestI14APreviewComesAtOnceAndOnlyHasWhatANodeHasSaid(t *testing.T) {
	withSite(t, 6, func(s *site) {
		s.change(1, func(v *vitals) { v.Kubernetes.Ready = false })
		s.change(2, func(v *vitals) { v.Kubernetes.Registered = false }) // the Kubernetes API may know better
		s.working = map[string]Work{"prod/n3": Active}
		s.kill(4)

		began := time.Now()
		got := map[string]lifecycle.Health{}

		s.prober.Preview = func(id string, h api.NodeHealth) {
			s.mu.Lock()
			defer s.mu.Unlock()

			got[id] = h.Status

			if waited := time.Since(began); waited > 0 || h.Role == "" || h.Address == "" || h.TalosVersion == "" {
				t.Errorf("after %s, %s has %+v", waited, id, h)
			}
		}
		s.must(s.prober.SweepOnRequest(s.t.Context(), interval))

		want := map[string]lifecycle.Health{
			"prod/n0": lifecycle.Healthy, "prod/n1": lifecycle.Degraded, "prod/n2": lifecycle.HealthUnknown,
			"prod/n3": lifecycle.Progressing, "prod/n5": lifecycle.Healthy,
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("previews (-want +got):\n%s", diff)
		}
	})
}
