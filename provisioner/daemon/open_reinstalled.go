package daemon

import (
	"encoding/json"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// This file finds out whether the machine of a reinstallation has an installation that is newer than the order (I29). It compares
// the machine with the copy that the order has stored, so it matters neither which job has worked on it, nor what a clock says.

// targetProgress is what has become of a target since its order.
type targetProgress struct {
	// name is its present name.
	name                 string
	emptied, reinstalled bool
	// bootsOldDisk is record.Target.BootsOldDisk.
	bootsOldDisk bool
	// finishedByOtherJob means that the order owes it nothing more, not even a hook.
	finishedByOtherJob bool
}

// targetFacts are what the state has about a target.
type targetFacts struct {
	name string
	// ordered is the machine at the time of the order.
	ordered, machine store.Machine
	record           store.Node
	// replaced means that the ordered machine has left the inventory. The other fields describe the one that has its name.
	replaced bool
	// wasEmptied means that the ordered machine had lost its installation before it was replaced.
	wasEmptied bool
}

func (oj *openJobs) readTargets(cluster string, entries []record.OpenJob) (map[jobTarget]targetProgress, error) {
	reinstalls := slices.DeleteFunc(entries, func(j record.OpenJob) bool { return j.Kind != record.KindInstall || len(j.Targets) == 0 })
	if len(reinstalls) == 0 {
		return map[jobTarget]targetProgress{}, nil
	}

	known, err := machines.Load(oj.opts.Store)
	if err != nil {
		return nil, err
	}

	g := oj.inventory.newestGeneration()
	all := map[jobTarget]targetProgress{}
	for _, entry := range reinstalls {
		var request api.RunRequest
		if err := json.Unmarshal(entry.Request, &request); err != nil {
			return nil, err
		}

		isInterrupted, err := oj.hasUnfinishedRun(cluster, entry)
		if err != nil {
			return nil, err
		}

		for _, target := range entry.Targets {
			facts, err := oj.readTargetFacts(g, known, cluster, target)
			if err != nil {
				return nil, err
			}

			progress := facts.judge(target, api.Goal(request.Until))
			isDone := progress.reinstalled && !lifecycle.State(facts.record.State).GivenUp()
			progress.finishedByOtherJob = isDone && !isInterrupted && facts.record.Run != entry.Run
			all[keyOfTarget(entry, target)] = progress
		}
	}

	return all, nil
}

// hasUnfinishedRun reports whether an installation must stay open so that somebody can continue or end its run.
func (oj *openJobs) hasUnfinishedRun(cluster string, entry record.OpenJob) (bool, error) {
	run, isUnfinished, err := oj.opts.Store.UnfinishedRun(cluster, entry.Site)

	return isUnfinished && run.ID == entry.Run, err
}

func (oj *openJobs) readTargetFacts(g source.Generation, known *machines.Known, cluster string, target record.Target) (f targetFacts, err error) {
	f.name = target.Node
	if err := json.Unmarshal(target.Machine, &f.ordered); err != nil {
		return f, err
	}

	name, isListed := findTarget(g, cluster, target)
	if isListed {
		f.name = name
	}

	nodes := nodesIn(g, cluster)
	i := slices.IndexFunc(nodes, func(n inventory.Node) bool { return n.Name == f.name })

	if g.Tree != nil && i < 0 {
		return f, nil
	}

	if g.Tree == nil || !isListed {
		ordered := known.Find(inventory.Node{Cluster: cluster, Name: f.name}, f.ordered.Facts)
		if f, err = f.withMachine(oj.opts.Store, ordered); err != nil || g.Tree == nil {
			return f, err
		}

		f.wasEmptied = f.machine.ID == f.ordered.ID && f.showsInstallationGone()
		f.replaced = true
	}

	return f.withMachine(oj.opts.Store, known.Find(nodes[i], identity.Facts{}))
}

func (f targetFacts) withMachine(state *store.Store, found machines.Found) (_ targetFacts, err error) {
	f.machine = found.Machine
	f.record, err = found.Record(state)

	return f, err
}

// judge keeps what was seen earlier, because each job replaces the record of its nodes. until is the goal that the order has named.
func (f targetFacts) judge(target record.Target, until api.Goal) targetProgress {
	progress := targetProgress{name: f.name}

	// Such a node looks like a running member, but only another wipe corrects it.
	isWrong := api.Cause(f.record.Cause) == api.CauseInstalledDiffers
	progress.emptied = !isWrong && (target.Emptied || f.wasEmptied || f.showsInstallationGone())

	isUp := isBroughtBack(f.record, until)
	progress.reinstalled = isUp && progress.emptied
	progress.bootsOldDisk = isUp && !progress.emptied && f.replaced

	return progress
}

// showsInstallationGone reports whether the machine has lost the installation that it had at the order.
func (f targetFacts) showsInstallationGone() bool {
	if f.replaced { // a new mainboard still boots the old disk
		wasInstalling := f.record.Reinstall || f.record.Attempts > 0

		return f.record.SeenInMaintenance || wasInstalling && hasBootedInstallation(f.record)
	}

	// ConfiguredBy lasts as long as an installation does. One that the state did not know may only have been found since.
	wasKnown := f.machine.ID == f.ordered.ID && f.ordered.ConfiguredBy != ""
	if wasKnown && f.machine.ConfiguredBy != f.ordered.ConfiguredBy {
		return true
	}

	if f.machine.Seen.Equal(f.ordered.Seen) { // the record is from before the order
		return false
	}

	// A node that fetches its config is never seen in maintenance mode. An upgrade may also boot a known one from the network.
	wasInstalling := f.record.Reinstall || !wasKnown && f.record.Attempts > 0

	return f.record.SeenInMaintenance || wasInstalling && hasBootedInstallation(f.record)
}

func hasBootedInstallation(n store.Node) bool {
	if !lifecycle.State(n.State).GivenUp() {
		return install.Ended(n, api.Goal(n.Goal))
	}

	afterBoot := []api.Cause{api.CauseBootstrap, api.CauseNotReady, api.CauseWorkloads}

	return slices.Contains(afterBoot, api.Cause(n.Cause))
}

// isBroughtBack reports whether a job has taken a node as far as an order wanted it. It may have data again from then on.
func isBroughtBack(n store.Node, until api.Goal) bool {
	if lifecycle.State(n.State).GivenUp() {
		return api.Cause(n.Cause) == api.CauseWorkloads
	}

	stopsEarlier := api.Goal(n.Until) == api.UntilMaintenance && until != api.UntilMaintenance
	if stopsEarlier && !n.Reinstall {
		return false
	}

	return install.Ended(n, api.Goal(n.Goal))
}
