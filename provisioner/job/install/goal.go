package install

import (
	"errors"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// goalOf returns the goal of a node and its machine config, if the goal needs one. The goal of the
// request may be empty. If something is missing for the goal, goalOf returns a failure, before any
// machine is touched.
func (pl *planner) goalOf(n inventory.Node, goal api.Goal) (api.Goal, machineconfig.Config, *Failure) {
	if goal == api.UntilMaintenance {
		return goal, machineconfig.Config{}, nil
	}
	config, has, err := pl.env.configOf(n)
	switch {
	case err != nil:
		return "", config, failed(api.CauseMachineConfig, "%w", err)
	case goal == "" && !has:
		return api.UntilMaintenance, config, nil
	case goal == "":
		goal = api.UntilReady
	case !has:
		return "", config, &Failure{
			Cause: api.CauseMachineConfig, Err: errors.New("--until " + string(goal) + " needs a machine config, and the node has none"),
			Hint: "give the node a machineConfig in the inventory, or run with --until maintenance",
		}
	}
	if overlap := config.Overlap(n); overlap != "" {
		return "", config, &Failure{Cause: api.CauseMachineConfig, Err: errors.New("its machine config has " + overlap), Hint: machineconfig.OverlapHint}
	}
	if !goal.NeedsAccess() {
		return goal, config, nil
	}
	admin, err := pl.env.access(n)
	switch {
	case err != nil:
		return "", config, failed(api.CauseWrongPKI, "%w", err)
	case admin == nil:
		return "", config, &Failure{
			Cause: api.CauseWrongPKI, Err: errors.New("the goal " + string(goal) + " needs the cluster's talosconfig, and the inventory has none"),
			Hint: "give the cluster a talosconfig in its _defaults.yaml, or run with --until configured",
		}
	}
	return goal, config, nil
}
