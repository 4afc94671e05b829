package talosnode

import (
	"github.com/siderolabs/talos/pkg/machinery/resources/etcd"
)

// This file has the etcd of Talos 1.15 (internal/app/machined/pkg/controllers/etcd/membership.go and service.go).

// awaitEtcdLaunch returns when the node has data, is bootstrapped or has a cluster to join. Only then does it pull the image.
func (s *system) awaitEtcdLaunch() bool {
	if !s.act.etcdController {
		return true
	}

	if !s.launchKubelet() {
		return false
	}

	isDecided := func() bool {
		return s.hasEtcdData() || s.cluster.healthy()
	}

	if !s.waitUntil(isDecided) {
		return false
	}

	s.advance(func(p *progress) { p.etcdLaunched = true })

	return true
}

// launchKubelet pulls the only image that the node needs before its bootstrap.
func (s *system) launchKubelet() bool {
	if pull := s.node.cfg.PullKubelet; pull != nil && pull(s.life) != nil {
		return false
	}

	if !s.pullServiceImage("kubelet", s.wanted().Kubelet) {
		return false
	}

	s.advance(func(p *progress) { p.kubeletHealthy = true })

	return true
}

// listsEtcd reports whether etcd is among the services of a control plane. The caller holds s.mu.
func (s *system) listsEtcd() bool { return !s.act.etcdController || s.progress.etcdLaunched }

// refreshMembership publishes the phase of a control plane. The caller holds s.mu.
func (s *system) refreshMembership() {
	if !s.act.etcdController || s.node.cfg.Faults.NoEtcdMembership {
		return
	}

	var phase etcd.MembershipPhase

	switch {
	case !s.progress.etcdWaits:
		phase = etcd.MembershipPhasePreparing
	case s.hasEtcdData():
		phase = etcd.MembershipPhaseMember
	case s.progress.etcd:
		phase = etcd.MembershipPhaseLeft
	case s.progress.etcdLaunched:
		phase = etcd.MembershipPhaseLearner
	default:
		phase = etcd.MembershipPhaseJoining
	}

	modify(s, etcd.NewMembershipStatus(), func(r *etcd.MembershipStatus) { r.TypedSpec().Phase = phase })
}
