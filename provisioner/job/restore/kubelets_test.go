package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// kubeletTime is how long a kubelet needs to pass its health check.
const kubeletTime = 20 * time.Second

func (a talosAPI) RestartKubelet(ctx context.Context, host string) error {
	return order(ctx, a.site, host, func(c *controlPlane) error {
		if c.refuses == "restart" {
			return errors.New("not authorized")
		}
		c.kubeletStarted = time.Now()
		return nil
	})
}

func (s *site) addWorker(name string) *controlPlane {
	n, i := s.tree.Nodes[0], len(s.tree.Nodes)+1
	n.Name, n.IP, n.BMC.Address = name, fmt.Sprint("192.0.2.", i), fmt.Sprint("198.51.100.", i)
	n.UUID, n.Labels = fmt.Sprint("4c4c4544-0042-3510-8052-b4c04f38331", i), map[string]string{"role": "worker"}
	w := &controlPlane{Node: n}
	s.tree.Nodes, s.workers = append(s.tree.Nodes, n), append(s.workers, w)
	return w
}

func TestWorkersFollowTheRestoredAPIBeforeTheirPodsAreEvicted(t *testing.T) {
	t.Parallel()
	for _, rotated := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := newSiteWithBundle(t)
			running, held, refusing := s.addWorker("running"), s.addWorker("held"), s.addWorker("refusing")
			refusing.refuses, s.addWorker("off").off = "restart", true
			must(t, machines.Hold(s.state, held.Node, store.Hold{Reason: "new DIMM"}))
			if s.backUpAs(s.clusterID, takenUnder("old", s.secrets)); rotated {
				s.rotate(3, rotation.KubernetesCA)
			}
			must(t, s.restore(t.Context(), api.RestoreRequest{}))
			if s.unfinished() || slices.Contains(s.repairs, "restart") != rotated {
				t.Errorf("unfinished: %v, with the repairs %q", s.unfinished(), s.repairs)
			}
			for _, m := range slices.Concat(s.controlPlanes, s.workers) {
				restarted := m.kubeletStarted.After(s.recoveredAt)
				told := slices.ContainsFunc(s.events, func(e store.Event) bool { return strings.Contains(e.Message, m.IP+" service kubelet restart") })
				if restarted != (m == running) || told != (m == held || m == refusing) {
					t.Errorf("the kubelet of %s was restarted: %v, and left to the operator: %v", m.Name, restarted, told)
				}
			}
		})
	}
}
