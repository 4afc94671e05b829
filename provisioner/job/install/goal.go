package install

import (
	"errors"
	"fmt"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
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
	state State
}{
	{UntilMaintenance, Maintenance},
	{UntilConfigured, Configured},
	{UntilInstalled, Installed},
	{UntilReady, Ready},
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
func (g Goal) State() State {
	for _, s := range goalStates {
		if s.goal == g {
			return s.state
		}
	}
	return Maintenance
}

// reached reports whether a node in this state has reached the goal.
func (g Goal) reached(s State) bool {
	return s.Rank() >= g.State().Rank()
}

// Installs reports whether a node with this goal gets a machine config, and therefore an
// installation on its disk.
func (g Goal) Installs() bool { return g != "" && g != UntilMaintenance }

// needsAccess reports whether the cluster's talosconfig is needed to see that the goal is reached.
func (g Goal) needsAccess() bool { return g == UntilInstalled || g == UntilReady }

// goalOf returns the goal of a node and its machine config, if the goal needs one. The goal of the
// request may be empty. If something is missing for the goal, goalOf returns a failure, before any
// machine is touched.
func (pl *planner) goalOf(n inventory.Node, goal Goal) (Goal, machineconfig.Config, *Failure) {
	if goal == UntilMaintenance {
		return goal, machineconfig.Config{}, nil
	}
	config, has, err := pl.env.configOf(n)
	switch {
	case err != nil:
		return "", config, failed(CauseMachineConfig, "%w", err)
	case goal == "" && !has:
		return UntilMaintenance, config, nil
	case goal == "":
		goal = UntilReady
	case !has:
		return "", config, &Failure{
			Cause: CauseMachineConfig, Err: errors.New("--until " + string(goal) + " needs a machine config, and the node has none"),
			Hint: "give the node a machineConfig in the inventory, or run with --until maintenance",
		}
	}
	if overlap := config.Overlap(n); overlap != "" {
		return "", config, &Failure{Cause: CauseMachineConfig, Err: errors.New("its machine config has " + overlap), Hint: machineconfig.OverlapHint}
	}
	if !goal.needsAccess() {
		return goal, config, nil
	}
	admin, err := pl.env.access(n)
	switch {
	case err != nil:
		return "", config, failed(CauseWrongPKI, "%w", err)
	case admin == nil:
		return "", config, &Failure{
			Cause: CauseWrongPKI, Err: errors.New("the goal " + string(goal) + " needs the cluster's talosconfig, and the inventory has none"),
			Hint: "give the cluster a talosconfig in its _defaults.yaml, or run with --until configured",
		}
	}
	return goal, config, nil
}
