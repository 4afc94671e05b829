package health

import (
	"context"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
)

// RunningConfig is the active machine config of a member, unless Err is set. It is SECRET.
type RunningConfig struct {
	derive.RunningNode
	// ControlPlane is also set for one that was not read.
	ControlPlane bool
	Err          error
}

// RunningConfigs reads the configs of the control planes. Of the other members, it only returns those that it cannot log in to.
func (r *Cluster) RunningConfigs(ctx context.Context) ([]RunningConfig, error) {
	ctx, end := memo.Share(ctx)
	defer end()
	if err := r.observe(ctx); err != nil {
		return nil, err
	}
	var all []RunningConfig
	for _, n := range r.nodes {
		c := RunningConfig{ControlPlane: n.runsAs() == roleControlPlane}
		reader, err := r.configReader(n)
		if c.Node, c.Err = n.Node, err; err == nil && c.ControlPlane {
			var active []byte
			if active, _, c.Err = reader.Configs(ctx, n.address()); c.Err == nil {
				c.Config, c.Err = machineconfig.Parse(active)
			}
		}
		if c.ControlPlane || c.Err != nil {
			all = append(all, c)
		}
	}
	return all, ctx.Err()
}
