package install

import (
	"cmp"
	"time"

	"github.com/talos-provision/provision/provisioner/safety/power"
)

// Budgets limit what a run does to one node (I7). A value of 0 means the default.
type Budgets struct {
	// Attempts is how often a run power cycles a node. The default is 3.
	Attempts int
	// MinRebootInterval is the minimum time between two power cycles of a node by this program, in
	// all runs. The default is 5 minutes.
	MinRebootInterval time.Duration
	// BootTimeout is how long each stage of a boot may take, unless the inventory sets it for the
	// node. The default is 15 minutes.
	BootTimeout time.Duration
	// InstallTimeout is how long a node may take from its machine config until it answers from its
	// disk. The default is 30 minutes.
	InstallTimeout time.Duration
	// ReadyTimeout is how long an installed node may take to become Ready. The default is 15
	// minutes.
	ReadyTimeout time.Duration
}

func (b Budgets) withDefaults() Budgets {
	b.Attempts = cmp.Or(b.Attempts, 3)
	b.MinRebootInterval = cmp.Or(b.MinRebootInterval, 5*time.Minute)
	b.BootTimeout = cmp.Or(b.BootTimeout, 15*time.Minute)
	b.InstallTimeout = cmp.Or(b.InstallTimeout, 30*time.Minute)
	b.ReadyTimeout = cmp.Or(b.ReadyTimeout, 15*time.Minute)
	return b
}

// SetLimits replaces the limits. A deadline that is already running keeps its old limit until the
// next step of its node.
func (c *Controller) SetLimits(power power.Limits, budgets Budgets) {
	c.env.setLimits(power, budgets)
	c.gate.powerCycles.SetLimits(power)
	c.gate.powerOns.SetLimits(power.Steady())
}

func (env *environment) setLimits(power power.Limits, budgets Budgets) {
	env.mu.Lock()
	defer env.mu.Unlock()

	env.opts.Power = power
	env.opts.Budgets = budgets.withDefaults()
}

func (env *environment) budgets() Budgets {
	env.mu.Lock()
	defer env.mu.Unlock()
	return env.opts.Budgets
}

func (env *environment) power() power.Limits {
	env.mu.Lock()
	defer env.mu.Unlock()
	return env.opts.Power
}
