// Package lifecycle has the states of a node during an installation and an upgrade, and takes a node
// from one state to the next. Everything that shows or counts states uses this list.
package lifecycle

import "slices"

// State is how far a node is in an installation or an upgrade. docs/reference/moves.md has a diagram.
type State string

// The states of an installation, in their order. A run has ended for a node when the node has reached
// the state of its goal, Failed or Held.
const (
	Pending     State = "Pending"     // it has not been checked yet
	Identified  State = "Identified"  // its BMC belongs to this node and to no other one (I1)
	Armed       State = "Armed"       // the one-time network boot was set and read back (I4)
	PowerCycled State = "PowerCycled" // it was powered off, then on again
	Booting     State = "Booting"     // its own request reached the boot services (I4)
	Maintenance State = "Maintenance" // the Talos API at its address is in maintenance mode and belongs to this machine (I5)
	Configured  State = "Configured"  // it has its machine config and is installing Talos on its disk
	Installed   State = "Installed"   // it runs from its own disk, with the version and the schematic of the inventory
	Ready       State = "Ready"       // it is Running, and a Ready node of its Kubernetes cluster
)

// The states of an upgrade, in their order. An upgrade also begins with Pending.
const (
	Gated      State = "Gated"      // the cluster is healthy, and it is this node's turn
	Cordoned   State = "Cordoned"   // it gets no new pods; someone else may have cordoned it before
	Drained    State = "Drained"    // its pods have moved to other nodes
	Upgrading  State = "Upgrading"  // the new boot assets are written, and it has not rebooted yet
	Rebooting  State = "Rebooting"  // its reboot was requested, or may have been
	Verifying  State = "Verifying"  // it has rebooted
	Uncordoned State = "Uncordoned" // it runs the new software and is schedulable again
	Upgraded   State = "Upgraded"   // the cluster is healthy after the upgrade of the node
)

// The states of a node that does not reach its goal.
const (
	Failed State = "Failed" // provision gave up; the record says why and what to do
	Held   State = "Held"   // it is not touched, because that would not be safe
)

// Standing is what a state means for a person who looks at many nodes.
type Standing int

// The standings.
const (
	Busy Standing = iota // the work on the node has not ended
	Up                   // Talos waits in maintenance mode
	Done                 // the node runs as it should
	Lost                 // a person must look at the node
)

type stateInfo struct {
	State
	install, upgrade bool // whether an installation and an upgrade have the state
	standing         Standing
}

// states has all states in their order. A new state needs a line here, and a handler.
var states = []stateInfo{
	{Pending, true, true, Busy},
	{Identified, true, false, Busy},
	{Armed, true, false, Busy},
	{PowerCycled, true, false, Busy},
	{Booting, true, false, Busy},
	{Maintenance, true, false, Up},
	{Configured, true, false, Busy},
	{Installed, true, false, Done},
	{Ready, true, false, Done},
	{Gated, false, true, Busy},
	{Cordoned, false, true, Busy},
	{Drained, false, true, Busy},
	{Upgrading, false, true, Busy},
	{Rebooting, false, true, Busy},
	{Verifying, false, true, Busy},
	{Uncordoned, false, true, Busy},
	{Upgraded, false, true, Done},
	{Failed, true, true, Lost},
	{Held, true, true, Lost},
}

// All returns the states in their order, with Failed and Held at the end.
func All() []State {
	all := make([]State, 0, len(states))
	for _, s := range states {
		all = append(all, s.State)
	}
	return all
}

// Installation returns the states of an installation in their order, without Failed and Held.
func Installation() []State {
	return slices.DeleteFunc(All(), func(s State) bool { return !states[s.position()].install || s.GivenUp() })
}

// Upgrade returns the states of an upgrade in their order, without Failed and Held.
func Upgrade() []State {
	return slices.DeleteFunc(All(), func(s State) bool { return !states[s.position()].upgrade || s.GivenUp() })
}

// position returns the index in the list, or -1 if there is no such state.
func (s State) position() int {
	return slices.IndexFunc(states, func(known stateInfo) bool { return known.State == s })
}

// Queues reports whether a node in this state may wait for other nodes. Then the time in the state says
// nothing about the machine.
func (s State) Queues() bool {
	return s.Between(Pending, PowerCycled) || s == Gated
}

// Rank returns the position of the state, from 1. It is 0 for Failed, Held and an unknown state.
func (s State) Rank() int {
	if s.GivenUp() {
		return 0
	}
	return s.position() + 1
}

// Between reports whether a node has reached the state from, and not yet the state to. A rule that is
// written like this also holds for a state that is added between them.
func (s State) Between(from, to State) bool { return s.Rank() >= from.Rank() && s.Rank() < to.Rank() }

// Standing returns what the state means for a person. An unknown state is Busy.
func (s State) Standing() Standing {
	if i := s.position(); i >= 0 {
		return states[i].standing
	}
	return Busy
}

// GivenUp reports whether a run has ended for the node before it reached its goal.
func (s State) GivenUp() bool { return s == Failed || s == Held }

// InFlight reports whether the run has power cycled the node, or may have done so, and has not confirmed
// it yet. Only then does the node get an installer (I3).
func (s State) InFlight() bool { return s.Between(PowerCycled, Maintenance) }
