package record

import (
	"fmt"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
)

// AllStale returns the stale machines of all records. A machine keeps its entry when it moves to another cluster.
func AllStale(clusters []Cluster) (all []StaleMember) {
	for _, c := range clusters {
		all = append(all, c.Stale...)
	}
	return all
}

// AddStale keeps the older entry of a machine, which names the first restore that it missed.
func (c *Cluster) AddStale(members ...StaleMember) {
	for _, m := range members {
		if !slices.ContainsFunc(c.Stale, func(old StaleMember) bool { return old.Machine == m.Machine }) {
			c.Stale = append(c.Stale, m)
		}
	}
}

// DiscardRestore ends a restore that has changed nothing, so the machines that missed it are not stale.
func (c *Cluster) DiscardRestore() {
	if r := c.Restore; r != nil {
		c.Stale = slices.DeleteFunc(c.Stale, func(m StaleMember) bool { return m.Restore == r.Run })
	}
	c.Restore = nil
}

// Text says what is wrong with the machine.
func (m StaleMember) Text() string {
	return fmt.Sprintf("it may have etcd data from before the restore %s, which could cause split brain", m.Restore)
}

// Remedy has the command that wipes the machine, under its current name.
func (StaleMember) Remedy(cluster, node string) string {
	return fmt.Sprintf("keep it powered off until you wipe it with %s", advice.Install.Of(cluster, node).With("--reinstall", node).Inline())
}
