package talosnode

import (
	"cmp"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"net"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config"

	"github.com/talos-provision/provision/internal/clock"
)

// key identifies the node within its cluster. An installation keeps it when its disk moves to another board.
func (s *system) key() string {
	if installed := s.disk().InstalledOn; installed != "" {
		return installed
	}
	if s.node.cfg.UUID != "" {
		return s.node.cfg.UUID
	}
	return s.node.cfg.Address
}

// chooseHostname returns the name in the config, otherwise the one in the kernel argument ip=,
// otherwise one that Talos derives from the node's identity.
func (s *system) chooseHostname(cfg config.Provider) string {
	if cfg != nil {
		if named := cfg.NetworkHostnameConfig(); named != nil && named.Hostname() != "" {
			return named.Hostname()
		}
	}
	if c := s.node.cfg.Container; c != nil {
		return c.Hostname
	}
	if name := s.args.hostname(); name != "" {
		return name
	}
	digest := sha256.Sum256([]byte(s.key()))
	letters := strings.ToLower(base32.StdEncoding.EncodeToString(digest[:]))
	return "talos-" + letters[:3] + "-" + letters[3:6]
}

// join makes the node a peer of its cluster.
func (s *system) join() {
	controlPlane := s.config.Machine().Type().IsControlPlane()
	host, _, err := net.SplitHostPort(s.node.cfg.Address)
	if err != nil {
		host = s.node.cfg.Address
	}
	s.cluster = s.node.cfg.Clusters.of(s.config.DiscoveryIdentityConfig().ClusterID(), s.config.K8sClusterConfig().ClusterName())
	disk := s.disk()
	s.etcdCrash, s.progress.etcdPulls = s.node.cfg.Faults.EtcdCrash, s.node.cfg.PullEtcd != nil && !s.act.etcdController
	s.cluster.change(func() {
		p := s.cluster.peers[s.key()]
		if p == nil {
			p = &peer{key: s.key(), etcdSize: newEtcdSize, changed: make(chan struct{}, 1)}
			s.cluster.sorted = append(s.cluster.sorted, p)
			s.cluster.peers[s.key()], s.cluster.forming = p, true
		}
		for _, other := range s.cluster.sorted { // Kubernetes has one Node of a name, which its newest kubelet takes over
			if other != p && !other.up && other.hostname == s.hostname {
				other.registered = false
			}
		}
		p.hostname, p.address, p.version, p.controlPlane = s.hostname, host, s.version, controlPlane
		p.up, p.ready, p.etcdRuns = true, false, false
		p.cutOff, p.network = false, s.node.network
		p.config, p.csrApprover = s.config, s.node.cfg.CSRApprover
		p.pods, p.stopping, p.vipLease = [3]StaticPod{}, false, s.node.cfg.Lags.VIPLease
		if p.etcd != 0 && disk.EtcdMember == 0 {
			p.lostMember = p.etcd
		}
		// A disk with data of etcd belongs to a member, even if this process has not seen it
		// before.
		p.etcd, p.undiscovered = disk.EtcdMember, !s.discovers()
		if slices.Contains(s.cluster.removed, p.etcd) {
			p.etcd, s.etcdCrash = 0, removedMember
		}
		if controlPlane {
			etcd := s.etcdMember()
			p.etcdAdvertises, p.etcdListens, p.etcdQuota = etcd.AdvertisedSubnets(), etcd.ListenSubnets(), quotaOf(etcd.ExtraArgs())
			crash := p.startsEtcd(s.etcdMinor())
			s.etcdCrash = cmp.Or(s.etcdCrash, crash, flagError(etcd.ExtraArgs()))
		}
		p.chooseAddresses()
		p.peerAddress = p.etcdAddress
		if p.object == nil && s.node.cfg.NodeObjects {
			p.object = new(NodeObject)
		}
		s.self = p
	})
	s.progress.etcdWaits = s.node.cfg.ReadyTime <= 0 && !s.installs && s.hasTime() && s.hasEtcdSpec()
}

// hasEtcdSpec reports whether etcd has an address to advertise, without which it waits (Talos: controllers/etcd/spec.go).
func (s *system) hasEtcdSpec() (has bool) {
	s.cluster.read(func() { has = len(s.self.etcdAdvertises) == 0 || s.self.etcdAddress != "" })
	return has
}

// memberID returns the ID of the node's etcd member.
func (s *system) memberID() uint64 {
	digest := sha256.Sum256([]byte("etcd member " + s.key() + " " + newUUID()))
	return binary.BigEndian.Uint64(digest[:8]) | 1
}

