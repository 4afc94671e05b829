package daemon

import (
	"context"
	"strings"

	"github.com/talos-provision/provision/provisioner/api"
)

// ClusterHealths implements api.Controller.
func (d *Daemon) ClusterHealths(_ context.Context, cluster string) ([]api.ClusterHealth, error) {
	settings := d.settings.get()
	l, _ := d.leadership.leader()
	all := []api.ClusterHealth{}
	last, _ := lastSweep(l, settings)
	if last == nil || len(last.clusters) == 0 {
		return all, nil
	}
	busy, err := d.prober.busyClusters(cluster)
	if err != nil {
		return nil, err
	}
	for _, h := range last.clusters {
		switch {
		case cluster != "" && h.Cluster != cluster:
			continue
		case d.prober.isStale(last, settings):
			why := api.HealthIssue{Code: "stale", Status: api.ClusterUnknown, Text: staleText, Hint: staleHint}
			h = api.ClusterHealth{Cluster: h.Cluster, Status: api.ClusterUnknown, Checked: h.Checked, Findings: []api.HealthIssue{why}}
		case h.Status == api.ClusterHealthy && busy[h.Cluster]: // the job may be younger than the sweep
			h.Status = api.ClusterProgressing
		}
		all = append(all, h)
	}
	return all, nil
}

// busyClusters returns the clusters in which a job is changing a node.
func (pr *prober) busyClusters(cluster string) (map[string]bool, error) {
	records, err := pr.opts.Store.Status(cluster)
	if err != nil {
		return nil, err
	}
	working, err := pr.working(records)
	busy := map[string]bool{}
	for id := range working {
		name, _, _ := strings.Cut(id, "/")
		busy[name] = true
	}
	return busy, err
}
