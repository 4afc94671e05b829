package daemon

import (
	"cmp"
	"slices"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// jobProgress is what the engines have stored since the list of a cluster was written. A process may be killed between the two writes.
type jobProgress struct {
	rollout rollout.Run
	targets map[jobTarget]targetProgress
	// inherited stands in for the list that the record of an earlier release lacks.
	inherited []record.OpenJob
}

// jobTarget is a target as it is stored. Orders that share a run may have the same name for different installations.
type jobTarget struct{ run, node, machine string }

func keyOfTarget(entry record.OpenJob, target record.Target) jobTarget {
	return jobTarget{entry.Run, target.Node, string(target.Machine)}
}

func (oj *openJobs) readProgress(cluster string, c record.Cluster) (p jobProgress, err error) {
	if _, err := oj.opts.Store.UpgradeRun(cluster, &p.rollout); err != nil {
		return p, err
	}
	if c.Open == nil {
		if p.inherited, err = oj.readInherited(cluster, c, p.rollout); err != nil {
			return p, err
		}
	}
	p.targets, err = oj.readTargets(cluster, slices.Concat(c.Open, p.inherited))
	return p, err
}

// applyTo gives a record a list of its own, without the jobs that have ended.
func (p jobProgress) applyTo(c *record.Cluster) {
	entries := c.Open
	if entries == nil {
		entries = p.inherited
	}
	c.Open = make([]record.OpenJob, 0, len(entries))
	for _, entry := range entries {
		if entry.Kind == record.KindInstall {
			entry = p.updateTargets(entry)
		}
		c.Open = append(c.Open, entry)
	}
	c.CloseJobs(p.hasEnded)
	c.CloseJobs(hasNoNodeLeft)
}

// updateTargets gives an installation the present names of its targets, so that a later order is recognized as its continuation (I11).
func (p jobProgress) updateTargets(entry record.OpenJob) record.OpenJob {
	if len(entry.Targets) == 0 {
		return entry
	}

	byName := map[string]targetProgress{}
	entry.Targets = slices.Clone(entry.Targets)
	for i, target := range entry.Targets {
		progress, isKnown := p.targets[keyOfTarget(entry, target)]
		if !isKnown { // it was ordered after the progress was read
			continue
		}

		byName[target.Node] = progress
		entry.Targets[i].Node = progress.name
		entry.Targets[i].Emptied = progress.emptied
		entry.Targets[i].Reinstalled = target.Reinstalled || progress.reinstalled
		entry.Targets[i].BootsOldDisk = progress.bootsOldDisk
	}

	left := withoutNodes(entry.Nodes, func(name string) bool { return byName[name].finishedByOtherJob })
	names, _ := inventory.ParseHostlist(left) // it was made by FoldNames
	for i, name := range names {
		names[i] = cmp.Or(byName[name].name, name)
	}

	slices.Sort(names)
	entry.Nodes = wording.FoldNames(slices.Compact(names))

	return entry
}

// hasEnded is false for an incomplete defragmentation, whose run the engine ends so that it blocks no other rollout.
func (p jobProgress) hasEnded(j record.OpenJob) bool {
	isIncompleteDefrag := p.rollout.Software == rollout.SoftwareDefrag && p.rollout.Stopped != ""
	return j.IsRollout() && j.Run == p.rollout.ID && !p.rollout.Finished.IsZero() && !isIncompleteDefrag
}
