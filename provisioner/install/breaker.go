package install

import (
	"github.com/talos-provision/provision/inventory/identity"
)

// powerGroups returns the groups that share a circuit breaker with the node: its chassis and its
// rack.
func (n *node) powerGroups() []PowerGroup {
	return n.c.groupsOf(n.Labels, n.snapshot().Facts)
}

// groupsOf returns the groups of a machine with these labels and facts.
func (c *Controller) groupsOf(labels map[string]string, facts identity.Facts) []PowerGroup {
	power := c.power()
	var groups []PowerGroup
	// The boards of a chassis report the same system serial. If a machine is alone in its chassis,
	// the group has one member.
	if serial := identity.NormalizeSerial(facts.Serial); power.PerChassis > 0 && serial != "" {
		groups = append(groups, PowerGroup{"chassis " + serial, power.PerChassis})
	}
	if rack := labels[power.RackLabel]; power.PerRack > 0 && rack != "" {
		groups = append(groups, PowerGroup{"rack " + rack, power.PerRack})
	}
	return groups
}

// countEarlier counts the recent power-ons of earlier processes, once. Otherwise a restart could
// let a second burst follow the first (I10).
func (c *Controller) countEarlier() error {
	c.counting.Lock() // a run that begins at the same time must wait for the count
	defer c.counting.Unlock()
	if c.earlierCounted || c.power().Window <= 0 {
		c.earlierCounted = true
		return nil
	}
	c.mu.Lock()
	labels := make(map[string]map[string]string, len(c.inventory.Nodes))
	for _, n := range c.inventory.Nodes {
		labels[n.BMC.Key()] = n.Labels // by BMC, because the name of a machine can have changed
	}
	c.mu.Unlock()
	machines, err := c.opts.Store.Machines()
	if err != nil {
		return err
	}
	c.earlierCounted = true
	for _, m := range machines {
		if !m.LastPowerOn.IsZero() {
			groups := c.groupsOf(labels[m.BMC], m.Facts)
			c.powerCycles.Note(m.LastPowerOn, groups...)
			c.powerOns.Note(m.LastPowerOn, groups...)
		}
	}
	return nil
}
