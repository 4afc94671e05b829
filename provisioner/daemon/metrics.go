package daemon

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// metrics collects all values when Prometheus asks for them.
type metrics struct {
	d        *Daemon
	backups  backupMetrics
	verdicts verdictMetrics

	leads, alive, refused, findings, install, nodes, runs, jobs, states, ages, holds, unknown, blocked, suspended *prometheus.Desc

	health, sync, swept *prometheus.Desc
}

// Collector returns the metrics of the daemon. The labels are clusters, states and severities, so their
// number is limited.
func (d *Daemon) Collector() prometheus.Collector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("provision_"+name, help, labels, nil)
	}
	return metrics{
		d:         d,
		backups:   newBackupMetrics(desc),
		verdicts:  newVerdictMetrics(desc),
		leads:     desc("site_leader", "Whether this daemon leads its site (1) or is on standby (0).", "site"),
		alive:     desc("state_reachable", "Whether the state store is reachable, and can be written."),
		refused:   desc("inventory_refused", "Whether the latest inventory was refused (1), so that the last good one stays in use."),
		findings:  desc("inventory_findings", "Findings of the latest inventory, by severity.", "severity"),
		install:   desc("inventory_install_nodes", "Nodes of the inventory in use that are marked install: true.", "cluster"),
		nodes:     desc("inventory_nodes", "Nodes of the inventory in use.", "cluster"),
		runs:      desc("runs_active", "Installations in progress on this daemon."),
		jobs:      desc("jobs_active", "Jobs in progress on this daemon, by kind: install, talos, kubernetes, config, reboot, defrag, removal, wipe or restore.", "cluster", "kind"),
		states:    desc("nodes", "Nodes by last known state.", "cluster", "state"),
		ages:      desc("node_longest_in_state_seconds", "Longest time that a node of an active job has been in its current state, by state. Excludes nodes that have reached their goal, failed or are held.", "cluster", "state"),
		unknown:   desc("unknown_machines", "Machines that requested a boot script and matched no inventory node, or several; at most 1,000 are kept."),
		blocked:   desc("upgrade_blocked", "Whether the rollout that a cluster needs is blocked (1). A closed maintenance window does not count.", "cluster"),
		suspended: desc("cluster_suspended", "1 for each cause for which the automatic work on a cluster is suspended.", "cluster", "cause"),
		health:    desc("node_health", "Members of a cluster by their current health: Healthy, Degraded, Down, Progressing, Unknown, or Held for a held node that is not healthy. Only the leader of their site reports them.", "cluster", "status"),
		sync:      desc("node_sync", "Members of a cluster by sync status: Synced, OutOfSync, Pending or Unknown.", "cluster", "status"),
		swept:     desc("last_probe_timestamp_seconds", "When this daemon last finished probing the members of its site, or 0. Absent on standby and with probes disabled."),
		holds:     desc("nodes_held_by_a_person", "Nodes put on hold by an operator.", "cluster"),
	}
}

// Describe implements prometheus.Collector.
func (m metrics) Describe(to chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{m.leads, m.alive, m.refused, m.findings, m.install, m.nodes, m.runs, m.jobs, m.states, m.ages, m.holds, m.unknown, m.blocked, m.suspended, m.health, m.sync, m.swept} {
		to <- desc
	}
	m.backups.describe(to)
	m.verdicts.describe(to)
}

