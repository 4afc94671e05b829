package talosnode

import (
	"net/netip"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/internal/clock"
)

// serve starts or stops the peer's member of etcd. A member that starts needs new connections.
func (p *peer) serve(runs bool) {
	p.connecting = runs && (p.connecting || !p.etcdRuns)
	p.etcdRuns, p.serves = runs, runs && p.serves
}

// connect decides which members take part in etcd. A firewall only stops new connections, so a member
// that it shuts out works until it restarts (Talos: controllers/network/nftables_chain_config.go). The
// caller holds the lock.
func (c *cluster) connect() {
	for _, p := range c.sorted {
		if p.connecting {
			p.connecting = c.shutsOut(p)
		}
		p.serves = p.etcdRuns && p.etcd != 0 && !p.cutOff && !p.connecting && p.peerAddress == p.etcdAddress
	}
}

// shutsOut reports whether there are other members, and no connection with any of them can be opened.
func (c *cluster) shutsOut(p *peer) (others bool) {
	for _, other := range c.sorted {
		if other == p || other.etcd == 0 {
			continue
		}
		if others = true; p.admitsEtcd(other) || other.admitsEtcd(p) {
			return false
		}
	}
	return others
}

func (p *peer) admitsEtcd(from *peer) bool {
	address, err := netip.ParseAddr(from.etcdAddress)
	return err != nil || admits(p.config, address, constants.EtcdPeerPort)
}

// advertise tells etcd of a new address. Talos needs a healthy member for that, so the member is out for a
// while, and again if it goes back after etcd has learnt the address (controllers/etcd/advertised_peer.go).
// The caller holds the cluster's lock.
func (s *system) advertise() {
	address, lag := s.self.etcdAddress, s.node.cfg.Lags.EtcdPeer
	if lag == 0 || s.self.etcd == 0 {
		s.self.peerAddress = address
		return
	}
	if s.self.peerAddress == address {
		return
	}
	s.work.Go(func() {
		if clock.Sleep(s.life, lag) != nil {
			return
		}
		s.cluster.change(func() {
			if s.self.etcdAddress == address {
				s.self.peerAddress = address
			}
		})
	})
}