// bootSequence runs after the port has opened, until the machine is running and ready. On a control
// plane, etcd waits for a bootstrap or joins. The kubelet registers when there is a control plane.
func (s *system) bootSequence() {
	if s.active() == nil || s.installs || !s.mountUserDisks() || !s.writeUserFiles() || !s.waitUntil(s.hasTime) {
		return
	}
	if s.self.controlPlane && !s.startEtcd() {
		return
	}
	canStart := func() bool { return s.wanted().Kubelet != "" && s.cluster.healthy() }
	if s.node.cfg.Faults.KubeletCrash != "" || !s.waitUntil(canStart) || clock.Sleep(s.life, s.node.cfg.ReadyTime) != nil {
		return
	}
	if !s.pullServiceImage("kubelet", s.wanted().Kubelet) {
		return
	}
	if s.disk().LacksImages {
		s.note(s.node.cfg.Disk.Update(func(d *DiskState) { d.LacksImages = false }))
	}
	s.startKubelet()
	if s.node.cfg.Lags.StaticPod == 0 {
		s.syncStaticPods()
	}
	s.cluster.change(func() { s.self.registered = true })
	s.advance(func(p *progress) { p.booted = true })
	s.prove()
	if clock.Sleep(s.life, s.node.cfg.ReadyTime) != nil {
		return
	}
	s.work.Go(s.superviseKubelet)
	s.becomeReady()
	s.followCluster()
}

// startEtcd returns when the node's member runs. A member with data starts at once. Otherwise it
// waits for a bootstrap or joins existing members.
func (s *system) startEtcd() bool {
	isMember := func() (is bool) {
		s.cluster.read(func() { is = s.self.etcd != 0 })
		return is
	}
	if clock.Sleep(s.life, s.node.cfg.ReadyTime) != nil || !s.waitUntil(s.hasEtcdSpec) {
		return false
	}
	s.advance(func(p *progress) { p.etcdWaits = true })
	if !s.awaitEtcdLaunch() || !s.pullEtcd() {
		return false
	}
	for !isMember() && s.etcdCrash != removedMember {
		if !s.waitUntil(func() bool { return isMember() || s.cluster.healthy() }) {
			return false
		}
		if isMember() {
			break
		}
		if clock.Sleep(s.life, s.node.cfg.ReadyTime) != nil {
			return false
		}
		s.becomeMember(false, false)
	}
	serves := s.etcdCrash == ""
	s.cluster.change(func() { s.self.serve(serves) })
	s.advance(func(p *progress) { p.etcd = true })
	return serves
}

// becomeMember adds the node to etcd if it is not a member yet. Without a bootstrap, etcd must have
// a quorum.
func (s *system) becomeMember(bootstraps, recovers bool) (done bool) {
	id := s.memberID()
	s.cluster.change(func() {
		if s.self.etcd != 0 || !bootstraps && !s.cluster.quorum() {
			return
		}
		done = true
		for _, p := range s.cluster.members() { // a new member gets the leader's database
			if p.etcd == s.cluster.leader {
				s.self.etcdSize = p.etcdSize
			}
		}
		s.self.etcd, s.self.lostMember = id, 0 // Talos replaces the old member of its name (addMember in services/etcd.go)
		s.self.serve(true)
		if bootstraps {
			for _, p := range s.cluster.peers {
				p.lostMember = 0
			}
			if !recovers {
				s.cluster.bootstraps++
				s.cluster.data, s.cluster.alarms, s.self.etcdSize = "", nil, newEtcdSize
			}
			if s.cluster.leader == 0 {
				s.cluster.leader = id
			}
		}
	})
	if done {
		s.note(s.node.cfg.Disk.Update(func(d *DiskState) { d.EtcdMember = id }))
	}
	return done
}

// advance changes the progress and updates the resources.
func (s *system) advance(step func(*progress)) {
	s.mu.Lock()
	step(&s.progress)
	s.mu.Unlock()
	s.refresh()
}

// waitUntil checks the condition after every change of the cluster, and updates the resources
// meanwhile. It returns false if the boot ends first.
func (s *system) waitUntil(condition func() bool) bool {
	for {
		changed := s.cluster.watch()
		s.refresh()
		if condition() {
			return true
		}
		select {
		case <-changed:
		case <-s.life.Done():
			return false
		}
	}
}

// followCluster keeps the resources up to date until the boot ends.
func (s *system) followCluster() {
	for {
		s.refresh()
		select {
		case <-s.self.changed:
		case <-s.life.Done():
			return
		}
	}
}
