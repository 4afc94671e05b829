package fleet

import (
	"slices"

	"github.com/talos-provision/provision/e2e/talosnode"
)

// System is what a machine that is on runs.
type System string

// The systems. A machine that is off, in its firmware or in maintenance mode runs NoSystem.
const (
	NoSystem        System = ""
	ConfiguredTalos System = "a configured Talos"
	OtherSystem     System = "another system"
)

// Harm is one time that a machine was wiped, or that its BMC cut its power.
type Harm struct {
	// Wipe is how it was wiped, and Lost are the partitions that this has destroyed, if any. Wipe is
	// empty for a power cut.
	Wipe talosnode.Wipe
	Lost []talosnode.Partition
	// Ran is what a power cut has ended.
	Ran System
}

// Harms returns what was done to the machine, oldest first.
func (m *Machine) Harms() []Harm {
	m.ledger.mu.Lock()
	defer m.ledger.mu.Unlock()
	return slices.Clone(m.ledger.harms)
}

// Runs returns what the machine runs, whether the controller can reach it or not.
func (m *Machine) Runs() System {
	var t Truth
	m.ledger.put(&t)
	switch {
	case t.Up == "configured":
		return ConfiguredTalos
	case m.Powered() && m.runsOther.Load():
		return OtherSystem
	}
	return NoSystem
}

func (l *ledger) wiped(how talosnode.Wipe, lost []talosnode.Partition) {
	l.harmed(Harm{Wipe: how, Lost: lost})
}

func (l *ledger) harmed(h Harm) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.harms = append(l.harms, h)
}
