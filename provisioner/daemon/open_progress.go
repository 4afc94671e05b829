package daemon

import (
	"slices"

	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/provisioner/install"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// jobProgress is what the engines have stored since the list of a cluster was written. A process may be killed between the two writes.
type jobProgress struct {
	rollout upgrade.Run
	// reinstalled has the run that has reinstalled each target, by the name of its node.
	reinstalled map[string]string
	// inherited stands in for the list that the record of an earlier release lacks.
	inherited []record.OpenJob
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
	p.reinstalled = map[string]string{}
	for _, entry := range slices.Concat(c.Open, p.inherited) {
		for _, target := range entry.Targets {
			node, _, err := oj.opts.Store.Node(cluster, target.Node)
			if err != nil {
				return p, err
			}
			if isReinstalled(node) {
				p.reinstalled[target.Node] = node.Run
			}
		}
	}
	return p, nil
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
		entry.Targets = slices.Clone(entry.Targets)
		for i, target := range entry.Targets {
			if entry.Kind == record.KindInstall && p.reinstalled[target.Node] == entry.Run {
				entry.Targets[i].Reinstalled = true
			}
		}
		c.Open = append(c.Open, entry)
	}
	c.CloseJobs(func(j record.OpenJob) bool {
		return j.IsRollout() && j.Run == p.rollout.ID && !p.rollout.Finished.IsZero()
	})
}
