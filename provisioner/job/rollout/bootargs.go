package rollout

import (
	"slices"

	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/machines"
)

// checkFatalArgs checks that the node can boot what the installer writes, and keeps its data then.
func checkFatalArgs(_ planner, m Machine, n *PlanNode) []finding.Finding {
	if len(n.Stops) == 0 {
		return nil
	}

	args := m.Details.ExtraKernelArgs
	if content := m.SchematicContent; content != nil {
		args = slices.Concat(args, content.Customization.ExtraKernelArgs)
	}
	if fatal := commandline.DescribeFatal(args); fatal != "" {
		return []finding.Finding{finding.Find(finding.CodeKernelArgsFatal, m.Name, "it would boot with %s", fatal)}
	}

	return nil
}

// noteNetworkBoot explains why a node gets an installer although it may run the target.
func noteNetworkBoot(_ planner, m Machine, _ *PlanNode) []finding.Finding {
	if !machines.RunsFromNetwork(m.Running) {
		return nil
	}

	return []finding.Finding{finding.Find(finding.CodeRunsFromNetwork, m.Name, "%s", machines.NotFromDisk)}
}

func (n PlanNode) runsFromNetwork() bool {
	return slices.ContainsFunc(n.Findings, func(f finding.Finding) bool { return f.Code == finding.CodeRunsFromNetwork })
}
