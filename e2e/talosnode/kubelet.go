package talosnode

import (
	"context"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/talos-provision/provision/internal/clock"
)

// wanted returns the parts of Kubernetes that Talos has made of its configs.
func (s *system) wanted() Components {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.wants
}

// wakeKubelet makes superviseKubelet look at the config again.
func (s *system) wakeKubelet() {
	select {
	case s.kubeletWork <- struct{}{}:
	default:
	}
}

// superviseKubelet keeps the kubelet and the static pods as the config names them, until the boot
// ends. A new image, CA or bootstrap token restarts the kubelet (Talos: controllers/k8s/kubelet_service.go).
func (s *system) superviseKubelet() {
	for {
		var image string
		s.cluster.read(func() { image = s.self.runs.Kubelet })
		s.mu.Lock()
		restarts := !s.progress.kubelet || s.wants.Kubelet != image || s.kubeletSecrets != s.secrets.kubelet
		s.mu.Unlock()
		if restarts {
			s.stopKubelet()
			if clock.Sleep(s.life, s.node.cfg.ReadyTime) != nil {
				return
			}
			s.startKubelet()
		}
		s.syncStaticPods()
		select {
		case <-s.kubeletWork:
		case <-s.life.Done():
			return
		}
	}
}

func (s *system) startKubelet() {
	image := s.wanted().Kubelet
	s.advance(func(p *progress) {
		p.kubelet, s.images[storedImage{name: image}], s.kubeletSecrets = true, true, s.secrets.kubelet
	})
	s.cluster.change(func() { s.self.runs.Kubelet = image })
}

// stopKubelet leaves the pods running, but Talos drops their statuses (controllers/k8s/kubelet_static_pod.go).
// Without the status of its API server, the holder of the VIP resigns (controllers/network/operator/vip.go).
func (s *system) stopKubelet() {
	var hadStatus bool
	s.advance(func(p *progress) { hadStatus, p.kubelet, p.podStatus = p.podStatus, false, false })
	s.cluster.change(func() {
		if hadStatus && s.cluster.vipHolder() == s.self {
			s.cluster.resignVIP(s.self)
		}
	})
}

// ServiceRestart restarts the kubelet. Of the other services that Talos lets a client restart, none is emulated.
func (s *machineService) ServiceRestart(_ context.Context, req *machine.ServiceRestartRequest) (*machine.ServiceRestartResponse, error) {
	if req.GetId() != "kubelet" || s.system.cluster == nil {
		return nil, status.Errorf(codes.Unimplemented, "the emulated node cannot restart the service %q", req.GetId())
	}
	s.system.stopKubelet()
	s.system.wakeKubelet()
	return &machine.ServiceRestartResponse{Messages: []*machine.ServiceRestart{{Resp: `Service "kubelet" restarted`}}}, nil
}
