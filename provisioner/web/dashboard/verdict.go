package dashboard

import (
	"cmp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/web"
)

// clusterVerdict is the health of a whole cluster. It is zero for one that is not probed.
type clusterVerdict struct {
	Outcome outcome
	Etcd    string // the size of the fullest member beside its quota
}

var (
	verdictGroups = map[web.ClusterStatus]group{web.ClusterHealthy: groupHealthy, web.ClusterUnhealthy: groupFailed, web.ClusterProgressing: groupBusy}
	// findingKinds has the need for each status of a finding.
	findingKinds = map[web.ClusterStatus]needKind{web.ClusterHealthy: needWarning, web.ClusterUnhealthy: needUnhealthy}
)

func (s *snapshot) verdict(cluster string) (v clusterVerdict) {
	i := slices.IndexFunc(s.verdicts, func(h web.ClusterHealth) bool { return h.Cluster == cluster })
	if i < 0 {
		return v
	}
	h := s.verdicts[i]
	v.Outcome = outcome{cmp.Or(verdictGroups[h.Status], groupUnknown), string(h.Status)}
	if etcd, found := h.FullestEtcd(); found {
		v.Etcd = verdict.Database(etcd).String()
	}
	return v
}

// addVerdicts adds the findings that the health of no node shows.
func (l *needList) addVerdicts(now *snapshot) {
	for _, h := range now.verdicts {
		for _, f := range h.Notices() {
			if f.Code == string(verdict.Cordoned) { // it is a blocker
				continue
			}
			l.add(need{
				Kind: cmp.Or(findingKinds[f.Status], needUnprobed), Cause: strings.TrimPrefix(f.Node+": "+f.Text, ": "), Remedy: f.Hint,
				Places: []place{{Cluster: h.Cluster}}, alike: f.Hint, // a remedy may name its cluster
			})
		}
	}
}
