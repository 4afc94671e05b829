package daemon

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/internal/jobs/commandline"
	"github.com/talos-provision/provision/internal/util/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/install"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/web"
)

// This file keeps track of the nodes that an open installation has left.

// describeOrder implements listedOp. Bootstrap steps have their own record.
func (o *installOp) describeOrder() (entry record.OpenJob, ordered bool, err error) {
	entry.Kind = record.KindInstall
	if o.request == nil || o.request.Bootstrap {
		return entry, false, nil
	}
	known, err := machines.Load(o.installer.opts.Store)
	if err != nil {
		return entry, false, err
	}
	nodes := nodesIn(o.installer.inventory.newestGeneration(), o.plan.Cluster)
	var names []string
	for _, planned := range o.plan.Nodes {
		if slices.Contains(idleActions, planned.Action) {
			continue
		}
		names = append(names, planned.Node)
		if !planned.Reinstall {
			continue
		}
		target, err := identifyTarget(known, nodes, planned.Node)
		if err != nil {
			return entry, false, err
		}
		entry.Targets = append(entry.Targets, target)
	}
	entry.Nodes = wording.FoldNames(names)
	request := *o.request
	request.Digest = ""
	request.OutsideWindow = false // it was only allowed for this moment
	entry.Request, err = json.Marshal(request)
	return entry, len(names) > 0, err
}

// settleOrders implements listedOp. It also takes its nodes out of the earlier orders.
func (o *installOp) settleOrders(c *record.Cluster, end ending) {
	finished := map[string]bool{}
	for _, n := range o.summary.Done {
		finished[n.Name] = true
	}
	for _, n := range o.summary.Skipped {
		finished[n.Node] = true
	}
	for i, entry := range c.Open {
		if entry.Kind != record.KindInstall {
			continue
		}
		left := withoutNodes(entry.Nodes, func(name string) bool { return finished[name] && !awaitsWipe(entry, name) })
		if left != "" || !end.interrupted { // hooks and bootstrap steps follow the last node
			c.Open[i].Nodes = left
		}
	}
	c.CloseJobs(hasNoNodeLeft)
}

func hasNoNodeLeft(j record.OpenJob) bool { return j.Kind == record.KindInstall && j.Nodes == "" }

func awaitsWipe(entry record.OpenJob, name string) bool {
	return slices.ContainsFunc(entry.Targets, func(t record.Target) bool { return t.Node == name && !t.Reinstalled })
}

// withoutNodes returns a hostlist without the names that a function selects.
func withoutNodes(hostlist string, leaves func(name string) bool) string {
	names, _ := inventory.ParseHostlist(hostlist) // it was stored by FoldNames, or accepted with its request
	return wording.FoldNames(slices.DeleteFunc(names, leaves))
}

// replaceInstalls is replaceOrders for an installation. An earlier order keeps the nodes that the entry does not name.
func replaceInstalls(c *record.Cluster, entry record.OpenJob) record.OpenJob {
	names, _ := inventory.ParseHostlist(entry.Nodes)
	taken := make(map[string]bool, len(names))
	for _, name := range names {
		taken[name] = true
	}
	entry.Targets = slices.Clone(entry.Targets)
	for i, earlier := range c.Open {
		if earlier.Kind != record.KindInstall || !sharesNode(earlier, taken) {
			continue
		}
		left := withoutNodes(earlier.Nodes, func(name string) bool { return taken[name] || isBack(earlier, name) })
		c.Open[i].Nodes = left
		for _, target := range earlier.Targets {
			isOrderedAgain := slices.ContainsFunc(entry.Targets, func(t record.Target) bool { return t.Node == target.Node })
			if left == "" && target.Reinstalled && !isOrderedAgain {
				entry.Targets = append(entry.Targets, target)
			}
		}
	}
	c.CloseJobs(hasNoNodeLeft)
	return entry
}

func isBack(entry record.OpenJob, name string) bool {
	return slices.ContainsFunc(entry.Targets, func(t record.Target) bool { return t.Node == name && t.Reinstalled })
}

func sharesNode(entry record.OpenJob, names map[string]bool) bool {
	return withoutNodes(entry.Nodes, func(name string) bool { return !names[name] }) != ""
}

// narrowInstall returns an entry whose request and command name what is left, by the present names of the machines (I11). It has
// no nodes if the inventory no longer has any.
func (oj *openJobs) narrowInstall(cluster string, entry record.OpenJob) (record.OpenJob, error) {
	var request web.RunRequest
	if err := json.Unmarshal(entry.Request, &request); err != nil {
		return entry, err
	}
	g := oj.inventory.newestGeneration()
	left, err := oj.findPresentNames(g, cluster, withoutNodes(entry.Nodes, func(name string) bool { return awaitsWipe(entry, name) }))
	if err != nil {
		return entry, err
	}
	ordered, _ := inventory.ParseHostlist(entry.Nodes)
	var wiped []string
	for _, target := range entry.Targets {
		name, isListed := findTarget(g, cluster, target)
		if isListed && !target.Reinstalled && slices.Contains(ordered, target.Node) {
			wiped = append(wiped, name)
		}
	}
	entry.Nodes = wording.FoldNames(slices.Compact(slices.Sorted(slices.Values(slices.Concat(left, wiped)))))
	request.Cluster = cluster
	request.Nodes = entry.Nodes
	request.Selector, request.Exclude = "", "" // the names are their result
	request.Reinstall = wording.FoldNames(wiped)
	if len(wiped) == 0 {
		request.WipeDataDisks = "" // it is invalid alone
	}
	entry.Command = commandline.OfInstall(request)
	entry.Request, err = json.Marshal(request)
	return entry, err
}

// findPresentNames follows the renames of some nodes, and leaves out those without a file. Without an inventory, the stored names count.
func (oj *openJobs) findPresentNames(g source.Generation, cluster, hostlist string) ([]string, error) {
	names, _ := inventory.ParseHostlist(hostlist)
	if g.Tree == nil || len(names) == 0 {
		return names, nil
	}
	known, err := machines.Load(oj.opts.Store)
	if err != nil {
		return nil, err
	}
	ids := make([]string, 0, len(names))
	for _, name := range names {
		ids = append(ids, cluster+"/"+name)
	}
	named := known.Named(g.Tree.Nodes, cluster, ids)
	var present []string
	for _, n := range named {
		present = append(present, n.Name)
	}
	for _, n := range nodesIn(g, cluster) {
		_, isFollowed := named[n.ID()]
		if !isFollowed && slices.Contains(names, n.Name) && !slices.Contains(present, n.Name) { // the state still has an older name for it
			present = append(present, n.Name)
		}
	}
	slices.Sort(present)
	return present, nil
}

// spareReinstalled takes the nodes that an open job has finished out of a request that repeats it. A request that names fewer
// nodes is a new order.
func (oj *openJobs) spareReinstalled(g source.Generation, request install.Request) error {
	if len(request.Reinstall) == 0 {
		return nil
	}
	c, err := oj.readRecord(request.Cluster)
	if err != nil {
		return err
	}
	for _, entry := range c.Open {
		var finished []string
		repeatsIt := entry.Kind == record.KindInstall
		for _, target := range entry.Targets {
			name, isListed := findTarget(g, request.Cluster, target)
			id := request.Cluster + "/" + name
			repeatsIt = repeatsIt && (!isListed || request.Reinstall[id])
			if isListed && target.Reinstalled {
				finished = append(finished, id)
			}
		}
		if repeatsIt {
			maps.DeleteFunc(request.Reinstall, func(id string, _ bool) bool { return slices.Contains(finished, id) })
		}
	}
	return nil
}
