package talosnode

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"

	"github.com/talos-provision/provision/provisioner/clock"
)

// UnknownFlagPrefix begins the names of the flags that an emulated static pod does not know, so that
// it crashes. The emulator has no list of the real flags, and accepts all others.
const UnknownFlagPrefix = "no-such-"

// Ready reports whether the pod exists and passes its readiness probe.
func (p StaticPod) Ready() bool { return p.Image != "" && !p.Starting && !p.Crashes }

// podsReady reports whether the API server is ready, and each other pod that the config has not disabled.
func podsReady(pods [3]StaticPod) bool {
	return pods[0].Ready() && !slices.ContainsFunc(pods[1:], func(p StaticPod) bool { return p.Image != "" && !p.Ready() })
}

// syncStaticPods runs the static pods of the config, and replaces each one that has changed. Talos
// polls the kubelet for their statuses, so it has none for a while after the kubelet's start
// (controllers/k8s/kubelet_static_pod.go).
func (s *system) syncStaticPods() {
	lags, faults := s.node.cfg.Lags, s.node.cfg.Faults
	s.mu.Lock()
	polled := s.progress.podStatus
	s.mu.Unlock()
	if faults.NoStaticPods || !polled && clock.Sleep(s.life, lags.StaticPod) != nil {
		return
	}
	want := s.wanted().Pods
	var have, before [3]StaticPod
	s.cluster.read(func() { have, before = s.self.pods, s.self.runs.Pods })
	starting := have
	for i := range want {
		if faults.PodsCrash && want[i].Image != "" && before[i].Image != "" && (want[i].Image != before[i].Image || before[i].Crashes) {
			want[i].Crashes = true
		}
		if want[i] != have[i] {
			starting[i] = want[i]
			starting[i].Starting = lags.StaticPod > 0 && want[i].Image != ""
		}
	}
	s.cluster.change(func() {
		if have[0].Ready() && starting[0] != have[0] && s.cluster.vipHolder() == s.self {
			s.cluster.vipOutages++
		}
		s.self.pods = starting
	})
	s.advance(func(p *progress) { p.podStatus = p.kubelet })
	if starting != want && clock.Sleep(s.life, lags.StaticPod) != nil {
		return
	}
	s.cluster.change(func() { s.self.pods = want })
	mirror := func() { s.cluster.change(func() { s.self.runs.Pods = s.self.pods }) }
	if lags.MirrorPod == 0 {
		mirror()
		return
	}
	s.work.Go(func() {
		if clock.Sleep(s.life, lags.MirrorPod) == nil {
			mirror()
		}
	})
}

// refreshPodStatuses publishes the statuses of the static pods, and notes those that keep the machine
// from being ready. A pod without a status does not (Talos: controllers/runtime/machine_status.go).
// The caller holds the lock.
func (s *system) refreshPodStatuses(pods [3]StaticPod) {
	var present []string
	s.unreadyPods = nil
	for _, pod := range pods {
		if pod.Image == "" || !s.progress.podStatus {
			continue
		}
		id, ready := "kube-system/"+pod.Name+"-"+s.nodename(), "True"
		if present = append(present, id); !pod.Ready() {
			ready, s.unreadyPods = "False", append(s.unreadyPods, id+" not ready")
		}
		modify(s, k8s.NewStaticPodStatus(k8s.NamespaceName, id), func(r *k8s.StaticPodStatus) {
			r.TypedSpec().PodStatus = nil
			s.note(json.Unmarshal([]byte(`{"phase":"Running","conditions":[{"type":"Ready","status":"`+ready+`"}]}`), &r.TypedSpec().PodStatus))
		})
	}
	s.keepOnly(k8s.NewStaticPodStatus(k8s.NamespaceName, ""), present)
}

// hasUnknownFlag reports whether a program would exit at once with these extra arguments.
func hasUnknownFlag(extra map[string][]string) bool {
	return slices.ContainsFunc(arguments("", extra), func(arg string) bool { return strings.HasPrefix(arg, "--"+UnknownFlagPrefix) })
}
