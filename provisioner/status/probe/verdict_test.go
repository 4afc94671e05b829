package probe

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestTheVerdictOnAClusterAllowsForJobsAndForWhatCannotBeSeen(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*site)
		status api.ClusterStatus
		codes  []string
	}{
		"nothing":            {func(*site) {}, api.ClusterHealthy, nil},
		"a worker is down":   {func(s *site) { s.kill(1) }, api.ClusterUnhealthy, []string{"unreachable"}},
		"a job reboots one":  {func(s *site) { s.kill(0); s.working = map[string]Work{"prod/n0": Active} }, api.ClusterProgressing, nil},
		"down beside a job":  {func(s *site) { s.kill(1, 2); s.working = map[string]Work{"prod/n2": Active} }, api.ClusterUnhealthy, []string{"unreachable"}},
		"etcd is full":       {func(s *site) { s.alarms = []talos.Alarm{{MemberID: 1, Type: talos.AlarmNoSpace}} }, api.ClusterUnhealthy, []string{"etcd-alarm"}},
		"we have no network": {func(s *site) { s.kill(0, 1, 2) }, api.ClusterUnknown, []string{"unreachable", "unreachable", "unreachable"}},
		"no credentials": {
			func(s *site) { s.accessErr = errors.New("sops has no key"); s.restart() }, api.ClusterUnknown, []string{"unreachable", "unreachable", "unreachable"},
		},
		"etcd is nearly full": {
			func(s *site) { s.change(0, func(v *vitals) { v.EtcdQuota, v.Member.DBSize = 1000, 900 }) }, api.ClusterHealthy, []string{"etcd-size"},
		},
		"a CA expires": {
			func(s *site) {
				s.change(0, func(v *vitals) {
					v.Certificates = []talos.Certificate{{Name: "etcd-ca", NotAfter: time.Now().Add(time.Hour)}}
				})
			}, api.ClusterHealthy, []string{"certificate-expires"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSite(t, 3, func(s *site) {
				s.sweeps(1)
				c.change(s)
				s.sweeps(1)
				got, codes := s.clusters[0], make([]string, 0, len(c.codes))
				for _, f := range got.Findings {
					codes = append(codes, f.Code)
				}
				if got.Status != c.status || !slices.Equal(codes, c.codes) {
					s.t.Errorf("got %+v, want %s with %v", got, c.status, c.codes)
				}
			})
		})
	}
}
