package daemon

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// healthHeld stands in the metrics for a held node that is not healthy, so that no alert counts it.
const healthHeld = "Held"

// statuses counts the members of this site by health and by sync status. Only the leader knows them.
func (m metrics) statuses(to chan<- prometheus.Metric, gauge setGauge, nodes []inventory.Node) {
	all, err := m.d.Statuses(context.Background(), "")
	if err != nil {
		to <- prometheus.NewInvalidMetric(m.health, err)
		return
	}
	health, sync, clusters := map[[2]string]int{}, map[[2]string]int{}, map[string]bool{}
	for _, n := range nodes {
		clusters[n.Cluster] = clusters[n.Cluster] || !m.d.ofAnotherSite(n)
	}
	for _, s := range all {
		status := string(s.Health.Status)
		if s.Health.Held && s.Health.Status != lifecycle.Healthy {
			status = healthHeld
		}
		if s.Health.Member {
			health[[2]string{s.Cluster, status}]++
		}
		if s.Health.Member || s.Sync.Status != api.SyncUnknown {
			sync[[2]string{s.Cluster, string(s.Sync.Status)}]++
		}
	}
	for cluster, own := range clusters {
		if !own {
			continue
		}
		for _, status := range []lifecycle.Health{lifecycle.Healthy, lifecycle.Degraded, lifecycle.Down, lifecycle.Progressing, lifecycle.HealthUnknown, healthHeld} {
			gauge(m.health, float64(health[[2]string{cluster, string(status)}]), cluster, string(status))
		}
		for _, status := range []api.SyncStatus{api.Synced, api.OutOfSync, api.SyncPending, api.SyncUnknown} {
			gauge(m.sync, float64(sync[[2]string{cluster, string(status)}]), cluster, string(status))
		}
	}
	if m.d.settings.get().ProbeInterval <= 0 {
		return // a 0 would raise the alert about failing probes
	}
	var swept float64
	if l, err := m.d.leadership.leader(); err == nil && l.swept.Load() != nil {
		swept = float64(l.swept.Load().at.Unix())
	}
	gauge(m.swept, swept)
}

// verdictMetrics describe whole clusters. No label names a node, so one etcd member stands for all: the first that would be full.
type verdictMetrics struct{ health, size, inUse, quota, expiry, faulty *prometheus.Desc }

func newVerdictMetrics(desc func(name, help string, labels ...string) *prometheus.Desc) verdictMetrics {
	return verdictMetrics{
		health: desc("cluster_health", "1 for the current verdict on a cluster that has members, and 0 for the others: Healthy, Unhealthy, Progressing or Unknown.", "cluster", "status"),
		size:   desc("etcd_db_size_bytes", "Size of the database of the etcd member that is closest to its quota.", "cluster"),
		inUse:  desc("etcd_db_in_use_bytes", "The part of that database that a defragmentation would leave.", "cluster"),
		quota:  desc("etcd_db_quota_bytes", "The size at which that member takes no more writes. Absent if it is unknown or unlimited.", "cluster"),
		faulty: desc("nodes_with_hardware_faults", "Running members whose BMC has reported a faulty part in its last hourly reading.", "cluster"),
		expiry: desc("certificate_expiry_timestamp_seconds", "When the client certificate (talosconfig) or a CA of a cluster expires.", "cluster", "certificate"),
	}
}

func (m verdictMetrics) describe(to chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{m.health, m.size, m.inUse, m.quota, m.expiry, m.faulty} {
		to <- desc
	}
}

func (m verdictMetrics) collect(d *Daemon, to chan<- prometheus.Metric, gauge setGauge) {
	all, err := d.ClusterHealths(context.Background(), "")
	if err != nil {
		to <- prometheus.NewInvalidMetric(m.health, err)
	}
	for _, h := range all {
		for _, status := range []api.ClusterStatus{api.ClusterHealthy, api.ClusterUnhealthy, api.ClusterProgressing, api.ClusterUnknown} {
			gauge(m.health, truth(h.Status == status), h.Cluster, string(status))
		}
		gauge(m.faulty, float64(len(h.ListHardwareFaults())), h.Cluster)
		etcd, found := h.FullestEtcd()
		if found {
			gauge(m.size, float64(etcd.Size), h.Cluster)
			gauge(m.inUse, float64(etcd.InUse), h.Cluster)
		}
		if etcd.Quota > 0 {
			gauge(m.quota, float64(etcd.Quota), h.Cluster)
		}
		for _, c := range h.Certificates {
			gauge(m.expiry, float64(c.NotAfter.Unix()), h.Cluster, c.Name)
		}
	}
}
