package install

import (
	"context"
	"slices"
	"sync"

	health "github.com/talos-provision/provision/internal/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// withSecrets holds a node that none of some control planes would admit. That happens while the inventory is ahead of them in a
// rotation, or behind them after one.
func (p PlanNode) withSecrets(controlPlanes []machineconfig.Config) PlanNode {
	admits := func(running machineconfig.Config) bool { return p.config.JoinObstacle(running) == "" }
	if !p.getsConfig() || len(controlPlanes) == 0 || slices.ContainsFunc(controlPlanes, admits) {
		return p
	}
	f := held(CauseMachineConfig, "it could not join, because its machine config has a different %s than the control planes run", p.config.JoinObstacle(controlPlanes[0]))
	hint := "if a rotation is unfinished, `provision cluster rotate NAME` continues it, and --revert takes it back; otherwise fix its secretsBundle or its patches"
	if controlPlanes[0].RotatedSince(p.config) {
		hint = health.RotatedSecretsHint
	}
	f.Hint, p.Destroys, p.MayBeInUse = health.FillHint(hint, p.node.Cluster, ""), nil, false
	return p.refuse(f)
}

// readControlPlaneConfigs leaves out those that cannot be read, as readVersions does.
func (c *Controller) readControlPlaneConfigs(ctx context.Context, controlPlanes []nodeAt) []machineconfig.Config {
	ctx, cancel := context.WithTimeout(ctx, versionsTimeout)
	defer cancel()
	configs := make([]machineconfig.Config, len(controlPlanes))
	var asking sync.WaitGroup
	for i, cp := range controlPlanes {
		admin := c.adminOf(cp.node)
		asking.Go(func() {
			if active, _, err := admin.Configs(ctx, cp.host); err == nil {
				configs[i], _ = machineconfig.Parse(active)
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(configs, func(config machineconfig.Config) bool { return config.Data() == nil || !config.ControlPlane() })
}
