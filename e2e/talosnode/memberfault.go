package talosnode

import (
	"cmp"
	"fmt"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
)

// MemberFault describes a fault of one etcd member, apart from the faults of its node.
type MemberFault struct {
	// Learner means that the member does not vote yet.
	Learner bool
	// Lag is how many entries of the raft log the member is behind the others.
	Lag uint64
	// OtherLeader means that the member follows a different leader than the others. NoLeader means
	// that it knows none.
	OtherLeader, NoLeader bool
	// NotReady means that the member has restarted without a quorum, and so serves no client (etcd-io/etcd,
	// server/embed/serve.go waits for ReadyNotify).
	NotReady bool
	// Errors are the errors that the member reports.
	Errors []string
}

// SetMember sets the fault of a member of the named cluster's etcd. The zero MemberFault removes
// it. SetMember reports whether there is such a member.
func (c *Clusters) SetMember(cluster, hostname string, fault MemberFault) (found bool) {
	for _, one := range c.named(cluster) {
		one.change(func() {
			for _, p := range one.members() {
				if p.hostname == hostname {
					p.fault, found = fault, true
				}
			}
		})
	}
	return found
}

// ClearAlarms removes all alarms of the named cluster's etcd, as disarming does.
func (c *Clusters) ClearAlarms(cluster string) {
	for _, one := range c.named(cluster) {
		one.change(func() { one.alarms = nil })
	}
}

// status returns the status that a member reports about itself. The caller holds the lock.
func (c *cluster) status(p *peer) *machine.EtcdMemberStatus {
	s := &machine.EtcdMemberStatus{
		ProtocolVersion: fmt.Sprintf("3.%d.0", p.etcdMinor), StorageVersion: fmt.Sprintf("3.%d.0", cmp.Or(p.etcdStorage, p.etcdMinor)),
		DbSize: p.etcdSize.Total, DbSizeInUse: p.etcdSize.InUse,
		MemberId: p.etcd, Leader: c.leader, RaftIndex: c.index, RaftAppliedIndex: c.index, RaftTerm: c.term,
		IsLearner: p.fault.Learner, Errors: append([]string(nil), p.fault.Errors...),
	}
	if lag := min(p.fault.Lag, c.index); lag > 0 {
		s.RaftIndex -= lag
		s.RaftAppliedIndex -= lag
	}
	switch {
	case p.fault.NoLeader:
		s.Leader = 0
	case p.fault.OtherLeader:
		s.Leader = p.etcd ^ 0xff // an unknown member
	}
	if s.Leader == 0 {
		s.Errors = append(s.Errors, "etcdserver: no leader")
	}
	for _, a := range c.alarms { // of all members (etcd: Status in server/etcdserver/api/v3rpc/maintenance.go)
		s.Errors = append(s.Errors, fmt.Sprintf("memberID:%d alarm:%s ", a.Member, a.Kind))
	}
	return s
}
