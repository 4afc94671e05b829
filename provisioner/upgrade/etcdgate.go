package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/talos"
)

// EtcdFindings returns the reasons why etcd cannot lose a control plane now. There are none if
//
//   - the control planes, and only they, are members, and there are not exactly two
//   - every member votes, and there is no alarm
//   - all follow the same leader, and none is more than maxLag entries behind
//
// LifecycleService.Upgrade checks none of that.
func EtcdFindings(controlPlanes []string, etcd Etcd, maxLag uint64) []Finding {
	if etcd.Err != nil {
		return []Finding{Find(CodeEtcdUnreachable, "", "etcd does not report its members: %v", etcd.Err)}
	}
	found := memberFindings(controlPlanes, etcd)
	for _, a := range etcd.Alarms {
		found = append(found, Find(CodeEtcdAlarm, etcd.nodeOf(a.MemberID), "etcd has raised the alarm %s", a.Type))
	}
	return append(found, statusFindings(controlPlanes, etcd, maxLag)...)
}

func memberFindings(controlPlanes []string, etcd Etcd) []Finding {
	var found []Finding
	if len(etcd.Members) != len(controlPlanes) {
		found = append(found, Find(CodeEtcdMembers, "", "etcd has %d members (%s), but the cluster has %d control planes (%s)",
			len(etcd.Members), strings.Join(hostnames(etcd.Members), ", "), len(controlPlanes), strings.Join(controlPlanes, ", ")))
	}
	if len(etcd.Members) == 2 {
		found = append(found, Find(CodeEtcdTwo, "", "etcd has two members: it stops when one of them reboots"))
	}
	for _, m := range etcd.Members {
		if m.Learner {
			found = append(found, Find(CodeEtcdLearner, etcd.nodeOf(m.ID), "the etcd member %s is a learner", m.Hostname))
		}
	}
	return found
}

func statusFindings(controlPlanes []string, etcd Etcd, maxLag uint64) []Finding {
	var (
		found           []Finding
		views           = make([]string, 0, len(controlPlanes))
		leaders         = map[uint64]bool{}
		lowest, highest uint64
		laggard         string
	)
	for _, node := range controlPlanes {
		s, asked := etcd.Status[node]
		switch known := slices.ContainsFunc(etcd.Members, func(m talos.Member) bool { return m.ID == s.MemberID }); {
		case !asked || s.Err != nil:
			found = append(found, Find(CodeEtcdUnreachable, node, "its etcd does not report its status: %v", s.Err))
			continue
		case !known:
			found = append(found, Find(CodeEtcdMembers, node, "its etcd is member %x, which the other members do not know", s.MemberID))
		case s.Leader == 0:
			found = append(found, Find(CodeEtcdNoLeader, node, "its etcd has no leader"))
		}
		if len(s.Errors) > 0 {
			found = append(found, Find(CodeEtcdErrors, node, "its etcd reports: %s", strings.Join(s.Errors, "; ")))
		}
		if s.Learner {
			found = append(found, Find(CodeEtcdLearner, node, "its etcd member is a learner"))
		}
		leaders[s.Leader] = true
		views = append(views, fmt.Sprintf("%s: %x", node, s.Leader))
		if laggard == "" || s.RaftIndex < lowest {
			laggard, lowest = node, s.RaftIndex
		}
		highest = max(highest, s.RaftIndex)
	}
	if len(leaders) > 1 {
		found = append(found, Find(CodeEtcdLeaders, "", "the control planes follow different leaders: %s", strings.Join(views, ", ")))
	}
	if highest-lowest > maxLag {
		found = append(found, Find(CodeEtcdLag, laggard, "its etcd is %d entries behind the others", highest-lowest))
	}
	return found
}

// nodeOf names the node of a member. It is empty if no status has this member.
func (e Etcd) nodeOf(member uint64) string {
	for node, s := range e.Status {
		if s.Err == nil && s.MemberID == member {
			return node
		}
	}
	return ""
}

func hostnames(members []talos.Member) []string {
	names := make([]string, 0, len(members))
	for _, m := range members {
		names = append(names, m.Hostname)
	}
	slices.Sort(names)
	return names
}
