package install

import (
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/safety/power"
)

// minCycleSlots keeps the default power window full while a power cycle takes up to 160 seconds.
const minCycleSlots = 128

// powerGate limits how many machines of all runs are switched at a time (I10).
type powerGate struct {
	env *environment

	// powerCycles limits how many nodes begin a power cycle in one window of time. powerOns limits how many of them are
	// then powered on.
	powerCycles, powerOns *power.Window
	// cycleSlots limits how many nodes wait for powerCycles or are in their power cycle.
	cycleSlots *semaphore.Weighted

	// counting guards earlierCounted, which means that countEarlier has counted the power-ons of earlier processes.
	counting       sync.Mutex
	earlierCounted bool
}

func newPowerGate(env *environment) *powerGate {
	limits := env.power()

	return &powerGate{
		env:         env,
		powerCycles: power.NewWindow(limits),
		powerOns:    power.NewWindow(limits.Steady()),
		cycleSlots:  semaphore.NewWeighted(int64(max(minCycleSlots, 4*limits.Parallel))),
	}
}

// powerGroups returns the groups that share a circuit breaker with the node: its chassis and its
// rack.
func (n *node) powerGroups() []power.Group {
	return n.env.groupsOf(n.Labels, n.snapshot().Facts)
}

// groupsOf returns the groups of a machine with these labels and facts.
func (env *environment) groupsOf(labels map[string]string, facts identity.Facts) []power.Group {
	limits := env.power()
	var groups []power.Group
	// The boards of a chassis report the same system serial. If a machine is alone in its chassis,
	// the group has one member.
	if serial := identity.NormalizeSerial(facts.Serial); limits.PerChassis > 0 && serial != "" {
		groups = append(groups, power.Group{Name: "chassis " + serial, Limit: limits.PerChassis})
	}
	if rack := labels[limits.RackLabel]; limits.PerRack > 0 && rack != "" {
		groups = append(groups, power.Group{Name: "rack " + rack, Limit: limits.PerRack})
	}
	return groups
}

// countEarlier counts the recent power-ons of earlier processes, once. Otherwise a restart could
// let a second burst follow the first (I10).
func (pg *powerGate) countEarlier() error {
	pg.counting.Lock() // a run that begins at the same time must wait for the count
	defer pg.counting.Unlock()
	if pg.earlierCounted || pg.env.power().Window <= 0 {
		pg.earlierCounted = true
		return nil
	}
	nodes := pg.env.current().Nodes
	labels := make(map[string]map[string]string, len(nodes))
	for _, n := range nodes {
		labels[n.BMC.Key()] = n.Labels // by BMC, because the name of a machine can have changed
	}
	machines, err := pg.env.opts.Store.Machines()
	if err != nil {
		return err
	}
	pg.earlierCounted = true
	for _, m := range machines {
		if !m.LastPowerOn.IsZero() {
			groups := pg.env.groupsOf(labels[m.BMC], m.Facts)
			pg.powerCycles.Note(m.LastPowerOn, groups...)
			pg.powerOns.Note(m.LastPowerOn, groups...)
		}
	}
	return nil
}
