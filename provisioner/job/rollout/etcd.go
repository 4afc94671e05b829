package rollout

import (
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

// etcdFindings returns the reasons why etcd cannot lose a control plane now: it is not healthy, or has exactly two members.
// LifecycleService.Upgrade checks none of that.
func etcdFindings(controlPlanes []string, etcd verdict.Etcd, maxLag uint64) []finding.Finding {
	found := fromVerdict(etcd.Findings(controlPlanes, maxLag)...)
	if etcd.Err == nil && len(etcd.Members) == 2 {
		found = append(found, finding.Find(finding.CodeEtcdTwo, "", "etcd has two members: it stops when one of them reboots"))
	}
	return found
}

// findEtcdProblems is etcdFindings for a survey. A silent node has not told its role, so its member would look like a stray one.
func (s Survey) findEtcdProblems(cluster string, maxLag uint64) []finding.Finding {
	found := etcdFindings(s.controlPlanes(), s.Etcd, maxLag)
	machines := s.Machines
	if s.unfiltered != nil {
		machines = s.unfiltered
	}
	var silent []string
	for _, m := range machines {
		isMember := slices.ContainsFunc(s.Etcd.Members, func(member talos.Member) bool { return member.Of(m.Name, m.Host) })
		if isMember && m.Running.Role == "" {
			silent = append(silent, m.Name)
		}
	}
	i := slices.IndexFunc(found, func(f finding.Finding) bool { return f.Code == finding.CodeEtcdMembers && f.Node == "" })
	if i < 0 || len(silent) == 0 {
		return found
	}
	found[i].Text = "etcd cannot spare a member while a control plane is out of reach: " + wording.FoldNames(silent)
	found[i].Hint = "bring it back first: " + advice.AskDiagnosis(cluster)
	return found
}
