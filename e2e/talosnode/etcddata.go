package talosnode

import (
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	etcdconfig "github.com/siderolabs/talos/pkg/machinery/config/types/etcd"
)

// removedMember is the last line of an etcd that starts with the data of a member that its cluster
// has removed (etcd: server/etcdserver/server.go).
const removedMember = "the member has been permanently removed from the cluster"

// etcdImage returns the image of the node's etcd. The caller holds s.mu.
func (s *system) etcdImage() string {
	return s.etcdMember().Image()
}

// etcdMember returns the settings of etcd, or its defaults. The caller holds s.mu.
func (s *system) etcdMember() config.EtcdMemberConfig {
	if member := s.config.EtcdMemberConfig(); member != nil {
		return member
	}

	return etcdconfig.NewEtcdMemberConfigV1Alpha1()
}

// pullEtcd returns when etcd's image is there, and a bootstrap that was requested meanwhile is done.
// Talos pulls before it looks at the data, and the service is Preparing all the time (PreFunc in
// internal/app/machined/pkg/system/services/etcd.go).
func (s *system) pullEtcd() bool {
	if pull := s.node.cfg.PullEtcd; pull != nil && pull(s.life) != nil {
		return false
	}
	s.mu.Lock()
	image := s.etcdImage()
	s.mu.Unlock()
	if !s.pullServiceImage("etcd", image) {
		return false
	}
	asked := false
	s.advance(func(p *progress) { asked, p.etcdPulls = p.bootstrapAsked, p.bootstrapAsked })
	if asked {
		s.becomeMember(true, false)
		s.advance(func(p *progress) { p.etcdPulls = false })
	}
	return true
}

// bootstrap reports whether the node takes a bootstrap, which it does as long as it has no data.
func (s *system) bootstrap() bool {
	if s.hasEtcdData() {
		return false
	}
	var pulls, again bool
	s.advance(func(p *progress) {
		pulls, again = p.etcdPulls, p.bootstrapAsked
		p.bootstrapAsked = pulls
	})
	if pulls && again {
		s.cluster.change(func() { s.cluster.bootstraps++ })
	}
	return pulls || s.becomeMember(true, false)
}

func (s *system) hasEtcdData() (has bool) {
	s.cluster.read(func() { has = s.self.etcd != 0 })
	return has || s.disk().EtcdMember != 0
}
