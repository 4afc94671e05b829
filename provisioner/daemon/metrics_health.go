package daemon

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/web"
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
		if s.Health.Member || s.Sync.Status != web.SyncUnknown {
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
		for _, status := range []web.SyncStatus{web.Synced, web.OutOfSync, web.SyncPending, web.SyncUnknown} {
			gauge(m.sync, float64(sync[[2]string{cluster, string(status)}]), cluster, string(status))
		}
	}
	if settings, _ := m.d.current(); settings.ProbeInterval <= 0 {
		return // a 0 would raise the alert about failing probes
	}
	var swept float64
	if l, err := m.d.leader(); err == nil && l.swept.Load() != nil {
		swept = float64(l.swept.Load().at.Unix())
	}
	gauge(m.swept, swept)
}
