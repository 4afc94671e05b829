package talosnode

import (
	"context"
	"slices"
	"strconv"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/protobuf/types/known/emptypb"
)

// etcdSize is the size of a member's database in bytes, and the part of it that is not free pages.
type etcdSize struct{ Total, InUse int64 }

var newEtcdSize = etcdSize{Total: 5 << 20, InUse: 2 << 20}

// SetEtcdSize sets the size of the database on every member of the named cluster's etcd.
func (c *Clusters) SetEtcdSize(cluster string, size, inUse int64) {
	for _, one := range c.named(cluster) {
		one.change(func() {
			for _, p := range one.members() {
				p.etcdSize = etcdSize{Total: size, InUse: inUse}
			}
		})
	}
}

// quotaOf returns the quota of an etcd with these flags. A negative one is no limit (etcd: server/storage/quota.go).
func quotaOf(extra map[string][]string) int64 {
	for _, value := range slices.Backward(extra["quota-backend-bytes"]) {
		if quota, err := strconv.ParseInt(value, 10, 64); err == nil && quota != 0 {
			return quota
		}
	}
	return 2 << 30
}

// enforceQuotas raises NOSPACE for each member that is too large. etcd does so at the next write, of which
// Kubernetes makes several a second (server/etcdserver/api/v3rpc/quota.go). The caller holds the lock.
func (c *cluster) enforceQuotas() {
	for _, p := range c.members() {
		if p.serves && p.etcdQuota > 0 && p.etcdSize.Total > p.etcdQuota && c.quorum() {
			c.raise(alarm{p.etcd, machine.EtcdMemberAlarm_NOSPACE})
		}
	}
}

// EtcdDefragment frees the unused pages of the node's own member. It leaves the alarms alone.
func (s *machineService) EtcdDefragment(context.Context, *emptypb.Empty) (*machine.EtcdDefragmentResponse, error) {
	if err := s.system.needMember("etcd defragment"); err != nil {
		return nil, err
	}
	c, self := s.system.cluster, s.system.self
	c.change(func() {
		self.etcdSize.Total = self.etcdSize.InUse
		c.defragmented = append(c.defragmented, self.hostname)
	})
	return &machine.EtcdDefragmentResponse{Messages: []*machine.EtcdDefragment{{}}}, nil
}

// EtcdAlarmDisarm removes the alarms of all members, also of former ones, and returns them.
func (s *machineService) EtcdAlarmDisarm(context.Context, *emptypb.Empty) (*machine.EtcdAlarmDisarmResponse, error) {
	if err := s.system.needEtcd("etcd alarm disarm"); err != nil {
		return nil, err
	}
	c, disarmed := s.system.cluster, &machine.EtcdAlarmDisarm{}
	c.change(func() { disarmed.MemberAlarms, c.alarms = c.listAlarms(), nil })
	return &machine.EtcdAlarmDisarmResponse{Messages: []*machine.EtcdAlarmDisarm{disarmed}}, nil
}
