package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// This file lets a request wipe a machine once, and only as its order has seen it, however often it is repeated (I15, I29).

// spareReinstalled takes the nodes that have a new installation out of the wipes of a request that repeats an open job.
// It returns that job for each of them.
func (in *installer) spareReinstalled(ctx context.Context, l *leading, g source.Generation, request install.Request) (map[string]string, error) {
	repeated, err := in.open.findRepeatedJobs(g, request)
	if err != nil {
		return nil, err
	}

	spared := map[string]string{}
	emptied := map[string]string{}
	for _, entry := range repeated {
		for _, target := range entry.Targets {
			present, _ := findTarget(g, request.Cluster, target)
			name := cmp.Or(present, target.Node) // another machine may have replaced it

			switch {
			case !request.Reinstall[request.Cluster+"/"+name]:
			case target.Reinstalled:
				spared[name] = entry.Run
			case target.Emptied && present != "":
				emptied[name] = entry.Run
			}
		}
	}

	// Their job has not seen them through. An installation that does not come up may be wiped again, because nothing else cures it.
	observed, err := observeNodes(ctx, l, g, request.Cluster, func(name string) bool { return emptied[name] != "" })
	if err != nil {
		return nil, err
	}

	for _, n := range observed {
		isInstalledAndOff := n.Cause == api.CauseConfigured && n.Power == string(bmc.Off)
		if isRunningMember(n) || isInstalledAndOff {
			spared[n.Node] = emptied[n.Node]
		}
	}

	for name := range spared {
		delete(request.Reinstall, request.Cluster+"/"+name)
	}

	return spared, nil
}

// findRepeatedJobs returns the open installations of which a request asks for all that is left. Any other request is a new order.
func (oj *openJobs) findRepeatedJobs(g source.Generation, request install.Request) (repeated []record.OpenJob, err error) {
	if len(request.Reinstall) == 0 {
		return nil, nil
	}

	c, err := oj.readRecord(request.Cluster)
	if err != nil {
		return nil, err
	}

	isKept := func(name string) bool { return !request.Reinstall[request.Cluster+"/"+name] }
	isLeftOut := func(name string) bool {
		return !slices.ContainsFunc(request.Selected, func(n inventory.Node) bool { return n.Name == name })
	}

	for _, entry := range c.Open {
		if entry.Kind != record.KindInstall {
			continue
		}

		plain, wiped, err := oj.listNodesLeft(g, request.Cluster, entry)
		if err != nil {
			return nil, err
		}

		repeatsIt := len(plain) > 0 && !slices.ContainsFunc(plain, isLeftOut)
		if len(wiped) > 0 {
			repeatsIt = !slices.ContainsFunc(wiped, isKept)
		}

		if repeatsIt {
			repeated = append(repeated, entry)
		}
	}

	return repeated, nil
}

// findOrders returns what the open installations have seen of the machines that a request names, and that they have yet to wipe.
func (oj *openJobs) findOrders(g source.Generation, request install.Request) (map[string]*install.Order, error) {
	orders := map[string]*install.Order{}
	if len(request.Reinstall) == 0 {
		return orders, nil
	}

	c, err := oj.readRecord(request.Cluster)
	if err != nil {
		return nil, err
	}

	for _, entry := range c.Open {
		left, _ := inventory.ParseHostlist(entry.Nodes) // it was made by FoldNames

		for _, target := range entry.Targets {
			name, isListed := findTarget(g, request.Cluster, target)

			isDue := entry.Kind == record.KindInstall && slices.Contains(left, target.Node) && !target.Emptied && !target.Reinstalled
			if !isDue || !isListed {
				continue
			}

			var machine store.Machine
			if err := json.Unmarshal(target.Machine, &machine); err != nil {
				return nil, err
			}

			order := install.Order{Job: entry.Run, Machine: machine.Facts, Installation: target.Installation, Unseen: target.Unseen}

			// A retry has the name of the order, which may since have passed to another machine.
			id, orderedID := request.Cluster+"/"+name, request.Cluster+"/"+machine.Node
			if !request.Reinstall[id] && orders[orderedID] == nil {
				id, order.Renamed = orderedID, true
			}
			if !request.Reinstall[id] {
				continue
			}

			if orders[id], err = oj.keepOrder(request.Cluster, name, order); err != nil {
				return nil, err
			}
		}
	}

	return orders, nil
}

// keepOrder returns nil for a machine that the job itself has installed wrongly, because only another wipe corrects that.
func (oj *openJobs) keepOrder(cluster, name string, order install.Order) (*install.Order, error) {
	last, _, err := oj.opts.Store.Node(cluster, name)
	if err != nil || api.Cause(last.Cause) == api.CauseInstalledDiffers {
		return nil, err
	}

	return &order, nil
}

// explainSpared says why a plan does not wipe a node that --reinstall names.
func explainSpared(plan install.Plan, spared map[string]string) {
	for i, n := range plan.Nodes {
		if job := spared[n.Node]; job != "" {
			plan.Nodes[i].Reason += "; it is not wiped again, because it has been reinstalled since the open job " + job + " named it"
		}
	}
}
