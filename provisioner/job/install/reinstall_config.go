package install

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

// judgeConfig compares the config that a node is to be installed with, its past and its NICs. It refuses one that has lost
// patches (I20), and names the keys that a reinstallation changes.
func (pl *planner) judgeConfig(ctx context.Context, p PlanNode, m *observation.Machine) PlanNode {
	if p.Action != api.ActionInstall && p.Action != api.ActionConfigure || p.config.Data() == nil {
		return p
	}
	var found compare.Node
	_, was := path.Split(p.Was)
	err := p.config.Lacks(p.node, machineconfig.Config{}, was)
	if err == nil && p.Reinstall && m.System == observation.Configured {
		found, err = compare.OfNode(ctx, pl.env.adminOf(p.node), m.Host, p.node, p.config)
	}
	keys := make([]string, 0, len(found.Keys))
	for _, k := range found.Keys {
		if k.Path != compare.Unstored.Path {
			keys = append(keys, k.String())
		}
	}
	switch problem, is := errors.AsType[*machineconfig.Problem](err); {
	case is && (problem.Finding.Rule == inventory.RuleConfigUnread || problem.Finding.Rule == inventory.RuleConfigMissing):
		f := failed(api.CauseMachineConfig, "%s", problem.Finding.Message)
		f.Hint, p.Destroys, p.MayBeInUse = problem.Finding.Hint, nil, false
		return p.refuse(f)
	case err != nil:
		p.Warnings = append(p.Warnings, fmt.Sprintf("its new machine config cannot be compared with the running one: %v", err))
	case len(keys) > 0:
		p.Warnings = append(p.Warnings, "its new machine config differs from the running one: "+strings.Join(keys, ", "))
	}
	return pl.judgeNICs(ctx, p, m)
}