// Collect implements prometheus.Collector.
func (m metrics) Collect(to chan<- prometheus.Metric) {
	gauge := func(desc *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...)
	}
	l, _ := m.d.leadership.current()
	leads := l != nil
	g := m.d.inventory.newestGeneration()
	src := m.d.inventory.currentSource()
	runs := activeJobsOf[*installOp](m.d.jobs)
	plans := map[string]install.Plan{} // of the active runs, by the ID of the run
	for _, j := range runs {
		plans[j.past.ID] = j.adapter.plan
	}
	jobs := map[[2]string]int{}
	for _, j := range activeJobsOf[operation](m.d.jobs) {
		kind := kinds.Of(j.past.Kind).Name
		if is[*installOp](j.job) {
			kind = "install"
		}
		jobs[[2]string{j.past.Cluster, kind}]++
	}
	gauge(m.leads, truth(leads), m.d.opts.Site)
	alive := m.d.opts.Store.Alive() == nil
	gauge(m.alive, truth(alive && m.d.opts.Store.Writable() == nil))
	gauge(m.runs, float64(len(runs)))
	for key, count := range jobs {
		gauge(m.jobs, float64(count), key[0], key[1])
	}
	m.backups.collect(m.d.backups.backupStatuses(), gauge)
	if src != nil {
		status := src.Status()
		found := status.Good.Warnings
		if status.Refusal != nil {
			found = status.Refusal.Findings
		}
		gauge(m.refused, truth(status.Refusal != nil))
		for _, severity := range []inventory.Severity{inventory.Error, inventory.Warning} {
			gauge(m.findings, float64(found.Count(severity)), severity.String())
		}
	}
	if g.Tree != nil {
		m.inventory(g.Tree.Nodes, gauge)
		blocked := m.d.queue.blockedUpgrades()
		for _, name := range m.d.ownClusters(g.Tree) {
			gauge(m.blocked, truth(blocked[name] != ""), name)
		}
	}
	if alive { // otherwise each request would wait for its timeout, and Prometheus would give up
		m.state(to, gauge, plans)
		m.suspensions(to, gauge)
		if leads {
			m.statuses(to, gauge, g.Tree.Nodes)
			m.verdicts.collect(m.d, to, gauge)
		}
	}
}

type setGauge func(desc *prometheus.Desc, value float64, labels ...string)

func (m metrics) inventory(nodes []inventory.Node, gauge setGauge) {
	all, install := map[string]int{}, map[string]int{}
	for _, n := range nodes {
		all[n.Cluster]++
		if n.Install {
			install[n.Cluster]++
		}
	}
	for cluster, count := range all {
		gauge(m.nodes, float64(count), cluster)
		gauge(m.install, float64(install[cluster]), cluster)
	}
}

// state collects the metrics from the store. If it cannot read a value, it reports an error instead.
func (m metrics) state(to chan<- prometheus.Metric, gauge setGauge, plans map[string]install.Plan) {
	records, err := m.d.opts.Store.Status("")
	if err != nil {
		to <- prometheus.NewInvalidMetric(m.states, err)
		return
	}
	states := map[[2]string]int{}
	for _, r := range records {
		states[[2]string{r.Cluster, r.State}]++
	}
	for key, count := range states {
		gauge(m.states, float64(count), key[0], key[1])
	}
	for key, age := range ages(records, plans, time.Now()) {
		gauge(m.ages, age.Seconds(), key[0], key[1])
	}
	unknown, err := m.d.opts.Store.UnknownMachines()
	if err != nil {
		to <- prometheus.NewInvalidMetric(m.unknown, err)
		return
	}
	gauge(m.unknown, float64(len(unknown)))
	holds, err := m.d.opts.Store.Holds()
	if err != nil {
		to <- prometheus.NewInvalidMetric(m.holds, err)
		return
	}
	held := map[string]int{}
	for _, h := range holds {
		held[h.Cluster]++
	}
	for cluster, count := range held {
		gauge(m.holds, float64(count), cluster)
	}
}

func (m metrics) suspensions(to chan<- prometheus.Metric, gauge setGauge) {
	all, err := m.d.suspender.suspensions()
	if err != nil {
		to <- prometheus.NewInvalidMetric(m.suspended, err)
	}
	causes := map[[2]string]bool{}
	for _, s := range all {
		causes[[2]string{s.Cluster, s.Cause}] = true
	}
	for key := range causes {
		gauge(m.suspended, 1, key[0], key[1])
	}
}

// ages returns how long the nodes of active runs have been in their states. The result has the longest
// time for each cluster and state.
func ages(records []store.Node, plans map[string]install.Plan, now time.Time) map[[2]string]time.Duration {
	goals := map[[3]string]api.Goal{} // by run, cluster and node
	for run, plan := range plans {
		for _, n := range plan.Nodes {
			goals[[3]string{run, n.Cluster, n.Node}] = n.Until
		}
	}
	longest := map[[2]string]time.Duration{}
	for _, r := range records {
		goal, planned := goals[[3]string{r.Run, r.Cluster, r.Name}]
		if !planned || install.Ended(r, goal) {
			continue
		}
		key := [2]string{r.Cluster, r.State}
		longest[key] = max(longest[key], now.Sub(r.Since))
	}
	return longest
}

// truth returns the value of a metric for yes or no.
func truth(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}
