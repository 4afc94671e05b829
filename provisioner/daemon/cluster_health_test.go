package daemon

import (
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func outdate(d *Daemon) { d.leadership.leading.swept.Load().at = time.Now().Add(-91 * time.Second) }

func TestOnlyACurrentVerdictOnAClusterIsShown(t *testing.T) {
	t.Parallel()
	work := func(d *Daemon) {
		d.jobs.byID["j"] = &job{op: &rolloutOp{}, planned: planned{nodes: []string{"n1"}, past: store.Past{ID: "j", Cluster: "demo"}}}
	}
	for name, c := range map[string]struct {
		change        func(*Daemon)
		cluster, want string
	}{
		"current":              {func(*Daemon) {}, "", "Healthy with 2 sizes"},
		"selected":             {func(*Daemon) {}, "demo", "Healthy with 2 sizes"},
		"another is selected":  {func(*Daemon) {}, "lab", ""},
		"no sweep for a while": {outdate, "", "Unknown with 0 sizes"},
		"on standby":           {func(d *Daemon) { d.leadership.leading = nil }, "", ""},
		"leading again":        {func(d *Daemon) { d.leadership.leading = &leading{} }, "", ""},
		"probes disabled":      {func(d *Daemon) { d.settings.value.ProbeInterval = 0 }, "", ""},
		"a job has begun":      {work, "", "Progressing with 2 sizes"},
		"a job hides no fault": {func(d *Daemon) { work(d); d.leadership.leading.swept.Load().clusters[0].Status = api.ClusterUnhealthy }, "", "Unhealthy with 2 sizes"},
	} {
		d := watching(t)
		c.change(d)
		all, err := d.ClusterHealths(t.Context(), c.cluster)
		must(t, err)
		var got strings.Builder
		for _, h := range all {
			fmt.Fprintf(&got, "%s with %d sizes", h.Status, len(h.Etcd))
		}
		if got.String() != c.want {
			t.Errorf("%s: %q, want %q", name, got.String(), c.want)
		}
	}
}

func TestTheMetricsHaveTheVerdictAndTheFullestEtcdMember(t *testing.T) {
	t.Parallel()
	d, registry := watching(t), prometheus.NewPedanticRegistry()
	registry.MustRegister(d.Collector())
	ours := regexp.MustCompile(`^provision_(cluster_health|etcd_db|certificate)`)
	expect := func(want map[string]float64) {
		t.Helper()
		got := scrape(t, registry)
		maps.DeleteFunc(got, func(name string, value float64) bool { return value == 0 || !ours.MatchString(name) })
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("metrics (-want +got):\n%s", diff)
		}
	}
	expect(map[string]float64{
		"provision_cluster_health{cluster=demo}{status=Healthy}":                            1,
		"provision_etcd_db_size_bytes{cluster=demo}":                                        800,
		"provision_etcd_db_in_use_bytes{cluster=demo}":                                      200,
		"provision_etcd_db_quota_bytes{cluster=demo}":                                       2000,
		"provision_certificate_expiry_timestamp_seconds{certificate=etcd-ca}{cluster=demo}": 2e9,
	})
	outdate(d)
	expect(map[string]float64{"provision_cluster_health{cluster=demo}{status=Unknown}": 1})
}
