package rollout

import (
	"context"

	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// rollingReboot reboots each node once, and changes nothing else.
type rollingReboot struct{ r *Runner }

// rebootChecks are the nodeChecks of a reboot.
var rebootChecks = []nodeCheck{checkPresence, checkRebooted, noteUnbooted, checkKubernetesNode, checkConvergence}

// checkRebooted gives a node that this run has not rebooted yet one stop, at the version that it runs.
func checkRebooted(_ planner, m Machine, n *PlanNode) []finding.Finding {
	n.TargetSchematic = m.Running.Schematic
	running, known := m.version()
	switch {
	case !m.Running.Reached || m.Last.State == lifecycle.Upgraded:
	case !known:
		return []finding.Finding{finding.Find(finding.CodeVersionUnknown, m.Name, "it runs %q, which is not a valid Talos version", m.Running.Version)}
	default:
		n.Stops = append(n.Stops, running)
	}
	return nil
}

func (k rollingReboot) Plan(_ context.Context, s Survey) (Plan, []Task, error) {
	plan := MakePlan(k.r.o, s)
	return plan, k.r.rebootTasks(plan, func(_ PlanNode, r *Record) { r.API, r.Message = talos.Lifecycle, "a reboot" }), nil
}

func (rollingReboot) Apply(context.Context, *Work) error  { return nil }
func (rollingReboot) Verify(context.Context, *Work) error { return nil }
