package talosnode

import (
	"context"
	"errors"
	"net"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

// needControlPlane returns the error of Talos for calls that only control planes answer.
func (s *system) needControlPlane(api string) error {
	switch {
	case s.active() == nil:
		return status.Errorf(codes.Unimplemented, "machine type is not set, cannot use %s API", api)
	case !s.active().Machine().Type().IsControlPlane():
		return status.Errorf(codes.Unimplemented, "%s is only available on control plane nodes", api)
	}
	return nil
}

// needMember also returns an error while the node's etcd does not run and its port is closed.
func (s *system) needMember(api string) error {
	if err := s.needControlPlane(api); err != nil {
		return err
	}
	s.mu.Lock()
	up := s.progress.etcd && !s.progress.etcdRemoved
	s.mu.Unlock()
	s.cluster.read(func() { up = up && !s.self.fault.NotReady })
	if !up {
		return status.Error(codes.DeadlineExceeded, "context deadline exceeded")
	}
	return nil
}

// needEtcd also returns an error for calls that etcd does not answer without a quorum.
func (s *system) needEtcd(api string) error {
	if err := s.needMember(api); err != nil {
		return err
	}
	if !s.cluster.healthy() {
		return status.Error(codes.DeadlineExceeded, "context deadline exceeded")
	}
	return nil
}

// needEndpoints also returns an error for calls that Talos sends to the endpoints of the control planes, if etcd does not
// listen there (NewClientFromControlPlaneIPs in internal/pkg/etcd/etcd.go). With discovery, or on loopback,
// it knows more addresses.
func (s *system) needEndpoints(api string, knowsMore bool) error {
	if err := s.needEtcd(api); err != nil || knowsMore {
		return err
	}
	var found bool
	if s.cluster.read(func() { found = s.cluster.etcdListensAtAPIServer() }); !found {
		return status.Error(codes.DeadlineExceeded, "context deadline exceeded")
	}
	return nil
}

// Bootstrap makes the node the first member of a new etcd. It works once.
func (s *machineService) Bootstrap(_ context.Context, request *machine.BootstrapRequest) (*machine.BootstrapResponse, error) {
	sys := s.system
	sys.mu.Lock()
	waits := sys.progress.etcdWaits
	sys.mu.Unlock()
	if !waits && sys.active() != nil && sys.active().Machine().Type().IsControlPlane() {
		return nil, status.Error(codes.FailedPrecondition, "bootstrap is not available yet")
	}
	if err := sys.needControlPlane("bootstrap"); err != nil {
		return nil, err
	}
	// A node that joined or was bootstrapped has data of etcd. A node without data is bootstrapped
	// whatever the others do, so two calls on two nodes make two clusters.
	if request.GetRecoverEtcd() && !sys.hasEtcdData() {
		sys.recoverEtcd()
	} else if !sys.bootstrap() {
		return nil, status.Error(codes.AlreadyExists, "etcd data directory is not empty")
	}
	return &machine.BootstrapResponse{Messages: []*machine.Bootstrap{{}}}, nil
}

// EtcdMemberList lists the members. Without QueryLocal, the emulator takes the worse case, that the discovery service
// does not answer.
func (s *machineService) EtcdMemberList(_ context.Context, req *machine.EtcdMemberListRequest) (*machine.EtcdMemberListResponse, error) {
	if err := s.system.needEndpoints("member list", req.GetQueryLocal()); err != nil {
		return nil, err
	}
	list := &machine.EtcdMembers{}
	s.system.cluster.read(func() {
		for _, p := range s.system.cluster.members() {
			list.LegacyMembers = append(list.LegacyMembers, p.hostname)
			list.Members = append(list.Members, &machine.EtcdMember{
				Id: p.etcd, Hostname: p.hostname, IsLearner: p.fault.Learner,
				PeerUrls:   []string{"https://" + net.JoinHostPort(p.peerAddress, "2380")},
				ClientUrls: []string{"https://" + net.JoinHostPort(p.etcdAddress, "2379")},
			})
		}
	})
	return &machine.EtcdMemberListResponse{Messages: []*machine.EtcdMembers{list}}, nil
}

// EtcdStatus returns the status of the node's own member. It works without a quorum.
func (s *machineService) EtcdStatus(context.Context, *emptypb.Empty) (*machine.EtcdStatusResponse, error) {
	if err := s.system.needMember("etcd status"); err != nil {
		return nil, err
	}
	var member *machine.EtcdMemberStatus
	s.system.cluster.read(func() { member = s.system.cluster.status(s.system.self) })
	return &machine.EtcdStatusResponse{Messages: []*machine.EtcdStatus{{MemberStatus: member}}}, nil
}

// EtcdAlarmList lists the alarms.
func (s *machineService) EtcdAlarmList(context.Context, *emptypb.Empty) (*machine.EtcdAlarmListResponse, error) {
	if err := s.system.needEtcd("etcd alarm list"); err != nil {
		return nil, err
	}
	list := &machine.EtcdAlarm{}
	s.system.cluster.read(func() { list.MemberAlarms = s.system.cluster.listAlarms() })
	return &machine.EtcdAlarmListResponse{Messages: []*machine.EtcdAlarm{list}}, nil
}

// EtcdForfeitLeadership makes another member the leader and returns its name. The name is empty if
// the node was not the leader.
func (s *machineService) EtcdForfeitLeadership(context.Context, *machine.EtcdForfeitLeadershipRequest) (*machine.EtcdForfeitLeadershipResponse, error) {
	if err := s.system.needEndpoints("etcd forfeit leadership", s.system.discovers()); err != nil {
		return nil, err
	}
	var own uint64
	var members int
	s.system.cluster.read(func() { own, members = s.system.self.etcd, len(s.system.cluster.members()) })
	if members == 1 { // Talos: ForfeitLeadership in internal/pkg/etcd/etcd.go
		return nil, errors.New("failed to forfeit leadership: cannot forfeit leadership, only one member")
	}
	return &machine.EtcdForfeitLeadershipResponse{Messages: []*machine.EtcdForfeitLeadership{{Member: s.system.cluster.forfeit(own)}}}, nil
}

// EtcdLeaveCluster removes the node's member from etcd.
func (s *machineService) EtcdLeaveCluster(context.Context, *machine.EtcdLeaveClusterRequest) (*machine.EtcdLeaveClusterResponse, error) {
	if err := s.system.needEndpoints("etcd leave", s.system.discovers()); err != nil {
		return nil, err
	}
	var own uint64
	s.system.cluster.read(func() { own = s.system.self.etcd })
	s.system.cluster.remove(own)
	s.system.advance(func(p *progress) { p.etcd = false })
	if err := s.system.node.cfg.Disk.Update(func(d *DiskState) { d.EtcdMember = 0 }); err != nil {
		return nil, err
	}
	return &machine.EtcdLeaveClusterResponse{Messages: []*machine.EtcdLeaveCluster{{}}}, nil
}

// EtcdRemoveMemberByID removes another member from etcd.
func (s *machineService) EtcdRemoveMemberByID(_ context.Context, req *machine.EtcdRemoveMemberByIDRequest) (*machine.EtcdRemoveMemberByIDResponse, error) {
	if err := s.system.needEndpoints("etcd remove member", s.system.discovers()); err != nil {
		return nil, err
	}
	if !s.system.cluster.remove(req.GetMemberId()) {
		return nil, status.Error(codes.NotFound, "etcdserver: member not found")
	}
	return &machine.EtcdRemoveMemberByIDResponse{Messages: []*machine.EtcdRemoveMemberByID{{}}}, nil
}
