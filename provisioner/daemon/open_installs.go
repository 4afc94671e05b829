package daemon

import (
	"encoding/json"
	"slices"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// This file keeps track of the nodes that an open installation has left.

// settleOrders implements listedOp. It also takes its nodes out of the earlier orders.
func (o *installOp) settleOrders(c *record.Cluster, end ending) {
	finished := map[string]bool{}
	for _, n := range o.summary.Done {
		finished[n.Name] = true
	}
	for _, n := range o.summary.Skipped {
		finished[n.Node] = true
	}
	for _, name := range o.members {
		finished[name] = true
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
			again := slices.IndexFunc(entry.Targets, func(t record.Target) bool { return t.Node == target.Node })
			switch {
			case again >= 0:
				entry.Targets[again] = continueTarget(entry.Targets[again], target)
			case left == "" && target.Reinstalled:
				entry.Targets = append(entry.Targets, target)
			}
		}
	}
	c.CloseJobs(hasNoNodeLeft)
	return entry
}

// continueTarget gives the target of a later order what an earlier one has achieved, unless the later one wipes its result.
func continueTarget(later, earlier record.Target) record.Target {
	isSpared := later.Emptied
	if isSpared || !earlier.Reinstalled {
		later.Emptied = later.Emptied || earlier.Emptied
		later.Reinstalled = earlier.Reinstalled
	}

	return later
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
	var request api.RunRequest
	if err := json.Unmarshal(entry.Request, &request); err != nil {
		return entry, err
	}
	left, wiped, err := oj.listNodesLeft(oj.inventory.newestGeneration(), cluster, entry)
	if err != nil {
		return entry, err
	}
	entry.Nodes = wording.FoldNames(slices.Compact(slices.Sorted(slices.Values(slices.Concat(left, wiped)))))
	request.Cluster = cluster
	request.Nodes = entry.Nodes
	request.Selector, request.Exclude = "", "" // the names are their result
	request.Reinstall = wording.FoldNames(wiped)
	if len(wiped) == 0 {
		request.WipeDataDisks = "" // it is invalid alone
	}
	entry.Command = api.InstallCommand(request)
	entry.Request, err = json.Marshal(request)
	return entry, err
}

// listNodesLeft returns the present names of the nodes that an installation has yet to install, without and with a wipe. A machine
// that has replaced a target gets none, because the permission was not for it (I15).
func (oj *openJobs) listNodesLeft(g source.Generation, cluster string, entry record.OpenJob) (plain, wiped []string, err error) {
	ordered, _ := inventory.ParseHostlist(entry.Nodes)

	isWiped := map[string]bool{}
	for _, target := range entry.Targets {
		name, isListed := findTarget(g, cluster, target)
		if !isListed || target.Reinstalled || !slices.Contains(ordered, target.Node) {
			continue
		}

		last, _, err := oj.opts.Store.Node(cluster, name)
		if err != nil {
			return nil, nil, err
		}

		onlyLacksBoot := target.Emptied && last.InFirmware && api.Cause(last.Cause) == api.CauseNotInstalled
		if !onlyLacksBoot {
			isWiped[target.Node] = true
			wiped = append(wiped, name)
		}
	}

	plain, err = oj.findPresentNames(g, cluster, withoutNodes(entry.Nodes, func(name string) bool { return isWiped[name] }))

	return plain, wiped, err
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
