package api

import (
	"fmt"
	"strings"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// Goal is how far a run takes a node. It is the value of --until.
type Goal string

// The goals, in the order of a node's life.
const (
	UntilMaintenance Goal = "maintenance" // Talos is up in maintenance, on this machine
	UntilConfigured  Goal = "configured"  // the node took its machine config
	UntilInstalled   Goal = "installed"   // the node boots its own disk, and runs what the inventory says
	UntilReady       Goal = "ready"       // the node is Ready in its Kubernetes cluster
)

// goalStates has the state in which a node has reached each goal.
var goalStates = []struct {
	goal  Goal
	state lifecycle.State
}{
	{UntilMaintenance, lifecycle.Maintenance},
	{UntilConfigured, lifecycle.Configured},
	{UntilInstalled, lifecycle.Installed},
	{UntilReady, lifecycle.Ready},
}

// ParseGoal reads the value of --until. An empty text stays empty, so that each node gets its usual
// goal.
func ParseGoal(text string) (Goal, error) {
	if text == "" {
		return "", nil
	}
	names := make([]string, 0, len(goalStates))
	for _, g := range goalStates {
		if string(g.goal) == text {
			return g.goal, nil
		}
		names = append(names, string(g.goal))
	}
	return "", fmt.Errorf("%q is not a valid goal: use %s", text, strings.Join(names, ", "))
}

// State returns the state in which a node has reached the goal.
func (g Goal) State() lifecycle.State {
	for _, s := range goalStates {
		if s.goal == g {
			return s.state
		}
	}
	return lifecycle.Maintenance
}

// Reached reports whether a node in this state has reached the goal.
func (g Goal) Reached(s lifecycle.State) bool {
	return s.Rank() >= g.State().Rank()
}

// Installs reports whether a node with this goal gets a machine config, and therefore an
// installation on its disk.
func (g Goal) Installs() bool { return g != "" && g != UntilMaintenance }

// NeedsAccess reports whether the cluster's talosconfig is needed to see that the goal is reached.
func (g Goal) NeedsAccess() bool { return g == UntilInstalled || g == UntilReady }
