package cli_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/status/health"
)

// untilVerdict waits for a verdict on the daemon's only cluster, and returns it.
func (d *daemonProcess) untilVerdict(want api.ClusterStatus) api.ClusterHealth {
	d.t.Helper()
	var all []api.ClusterHealth
	d.until("the cluster to be "+string(want), func() bool {
		var err error
		all, err = d.ClusterHealths(d.t.Context(), "")
		return err == nil && len(all) == 1 && all[0].Status == want
	})
	return all[0]
}

// verdictMetrics are those that only a running cluster has.
var verdictMetrics = []string{
	"provision_nodes_with_hardware_faults",
	"provision_cluster_health", "provision_etcd_db_size_bytes", "provision_etcd_db_in_use_bytes", "provision_etcd_db_quota_bytes",
	"provision_certificate_expiry_timestamp_seconds",
}

// withVerdict adds the metrics of a running cluster to a scrape.
func (s scraped) withVerdict(t *testing.T) scraped {
	t.Helper()
	running := newRemoteSite(t, probedSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}}, "").Fleet)
	running.daemon.untilVerdict(api.ClusterHealthy)
	other := running.scrape(t)
	for _, name := range verdictMetrics {
		s = s.with(other, name)
	}
	return s
}

func TestI23AFullEtcdIsUnhealthyEverywhereUntilThePrintedRemedyHasRun(t *testing.T) {
	t.Parallel()
	const size, inUse, quota = 1900 << 20, 300 << 20, 2 << 30
	s := restoreSite{upgradeSite: probedSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 1}}}, "")}
	remote := newRemoteSite(t, s.Fleet)
	d := remote.daemon
	d.untilVerdict(api.ClusterHealthy)
	s.SetEtcdSize("prod", size, inUse)
	if !s.RaiseAlarm("prod", s.Machines()[0].Name, machine.EtcdMemberAlarm_NOSPACE) {
		t.Fatal("the first machine is no member of etcd")
	}
	first := d.untilVerdict(api.ClusterUnhealthy)
	var judged api.ClusterHealth
	d.until("a sweep that began after the alarm", func() bool {
		judged = d.untilVerdict(api.ClusterUnhealthy)
		return judged.Checked.After(first.Checked)
	})
	lacksOnlyAPI := func(found []api.HealthIssue) bool {
		return len(found) == 1 && found[0].Code == string(verdict.NoAPIRoute)
	}
	if found := judged.Findings; found[0].Code != "etcd-alarm" || found[0].Subject != "NOSPACE" || !lacksOnlyAPI(found[1:]) {
		t.Errorf("the API has the findings %+v", judged.Findings)
	}
	metrics := remote.scrape(t)
	for name, want := range map[string]float64{
		"provision_cluster_health status=Unhealthy": 1, "provision_cluster_health": 1, "provision_node_sync status=OutOfSync": 0,
		"provision_etcd_db_size_bytes": size, "provision_etcd_db_in_use_bytes": inUse, "provision_etcd_db_quota_bytes": quota,
	} {
		if words := strings.Fields(name); metrics.sum(words[0], words[1:]...) != want {
			t.Errorf("%s is %v, want %v", name, metrics.sum(words[0], words[1:]...), want)
		}
	}
	var report health.Report
	checked := s.provision("cluster", "health", "prod", "-o", "json")
	isAlarm := func(f verdict.Finding) bool { return f.Code == "etcd-alarm" }
	if json.Unmarshal([]byte(checked.out), &report) != nil || report.Status != verdict.Unhealthy || report.Drifted || !slices.ContainsFunc(report.Findings, isAlarm) {
		t.Errorf("cluster health says:\n%s%s", checked.out, checked.err)
	}
	status, plan := s.provision("status"), s.provision("reboot", "--cluster", "prod", "--dry-run")
	status.says(t, exitDone, "NOSPACE", "prod is Unhealthy", "etcd has 1.9 GiB of 2.0 GiB (300 MiB in use)")
	plan.says(t, exitRefused, "etcd-alarm", "provision cluster defrag prod")
	for _, drift := range []string{"drift", "OutOfSync", "out of sync"} {
		if said := status.out + plan.out + plan.err; strings.Contains(said, drift) {
			t.Errorf("the alarm counts as %s:\n%s", drift, said)
		}
	}

	s.runPrinted(status, "provision cluster defrag", "--yes", "--no-drain").says(t, exitDone) // this fleet has no Kubernetes API
	d.until("a verdict without the alarm and the unused space", func() bool {
		judged = d.untilVerdict(api.ClusterHealthy)
		etcd, _ := judged.FullestEtcd()
		return etcd.Size == inUse && lacksOnlyAPI(judged.Findings)
	})
	s.provision("cluster", "health", "prod").says(t, exitDone, "prod is healthy")
}
