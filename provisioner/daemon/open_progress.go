package daemon

import (
	"cmp"
	"slices"

	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/internal/util/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/install"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// jobProgress is what the engines have stored since the list of a cluster was written. A process may be killed between the two writes.
type jobProgress struct {
	rollout upgrade.Run
	// reinstalled has the targets that their installation has brought back, and names the present names of those that were renamed.
	reinstalled map[jobTarget]bool
	names       map[jobTarget]string
	// inherited stands in for the list that the record of an earlier release lacks.
	inherited []record.OpenJob
}

// jobTarget is a target by its stored name.
type jobTarget struct{ run, node string }

func (oj *openJobs) readProgress(cluster string, c record.Cluster) (p jobProgress, err error) {
	if _, err := oj.opts.Store.UpgradeRun(cluster, &p.rollout); err != nil {
		return p, err
	}
	if c.Open == nil {
		if p.inherited, err = oj.readInherited(cluster, c, p.rollout); err != nil {
			return p, err
		}
	}
	p.reinstalled = map[jobTarget]bool{}
	p.names = map[jobTarget]string{}
	for _, entry := range slices.Concat(c.Open, p.inherited) {
		if entry.Kind != record.KindInstall {
			continue
		}
		for _, target := range entry.Targets {
			if err := oj.readTarget(p, cluster, entry.Run, target); err != nil {
				return p, err
			}
		}
	}
	return p, nil
}

// readTarget looks for the record of a machine under both of its names, because it may have been renamed before or after its wipe.
func (oj *openJobs) readTarget(p jobProgress, cluster, run string, target record.Target) error {
	key := jobTarget{run, target.Node}
	names := []string{target.Node}
	if name, isListed := findTarget(oj.inventory.newestGeneration(), cluster, target); isListed && name != target.Node {
		p.names[key] = name
		names = append(names, name)
	}
	for _, name := range names {
		node, _, err := oj.opts.Store.Node(cluster, name)
		if err != nil {
			return err
		}
		if node.Run == run && isReinstalled(node) {
			p.reinstalled[key] = true
		}
	}
	return nil
}

// isReinstalled reports whether a run has wiped a node and brought it back, after which it may have data again.
func isReinstalled(n store.Node) bool {
	if install.State(n.State).GivenUp() {
		return n.Reinstall && install.Cause(n.Cause) == install.CauseWorkloads
	}
	return n.Reinstall && install.Ended(n, install.Goal(n.Goal))
}

// applyTo gives a record a list of its own, without the rollout that has ended.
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
}

// updateTargets gives an installation the present names of its targets, so that a later order is recognized as its continuation (I11).
func (p jobProgress) updateTargets(entry record.OpenJob) record.OpenJob {
	if len(entry.Targets) == 0 {
		return entry
	}
	names, _ := inventory.ParseHostlist(entry.Nodes) // it was stored by FoldNames
	for i, name := range names {
		names[i] = cmp.Or(p.names[jobTarget{entry.Run, name}], name)
	}
	slices.Sort(names)
	entry.Nodes = wording.FoldNames(slices.Compact(names))
	entry.Targets = slices.Clone(entry.Targets)
	for i, target := range entry.Targets {
		key := jobTarget{entry.Run, target.Node}
		entry.Targets[i].Node = cmp.Or(p.names[key], target.Node)
		entry.Targets[i].Reinstalled = target.Reinstalled || p.reinstalled[key]
	}
	return entry
}

// hasEnded is false for an incomplete defragmentation, whose run the engine ends so that it blocks no other rollout.
func (p jobProgress) hasEnded(j record.OpenJob) bool {
	isIncompleteDefrag := p.rollout.Software == upgrade.SoftwareDefrag && p.rollout.Stopped != ""
	return j.IsRollout() && j.Run == p.rollout.ID && !p.rollout.Finished.IsZero() && !isIncompleteDefrag
}
