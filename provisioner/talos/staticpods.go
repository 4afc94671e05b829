package talos

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
)

// readStaticPods finds the static pods of a control plane that are not ready. It reads their statuses
// from Talos, which loses them at a reboot, while a mirror pod stays Ready in Kubernetes.
func (r *Running) readStaticPods(ctx context.Context, c *session) error {
	if r.Role != "controlplane" {
		return nil
	}
	r.UnreadyPods = []Component{APIServer} // what cannot be read is not ready (I14)
	statuses, err := safe.StateListAll[*k8s.StaticPodStatus](ctx, c.State())
	if err != nil {
		return unlessAbsent("the static pod statuses", err)
	}
	defined, err := safe.StateListAll[*k8s.StaticPod](ctx, c.State())
	if err != nil {
		return unlessAbsent("the static pods", err)
	}
	r.UnreadyPods = nil
	for _, pod := range []Component{APIServer, ControllerManager, Scheduler} {
		// A config may disable the other two. Talos defines all of them at once, when etcd is healthy.
		_, enabled := defined.Find(func(p *k8s.StaticPod) bool { return p.Metadata().ID() == string(pod) })
		_, ready := statuses.Find(func(s *k8s.StaticPodStatus) bool {
			return strings.EqualFold(s.Metadata().ID(), "kube-system/"+string(pod)+"-"+r.Kubernetes.Name) && podReady(s)
		})
		if !ready && (enabled || pod == APIServer) {
			r.UnreadyPods = append(r.UnreadyPods, pod)
		}
	}
	return nil
}

func podReady(s *k8s.StaticPodStatus) bool {
	type condition struct{ Type, Status string }
	var status struct{ Conditions []condition }
	text, err := json.Marshal(s.TypedSpec().PodStatus)
	return err == nil && json.Unmarshal(text, &status) == nil && slices.Contains(status.Conditions, condition{"Ready", "True"})
}
