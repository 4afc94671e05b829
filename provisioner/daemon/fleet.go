package daemon

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Fleet returns the nodes of the current inventory. An empty cluster means all clusters.
func (d *Daemon) Fleet(_ context.Context, cluster string) ([]api.InventoryNode, error) {
	g := d.inventory.newestGeneration()
	nodes := []api.InventoryNode{}
	if g.Tree == nil {
		return nodes, nil
	}
	for _, n := range g.Tree.Nodes {
		if cluster == "" || n.Cluster == cluster {
			nodes = append(nodes, inventoryNode(n))
		}
	}
	return nodes, nil
}

func inventoryNode(n inventory.Node) api.InventoryNode {
	return api.InventoryNode{
		Cluster: n.Cluster, Node: n.Name, File: n.File, Install: n.Install, IP: n.IP, BMC: n.BMC.Address, TalosVersion: n.TalosVersion,
		KubernetesVersion: n.KubernetesVersion, SchematicID: n.SchematicID, Arch: n.Arch, SecureBoot: n.SecureBoot, Labels: n.Labels, Facts: n.Facts(),
		Outlet: n.Power.Key(),
	}
}

// Detail returns everything that is known about a node.
func (d *Daemon) Detail(ctx context.Context, cluster, node string) (api.NodeDetail, error) {
	detail, err := api.DetailOf(d.opts.Store, cluster, node)
	if err != nil && !errors.Is(err, api.ErrNotFound) {
		return detail, err
	}
	if detail.Record != nil {
		records, err := d.presentRecords([]store.Node{*detail.Record})
		if err != nil {
			return detail, err
		}
		detail.Record = &records[0]
	}
	if n, errFind := d.inventory.findNode(cluster, node); errFind == nil {
		found := inventoryNode(n)
		detail.Inventory, err = &found, nil
	}
	if l, errLead := d.leadership.leader(); errLead == nil && err == nil {
		detail.Conflict = l.controller.Conflict(cluster + "/" + node)
	}
	if err != nil {
		return detail, err
	}
	pending, err := d.PendingRestores(ctx)
	if err != nil {
		return detail, err
	}
	detail.StaleEtcd = pending.StaleOf(cluster, node)
	statuses, err := d.Statuses(ctx, cluster)
	if i := slices.IndexFunc(statuses, func(s api.NodeStatus) bool { return s.Node == node }); i >= 0 {
		detail.Health, detail.Sync = &statuses[i].Health, &statuses[i].Sync
	}
	return detail, err
}

// Collisions returns the values that several nodes report. On standby it returns none.
func (d *Daemon) Collisions(context.Context) ([]api.Collision, error) {
	all := []api.Collision{}
	if l, err := d.leadership.leader(); err == nil {
		for _, c := range l.controller.Collisions() {
			all = append(all, api.Collision{Key: c.Key, Value: c.Value, Nodes: c.Names, Frozen: c.Frozen})
		}
	}
	return all, nil
}

// Inventory describes the current generation, and the newest one if it was refused.
func (d *Daemon) Inventory(context.Context) (api.InventoryInfo, error) {
	src := d.inventory.currentSource()
	g := d.inventory.newestGeneration()
	if src == nil || g.Tree == nil {
		return api.InventoryInfo{}, api.NotFound("no inventory has been loaded yet")
	}
	info := api.InventoryInfo{
		Source: src.Name(), Generation: g.ID, Loaded: g.Loaded, Clusters: len(g.Tree.Clusters()), Nodes: len(g.Tree.Nodes),
	}
	for _, n := range g.Tree.Nodes {
		if n.Install {
			info.Install++
		}
	}
	info.UnchangedSince = map[string]time.Time{}
	for cluster := range g.Revisions {
		if last := g.LastChange(cluster); last.Loaded.Before(g.Loaded) {
			info.UnchangedSince[cluster] = last.Loaded
		}
	}
	if c := g.Commit; c != nil {
		info.Commit = &api.Commit{Hash: c.Hash, Author: c.Author, Subject: c.Subject, Time: c.Time, VerifiedBy: c.Key}
	}
	status := src.Status()
	info.Looking = status.Looking
	if d.opts.SettingsDrift != nil {
		info.Settings = d.opts.SettingsDrift(status)
	}
	if r := status.Refusal; r != nil {
		info.Refused = &api.Refusal{Generation: r.ID, Reason: string(r.Reason), Time: r.Time, Error: r.Error(), Findings: r.Findings}
	}
	return info, nil
}

// Reload looks for a new inventory at once.
func (d *Daemon) Reload(context.Context) error {
	d.inventory.noteReload()
	d.comparisons.compareAllSoon()                // a patch beside the inventory's folder may have changed
	if l, _ := d.leadership.current(); l != nil { // a command may print other credentials by now, which makes no new generation
		d.renewInventory(l)
	}
	if src := d.inventory.currentSource(); src != nil {
		src.Reload()
	}
	return nil
}
