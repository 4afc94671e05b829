package dashboard

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/api"
)

// clusterRow is a cluster in the overview.
type clusterRow struct {
	Name      string
	Bar       bar
	Condition clusterCondition
	Etcd      string
	Drift     drift
	Backup    api.BackupStatus
	Install   int      // nodes that are still to be installed
	Running   []runRow // active runs and rollouts
}

// Key returns the id of the row's element.
func (c clusterRow) Key() string { return elementID("c", c.Name) }

type overviewData struct {
	Bar      bar
	Needs    []need
	Clusters []clusterRow
	Health   []api.Check // those that need nobody
}

func (s *site) overview(now *snapshot, _ *http.Request, _ Viewer) (page, error) {
	d := overviewData{
		Bar: barOfNodes(now.nodes), Needs: needsOf(now, s.opts.Flags), Clusters: clusterRows(now),
		Health: slices.DeleteFunc(slices.Clone(now.health), func(c api.Check) bool { return !c.OK || c.Warns }),
	}
	return page{title: "Fleet", section: "fleet", template: "overview", data: d, parts: []part{
		{template: "fleet-sum", data: d.Bar},
		{template: "fleet-counts", data: d.Bar, every: announceEvery},
		rowsOf("needs", d.Needs, "need", d.Needs),
		rowsOf("cluster-rows", d.Clusters, "cluster-row", d.Clusters),
		{template: "health", data: d.Health},
	}}, nil
}

func clusterRows(now *snapshot) []clusterRow {
	rows, active := make([]clusterRow, 0, len(now.clusters)), activeRuns(now)
	nodes := now.nodes // of this cluster and the following ones
	for _, name := range now.clusters {
		c, count := clusterRow{Name: name, Condition: now.condition(name, nil), Etcd: now.describeEtcd(name), Drift: driftOf(now, name, ""), Backup: now.backup(name)}, 0
		for ; count < len(nodes) && nodes[count].Cluster == name; count++ {
			if nodes[count].toInstall() {
				c.Install++
			}
		}
		c.Bar, nodes = barOfNodes(nodes[:count]), nodes[count:]
		c.Running = slices.DeleteFunc(slices.Clone(active), func(r runRow) bool { return r.Cluster != name })
		rows = append(rows, c)
	}
	return rows
}

// navigation returns the numbers in the navigation. They are 0 if the state cannot be read.
func (s *site) navigation(ctx context.Context) navigation {
	now, err := s.snapshots.get(ctx)
	if err != nil {
		return navigation{}
	}
	n := navigation{Unknown: len(now.unknown), Running: len(activeRuns(now)), GitIsDown: isGitDown(now.inventory)}
	for _, c := range now.collisions {
		if len(c.Frozen) > 0 { // the others are normal, such as the boards of a chassis that share its serial
			n.Collisions++
		}
	}
	if now.inventory != nil && now.inventory.Refused != nil {
		n.Refused = 1
	}
	return n
}

func (s *site) navigationParts(ctx context.Context) []part {
	n := s.navigation(ctx)
	return []part{
		{template: "nav-running", data: n}, {template: "nav-unknown", data: n}, {template: "nav-collisions", data: n}, {template: "nav-refused", data: n},
	}
}

// summaryText says how many nodes a table shows, and in which states they are.
func summaryText(shown, all int, b bar) string {
	if shown == all {
		return fmt.Sprintf("%s nodes: %s", number(all), b.Text())
	}
	return strings.TrimSuffix(fmt.Sprintf("%s of %s nodes: %s", number(shown), number(all), b.Text()), ": ")
}
