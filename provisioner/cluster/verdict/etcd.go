package verdict

import (
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/talos"
)

// MaxRaftLag is how many entries a member may usually be behind.
const MaxRaftLag = 1000

// Etcd is the state of etcd, as the control planes report it.
type Etcd struct {
	Members []talos.Member
	Alarms  []talos.Alarm
	// Err says why Members and Alarms could not be read.
	Err error
	// Status is the view of each control plane, by the name of the node.
	Status map[string]EtcdStatus
}

// EtcdStatus is the view of one control plane, or the error if it did not answer.
type EtcdStatus struct {
	talos.MemberStatus
	Err error
}

// Leader names the node whose member is the leader. It is empty if the control planes do not agree.
func (e Etcd) Leader() string {
	var leader uint64
	for _, s := range e.Status {
		if s.Err != nil || s.Leader == 0 || leader != 0 && s.Leader != leader {
			return ""
		}
		leader = s.Leader
	}
	return e.NodeOf(leader)
}

// Findings returns what is wrong with etcd. Members are matched with nodes by their IDs. There is nothing if
//
//   - the control planes, and only they, are members
//   - every member votes, and there is no alarm
//   - all follow the same leader, and none is more than maxLag entries behind
func (e Etcd) Findings(controlPlanes []string, maxLag uint64) []Finding {
	if e.Err != nil {
		return []Finding{find(EtcdUnreachable, "", "etcd does not report its members: %v", e.Err)}
	}
	found := memberFindings(controlPlanes, e)
	for _, a := range e.Alarms {
		found = append(found, find(EtcdAlarm, e.NodeOf(a.MemberID), "etcd has raised the alarm %s, and takes no writes", a.Type).about(a.Type))
	}
	return append(found, statusFindings(controlPlanes, e, maxLag)...)
}

func memberFindings(controlPlanes []string, etcd Etcd) []Finding {
	var found []Finding
	if len(etcd.Members) != len(controlPlanes) {
		f := find(EtcdMembers, "", "etcd has %d members (%s), but the cluster has %d control planes (%s)",
			len(etcd.Members), strings.Join(hostnames(etcd.Members), ", "), len(controlPlanes), strings.Join(controlPlanes, ", "))
		if len(etcd.Members) < len(controlPlanes) {
			f.Hint = "every control plane must be a member: wait for one that is joining, and repair or reinstall the others"
		}
		found = append(found, f)
	}
	for _, m := range etcd.Members {
		if m.Learner {
			found = append(found, find(EtcdLearner, etcd.NodeOf(m.ID), "the etcd member %s is a learner", m.Hostname))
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
			found = append(found, find(EtcdUnreachable, node, "its etcd does not report its status: %v", s.Err))
			continue
		case !known:
			found = append(found, find(EtcdMembers, node, "its etcd is member %x, which the other members do not know", s.MemberID))
		case s.Leader == 0:
			found = append(found, find(EtcdNoLeader, node, "its etcd has no leader"))
		}
		// Each member repeats all alarms among its errors.
		if others := slices.DeleteFunc(slices.Clone(s.Errors), func(text string) bool { return len(etcd.Alarms) > 0 && strings.Contains(text, "alarm:") }); len(others) > 0 {
			found = append(found, find(EtcdErrors, node, "its etcd reports: %s", strings.Join(others, "; ")))
		}
		if s.Learner {
			found = append(found, find(EtcdLearner, node, "its etcd member is a learner"))
		}
		leaders[s.Leader] = true
		views = append(views, fmt.Sprintf("%s: %x", node, s.Leader))
		if laggard == "" || s.RaftIndex < lowest {
			laggard, lowest = node, s.RaftIndex
		}
		highest = max(highest, s.RaftIndex)
	}
	if len(leaders) > 1 {
		found = append(found, find(EtcdLeaders, "", "the control planes follow different leaders: %s", strings.Join(views, ", ")))
	}
	if highest-lowest > maxLag {
		found = append(found, find(EtcdLag, laggard, "its etcd is %d entries behind the others", highest-lowest))
	}
	return found
}

// NodeOf names the node of a member. It is empty if no status has this member.
func (e Etcd) NodeOf(member uint64) string {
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
