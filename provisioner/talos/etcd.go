package talos

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"

	"github.com/talos-provision/provision/provisioner/talos/etcdsnapshot"
)

// Member is a member of a cluster's etcd.
type Member struct {
	ID       uint64
	Hostname string
	// PeerURLs are for other members, and ClientURLs are for Kubernetes.
	PeerURLs, ClientURLs []string
	// Learner means that the member does not vote yet.
	Learner bool
}

// Of reports whether the member belongs to a node, by its address or its name.
func (m Member) Of(name, address string) bool {
	return m.Hostname == name || slices.Contains(m.Addresses(), address)
}

// At reports whether all peer URLs of the member have one of these addresses.
func (m Member) At(addresses []string) bool {
	return !slices.ContainsFunc(m.Addresses(), func(a string) bool { return !slices.Contains(addresses, a) })
}

// MemberStatus is the status that an etcd member reports about itself.
type MemberStatus struct {
	// MemberID is its own ID, and Leader that of the leader. 0 means that it knows no leader.
	MemberID, Leader uint64
	// DBSize and DBInUse are in bytes.
	DBSize, DBInUse int64
	// RaftIndex, RaftTerm and RaftAppliedIndex show whether it is behind the others.
	RaftIndex, RaftTerm, RaftAppliedIndex uint64
	// Errors are messages of etcd.
	Errors []string
	// Learner means that the member does not vote yet.
	Learner bool
	// StorageVersion is that of its data, such as "3.6.0". No older etcd can open it. Older versions of Talos
	// do not report it.
	StorageVersion string
}

// Alarm is an alarm that an etcd member raised.
type Alarm struct {
	MemberID uint64
	// Type is AlarmNoSpace or AlarmCorrupt.
	Type string
}

// EtcdMembers returns the members of the etcd cluster of the node. It fails without quorum. On a
// worker, the error is an ErrNotSupported.
func (a Admin) EtcdMembers(ctx context.Context, host string) ([]Member, error) {
	var members []Member
	err := a.call(ctx, host, func(ctx context.Context, c *session) (err error) {
		if members, err = readMembers(ctx, c); err != nil {
			return callError(ctx, "listing the etcd members", host, err)
		}
		return nil
	})
	return members, err
}

func readMembers(ctx context.Context, c *session) ([]Member, error) {
	// Otherwise Talos dials the addresses of the API servers, at which an etcd on another network does not listen.
	answer, err := c.EtcdMemberList(ctx, &machine.EtcdMemberListRequest{QueryLocal: true})
	if err != nil {
		return nil, err
	}
	var members []Member
	for _, message := range answer.GetMessages() {
		for _, m := range message.GetMembers() {
			members = append(members, Member{
				ID: m.GetId(), Hostname: m.GetHostname(), PeerURLs: m.GetPeerUrls(), ClientURLs: m.GetClientUrls(), Learner: m.GetIsLearner(),
			})
		}
	}
	return members, nil
}

// EtcdStatus returns the status of the node's etcd member.
func (a Admin) EtcdStatus(ctx context.Context, host string) (MemberStatus, error) {
	var status MemberStatus
	err := a.call(ctx, host, func(ctx context.Context, c *session) (err error) {
		if status, err = readMemberStatus(ctx, c); err != nil {
			return callError(ctx, "reading the etcd status", host, err)
		}
		return nil
	})
	return status, err
}

func readMemberStatus(ctx context.Context, c *session) (status MemberStatus, err error) {
	answer, err := c.EtcdStatus(ctx)
	if err != nil {
		return status, err
	}
	for _, message := range answer.GetMessages() {
		s := message.GetMemberStatus()
		status = MemberStatus{
			MemberID: s.GetMemberId(), Leader: s.GetLeader(), DBSize: s.GetDbSize(), DBInUse: s.GetDbSizeInUse(),
			RaftIndex: s.GetRaftIndex(), RaftTerm: s.GetRaftTerm(), RaftAppliedIndex: s.GetRaftAppliedIndex(),
			Errors: s.GetErrors(), Learner: s.GetIsLearner(), StorageVersion: s.GetStorageVersion(),
		}
	}
	return status, nil
}

// EtcdAlarms returns the alarms of the etcd cluster of the node.
func (a Admin) EtcdAlarms(ctx context.Context, host string) ([]Alarm, error) {
	var alarms []Alarm
	err := a.call(ctx, host, func(ctx context.Context, c *session) error {
		answer, err := c.EtcdAlarmList(ctx)
		if err != nil {
			return callError(ctx, "listing the etcd alarms", host, err)
		}
		for _, message := range answer.GetMessages() {
			for _, alarm := range message.GetMemberAlarms() {
				if alarm.GetAlarm() != machine.EtcdMemberAlarm_NONE {
					alarms = append(alarms, Alarm{MemberID: alarm.GetMemberId(), Type: alarm.GetAlarm().String()})
				}
			}
		}
		return nil
	})
	return alarms, err
}

// snapshotTimeout limits the copy of a database, which may have some gigabytes.
const snapshotTimeout = 15 * time.Minute

// EtcdSnapshot copies the database of the node's etcd member, as `talosctl etcd snapshot` does. etcd
// ends a snapshot with its SHA-256, which shows whether the copy is complete.
func (a Admin) EtcdSnapshot(ctx context.Context, host string, to io.Writer) error {
	return a.callWithin(ctx, snapshotTimeout, host, func(ctx context.Context, c *session) error {
		stream, err := c.EtcdSnapshot(ctx, &machine.EtcdSnapshotRequest{})
		if err != nil {
			return callError(ctx, "taking an etcd snapshot", host, err)
		}
		defer func() { _ = stream.Close() }()
		sum := etcdsnapshot.NewScanner()
		if _, err := io.Copy(io.MultiWriter(to, sum), stream); err != nil {
			return callError(ctx, "taking an etcd snapshot", host, err)
		}
		if _, err := sum.Finish(); err != nil {
			return fmt.Errorf("the etcd snapshot from %s is incomplete: it does not end with its checksum", host)
		}
		return nil
	})
}

// ForfeitLeadership moves the leadership from the node's etcd member to another one, before the
// node reboots. It is no error if the node does not lead.
func (a Admin) ForfeitLeadership(ctx context.Context, host string) error {
	return a.change(ctx, host, func(ctx context.Context, c *session) error {
		if _, err := c.EtcdForfeitLeadership(ctx, &machine.EtcdForfeitLeadershipRequest{}); err != nil {
			return changeError(ctx, "transferring the etcd leadership", host, err)
		}
		return nil
	})
}

// EtcdRemove removes another member permanently from the etcd cluster of the node. It is no error
// if there is no such member.
func (a Admin) EtcdRemove(ctx context.Context, host string, member uint64) error {
	return a.change(ctx, host, func(ctx context.Context, c *session) error {
		err := c.EtcdRemoveMemberByID(ctx, &machine.EtcdRemoveMemberByIDRequest{MemberId: member})
		if err == nil || strings.Contains(err.Error(), "member not found") { // this is etcd's message, because the code gets lost
			return nil
		}
		return changeError(ctx, "removing an etcd member", host, err)
	})
}
