package backup

import (
	"context"
	"errors"
	"regexp"
	"strconv"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
)

var errCorrupt = errors.New("its etcd member has the alarm " + talos.AlarmCorrupt + ": replace that control plane, or restore an earlier snapshot")

// admitMember refuses a corrupt member, and notes the gravest alarm of the cluster. etcd stores its alarms in the database, so
// the snapshot of a sound member has them too, with a valid checksum.
func (e Etcd) admitMember(ctx context.Context, n inventory.Node, status talos.MemberStatus) (Source, error) {
	alarms := alarmsIn(status)
	if status.Leader != 0 || status.MemberID == 0 { // the list goes through Raft, and would only time out without a leader
		listed, _ := e.Cluster.Talos(n).EtcdAlarms(ctx, n.IP) // the status stands in for it
		alarms = append(alarms, listed...)
	}
	source := Source{RaftIndex: status.RaftIndex, size: status.DBSize}
	for _, alarm := range alarms {
		switch {
		case alarm.Type == talos.AlarmCorrupt && (alarm.MemberID == status.MemberID || status.MemberID == 0):
			return Source{}, errCorrupt
		case alarm.Type == talos.AlarmCorrupt, alarm.Type == talos.AlarmNoSpace && source.Alarm == "":
			source.Alarm = alarm.Type
		}
	}
	return source, nil
}

// alarmInStatus is the text form of etcd's AlarmMember. It has no ID if etcd cannot tell which member is corrupt.
var alarmInStatus = regexp.MustCompile(`(?:memberID:\s*(\d+)\s+)?alarm:\s*(\w+)`)

// alarmsIn returns the alarms among the errors of a member, which it reports even without a quorum.
func alarmsIn(status talos.MemberStatus) (alarms []talos.Alarm) {
	for _, text := range status.Errors {
		if parts := alarmInStatus.FindStringSubmatch(text); parts != nil {
			id, _ := strconv.ParseUint(parts[1], 10, 64) // 0 is no member
			alarms = append(alarms, talos.Alarm{MemberID: id, Type: parts[2]})
		}
	}
	return alarms
}
