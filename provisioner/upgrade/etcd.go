package upgrade

import (
	"context"
	"time"

	"github.com/talos-provision/provision/internal/cluster/verdict"
)

type (
	// Etcd is the state of etcd, as the control planes report it: Members and Alarms, or Err, and the Status of each node.
	Etcd = verdict.Etcd
	// EtcdStatus is the talos.MemberStatus of one control plane, or Err if it did not answer.
	EtcdStatus = verdict.EtcdStatus
	// EtcdAPI is the part of the Talos API that reports about etcd.
	EtcdAPI = verdict.EtcdAPI
	// EtcdNode is a control plane, with its Name, its Host and its API.
	EtcdNode = verdict.EtcdNode
)

// SurveyEtcd asks every control plane for its own view, and one of them for the members and alarms.
func SurveyEtcd(ctx context.Context, nodes []EtcdNode, parallel int, timeout time.Duration) Etcd {
	return verdict.SurveyEtcd(ctx, nodes, parallel, timeout)
}

// EtcdFindings returns the reasons why etcd cannot lose a control plane now: it is not healthy, or has exactly two members.
// LifecycleService.Upgrade checks none of that.
func EtcdFindings(controlPlanes []string, etcd Etcd, maxLag uint64) []Finding {
	found := fromVerdict(etcd.Findings(controlPlanes, maxLag)...)
	if etcd.Err == nil && len(etcd.Members) == 2 {
		found = append(found, Find(CodeEtcdTwo, "", "etcd has two members: it stops when one of them reboots"))
	}
	return found
}
