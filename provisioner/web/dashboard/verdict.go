package dashboard

import (
	"cmp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
)

// findingKinds has the need for each status of a finding that is no blocker.
var findingKinds = map[api.ClusterStatus]needKind{api.ClusterHealthy: needWarning}

// describeEtcd returns the size of the fullest member beside its quota, or "".
func (s *snapshot) describeEtcd(cluster string) string {
	i := slices.IndexFunc(s.verdicts, func(h api.ClusterHealth) bool { return h.Cluster == cluster })
	if i < 0 {
		return ""
	}
	if etcd, found := s.verdicts[i].FullestEtcd(); found {
		return verdict.Database(etcd).String()
	}
	return ""
}

// addVerdicts adds the findings that the health of no node shows.
func (l *needList) addVerdicts(now *snapshot) {
	for _, h := range now.verdicts {
		for _, f := range h.Notices() {
			if f.IsBlocker() {
				continue
			}
			l.add(need{
				Kind: cmp.Or(findingKinds[f.Status], needUnprobed), Cause: strings.TrimPrefix(f.Node+": "+f.Text, ": "), Remedy: f.Hint,
				Places: []place{{Cluster: h.Cluster}}, alike: f.Hint, // a remedy may name its cluster
			})
		}
	}
}
