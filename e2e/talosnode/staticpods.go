package talosnode

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"

	"github.com/talos-provision/provision/internal/clock"
)

// UnknownFlagPrefix begins the names of the flags that an emulated static pod, etcd or kubelet does not know,
// so that it crashes. The emulator has no list of the real flags, and accepts all others.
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
	if polled && want != have && clock.Sleep(s.life, lags.OldPod) != nil {
		return
	}
	want[0].Crashes = s.startAPIServer(have[0], want[0])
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
	s.mirrorPods()
}

// startAPIServer waits for the program of a new pod, if there is one.
func (s *system) startAPIServer(have, want StaticPod) (crashes bool) {
	start := s.node.cfg.StartAPIServer
	return want.Crashes || start != nil && want.Image != "" && want != have && start(s.life, s.active()) != nil
}

// mirrorPods lets Kubernetes see the static pods that run, after its lag.
func (s *system) mirrorPods() {
	lags := s.node.cfg.Lags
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
			s.note(json.Unmarshal([]byte(`{"phase":"Running","conditions":[{"type":"Ready","status":"`+ready+`"}],"containerStatuses":[`+pod.containerStatus()+`]}`), &r.TypedSpec().PodStatus))
		})
	}
	s.keepOnly(k8s.NewStaticPodStatus(k8s.NamespaceName, ""), present)
}

// containerStatus returns a ContainerStatus of Kubernetes' core/v1. Each definition of a pod gets a new container.
func (p StaticPod) containerStatus() string {
	state := `"restartCount":0,"state":{"running":{}}`
	if p.Crashes && !p.Starting {
		state = `"restartCount":3,"state":{"waiting":{"reason":"CrashLoopBackOff"}},"lastState":{"terminated":{"exitCode":1,"reason":"Error"}}`
	}
	return fmt.Sprintf(`{"name":%q,"containerID":"containerd://%x",%s}`, p.Name, sha256.Sum256([]byte(p.Image+" "+p.ConfigVersion+" "+p.ConfigFileVersion+" "+p.SecretsVersion)), state)
}

// flagError returns the last line of a program that exits at once with these extra arguments, or "".
func flagError(extra map[string][]string) string {
	for _, name := range slices.Sorted(maps.Keys(extra)) {
		if strings.HasPrefix(name, UnknownFlagPrefix) {
			return "unknown flag: --" + name
		}
	}
	for _, value := range extra["max-pods"] { // the words are those of spf13/pflag, errors.go
		if _, err := strconv.ParseInt(value, 0, 32); err != nil {
			return fmt.Sprintf("invalid argument %q for %q flag: %v", value, "--max-pods", err)
		}
	}
	return ""
}
