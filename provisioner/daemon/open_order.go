package daemon

import (
	"encoding/json"
	"slices"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// This file decides which machines an ordered installation names (I29).

// describeOrder implements listedOp. Bootstrap steps have their own record. A request whose plan touches no node is refused or
// done as a whole, so it has nothing to remember, and leaves no wipe for `resume` to offer (I15).
func (o *installOp) describeOrder() (entry record.OpenJob, ordered bool, err error) {
	entry.Kind = record.KindInstall
	if o.request == nil || o.request.Bootstrap || !slices.ContainsFunc(o.plan.Nodes, isTouched) {
		return entry, false, nil
	}

	scope, err := o.readOrderScope()
	if err != nil {
		return entry, false, err
	}

	var names []string
	for _, planned := range o.plan.Nodes {
		if !scope.includes(planned) {
			continue
		}

		names = append(names, planned.Node)

		isSpared := !planned.Reinstall && isTouched(planned) && scope.named[planned.Node]
		if !planned.Reinstall && !isSpared {
			continue
		}

		target, err := identifyTarget(scope.known, []inventory.Node{scope.nodes[planned.Node]}, planned.Node)
		if err != nil {
			return entry, false, err
		}

		order := planned.Order()
		target.Installation, target.Unseen = order.Installation, order.Unseen
		target.Emptied = isSpared
		entry.Targets = append(entry.Targets, target)
	}

	request := *o.request
	request.Digest = ""
	// These were only allowed for this moment.
	request.OutsideWindow = false
	request.AcceptDegradedStorage = false

	entry.Nodes = wording.FoldNames(names)
	entry.Request, err = json.Marshal(request)

	return entry, true, err
}

func isTouched(n install.PlanNode) bool { return !slices.Contains(idleActions, n.Action) }

// orderScope has what decides whether a node that the plan leaves alone is part of an order.
type orderScope struct {
	known *machines.Known
	nodes map[string]inventory.Node
	// named are the nodes of --reinstall, and awaited those that an earlier order has yet to wipe.
	named, awaited map[string]bool
}

func (o *installOp) readOrderScope() (scope orderScope, err error) {
	g := o.installer.inventory.newestGeneration()

	scope.nodes = map[string]inventory.Node{}
	for _, n := range nodesIn(g, o.plan.Cluster) {
		scope.nodes[n.Name] = n
	}

	scope.named = map[string]bool{}
	if o.request.Reinstall != "" {
		named, _ := selectNodes(g.Tree, *o.request, o.request.Reinstall) // the plan has accepted it
		for _, n := range named {
			scope.named[n.Name] = true
		}
	}

	c, err := o.installer.open.readRecord(o.plan.Cluster)
	if err != nil {
		return scope, err
	}

	scope.awaited = map[string]bool{}
	for _, earlier := range c.Open {
		for _, target := range earlier.Targets {
			if earlier.Kind == record.KindInstall && !target.Reinstalled {
				scope.awaited[target.Node] = true
			}
		}
	}

	scope.known, err = machines.Load(o.installer.opts.Store)

	return scope, err
}

// includes is true for every node that has not got what the request asks for, whatever keeps it out of this attempt.
func (s orderScope) includes(planned install.PlanNode) bool {
	node := s.nodes[planned.Node]

	switch {
	case isTouched(planned):
		return true
	case planned.Action == api.ActionSkip: // with install: true, it is left to another site
		return planned.Reinstall && !node.Install
	case planned.Reinstall:
		return true
	case planned.Action == api.ActionDone, planned.RunsInstallation(), s.awaited[planned.Node]:
		return false
	}

	machine := s.known.Find(node, identity.Facts{})
	isMember := machine.InstalledInCluster() && machine.Installing == nil
	isRemoved := machine.Hold != nil && machine.Hold.Removed

	return !isMember && !isRemoved
}
